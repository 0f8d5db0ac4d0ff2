package quorum

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// costBytes of a value count as much against an admission window as one operation.
const costBytes = 4 << 10

// admit waits until the nodes that get copies have room for the writes.
func (d *writeDriver) admit(ctx context.Context, given route.Limits, writes []Write) {
	r := d.q.router.Ring()
	if r == nil {
		return
	}
	for from := 0; from < len(writes); {
		p, cost := r.Lookup(writes[from].Update.Key.Slot), 0
		for ; from < len(writes); from++ {
			w := &writes[from]
			if next := r.Lookup(w.Update.Key.Slot); next != p && next.Set != p.Set {
				break
			}
			cost += 1 + w.Bytes/costBytes
		}
		d.q.router.AwaitReachable(ctx, p, (*ring.Preference).StandIns, d.q.router.WriteQuorum(writes[from-1].W, p.Width))
		d.claims.add(d.q, p.Owners, cost, given.Forwarded())
		d.claims.add(d.q, p.Coming, cost, given.Forwarded())
	}
	d.claims.admit(ctx, &d.Driver, given)
}

// claim is a batch's share of a node's work.
type claim struct {
	node string
	flow *route.Window
	cost int
	legs int32 // sent and not answered, plus 1 until all is sent; 0: the claim has ended
}

// claims are one batch's, one for each node that gets copies.
type claims []claim

// add adds the cost of writes to the claims on the nodes.
func (s *claims) add(q *Quorums, nodes []string, cost int, forwarded bool) {
	for _, n := range nodes {
		at := q.router.PeerName(n)
		if i := slices.IndexFunc(*s, func(k claim) bool { return k.node == at }); i >= 0 {
			(*s)[i].cost += cost
		} else if q.router.IsDegraded(at) || at != "" && !q.peers.Up(at) {
			continue // nobody waits for it
		} else {
			*s = append(*s, claim{node: at, flow: q.router.Window(at, wire.KindApply, forwarded), cost: cost, legs: 1})
		}
	}
}

// admit waits for room at all nodes. All batches ask them in the same order, so
// that no two wait for each other.
func (s claims) admit(ctx context.Context, d *route.Driver, given route.Limits) {
	slices.SortFunc(s, func(a, b claim) int { return cmp.Compare(a.node, b.node) })
	for i := range s {
		s[i].flow.Admit(ctx, d, s[i].cost, given)
	}
}

// releaseAll ends all claims: nothing is to be done.
func (s claims) releaseAll() {
	for i := range s {
		s[i].finishLeg(0)
	}
}

// forNode returns the claim on a node, nil if there is none.
func (s claims) forNode(node string) *claim {
	for i := range s {
		if s[i].node == node {
			return &s[i]
		}
	}
	return nil
}

// noteProgress notes that the node has done something of the batch.
func (k *claim) noteProgress(now time.Time) {
	if k != nil {
		k.flow.NoteProgress(now)
	}
}

// addLeg notes that the node is sent something more of the batch.
func (k *claim) addLeg() { k.addLegs(1) }

// finishLeg notes that the node has done something of the batch, or will not do it. took is as
// in flow.Release.
func (k *claim) finishLeg(took time.Duration) {
	if k.addLegs(-1) {
		k.flow.Release(k.cost, took)
	}
}

// addLegs changes the number of legs, unless the claim has ended, and reports
// whether it has now.
func (k *claim) addLegs(by int32) (ended bool) {
	if k == nil {
		return false
	}
	for {
		n := atomic.LoadInt32(&k.legs)
		if n == 0 {
			return false
		}
		if atomic.CompareAndSwapInt32(&k.legs, n, n+by) {
			return n+by == 0
		}
	}
}
