package quorum

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// costBytes of a value count as much against an admission window as one operation.
const costBytes = 4 << 10

// admit returns the writes as a batch, once the admission windows of all nodes that get copies have room
// for them.
func (q *Quorums) admit(ctx context.Context, req Request, writes []Write) *batch {
	b, r, given := q.newBatch(req, writes), q.router.Ring(), req.Limits
	if r == nil {
		return b
	}
	for from := 0; from < len(writes); {
		p, cost, strictNeed := r.Lookup(writes[from].Update.Key.Slot), 0, 0
		for ; from < len(writes); from++ {
			w := &writes[from]
			if next := r.Lookup(w.Update.Key.Slot); next != p && next.Set != p.Set {
				break
			}
			cost += 1 + w.Bytes/costBytes
			if asked := q.quorumOf(w); asked.Strict {
				strictNeed = max(strictNeed, q.writeQuorum(asked, p))
			}
		}
		if strictNeed > 0 {
			q.awaitMajority(ctx, p, strictNeed)
		}
		q.router.AwaitReachable(ctx, p, (*ring.Preference).HintHolders, q.router.WriteQuorum(writes[from-1].W, p.Width))
		b.claims.add(q, p.Owners, cost, given.Forwarded())
		b.claims.add(q, p.Pending, cost, given.Forwarded())
	}
	b.claims.admit(ctx, &b.Driver, given)
	return b
}

// claim is a batch's share of one node's admission window.
type claim struct {
	node  string
	flow  *route.Window
	cost  int
	calls int32 // calls to the node without an answer, plus 1 until all are sent; 0: released
}

// claims are a batch's claims, one for each node that gets copies.
type claims []claim

// add adds the cost of writes to the claims on the nodes.
func (s *claims) add(q *Quorums, nodes []string, cost int, forwarded bool) {
	for _, n := range nodes {
		at := q.router.PeerName(n)
		if i := slices.IndexFunc(*s, func(k claim) bool { return k.node == at }); i >= 0 {
			(*s)[i].cost += cost
		} else if status := q.router.Status(at); status.IsDegraded() || !status.IsReachable() {
			continue // no write waits for a degraded or unreachable node
		} else {
			*s = append(*s, claim{node: at, flow: q.router.Window(at, peer.KindApply, forwarded), cost: cost, calls: 1})
		}
	}
}

// admit waits for admission at all nodes. All batches go through the nodes in the same order,
// so that they cannot deadlock.
func (s claims) admit(ctx context.Context, d *route.Driver, given route.Limits) {
	slices.SortFunc(s, func(a, b claim) int { return cmp.Compare(a.node, b.node) })
	for i := range s {
		s[i].flow.Admit(ctx, d, s[i].cost, given)
	}
}

// areQuiet reports whether other nodes get copies, and none of them has acknowledged one lately. They may all have paused.
func (s claims) areQuiet() (quiet bool) {
	now := time.Now()
	for i := range s {
		if s[i].node == "" {
			continue
		}
		if s[i].flow.Progressing(now) {
			return false
		}
		quiet = true
	}
	return quiet
}

// releaseAll releases the claims of a batch that sends nothing.
func (s claims) releaseAll() {
	for i := range s {
		s[i].finishCall(0)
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

// noteProgress records that the node has acknowledged a call. Like the following methods, it
// accepts a nil claim.
func (k *claim) noteProgress(now time.Time) {
	if k != nil {
		k.flow.NoteProgress(now)
	}
}

// addCall counts another call that is sent to the node.
func (k *claim) addCall() { k.addCalls(1) }

// finishCall counts a call as answered or failed, and releases the claim after the last one. took
// is as in [route.Window.Release].
func (k *claim) finishCall(took time.Duration) {
	if k.addCalls(-1) {
		k.flow.Release(k.cost, took)
	}
}

// addCalls changes the number of calls, unless the claim is released, and reports whether that
// has made it 0.
func (k *claim) addCalls(by int32) (ended bool) {
	if k == nil {
		return false
	}
	for {
		n := atomic.LoadInt32(&k.calls)
		if n == 0 {
			return false
		}
		if atomic.CompareAndSwapInt32(&k.calls, n, n+by) {
			return n+by == 0
		}
	}
}
