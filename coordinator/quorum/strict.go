package quorum

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/vote"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/fulldisk"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file is what strict keys change in a quorum (invariant: strict keys). It needs a majority of the owners, and no fallback takes
// part. The copies of a write carry ballots, and an owner's acknowledgement is then its vote: package vote has the rules.

// electorate is the [replica.Electorate] of Quorums.
type electorate struct{ q *Quorums }

func (e electorate) IsStrict(key []byte) bool { return e.q.opts.Strict.Has(key) }

func (e electorate) GroupsOf(slot uint16) (groups wire.Groups, isNewOwner bool) {
	r := e.q.router.Ring()
	if r == nil {
		return nil, true
	}
	p := r.Lookup(slot)
	lacksSelf := func(g ring.Group) bool { return !slices.Contains(g.Owners, e.q.router.Self()) }
	return p.HashGroups(), slices.ContainsFunc(p.QuorumGroups(), lacksSelf)
}

// majorityOf returns a quorum that is a majority in each group of owners.
func majorityOf(p *ring.Preference) int {
	width := p.Width
	for _, g := range p.Groups {
		width = max(width, g.Width)
	}
	return ring.Majority(width)
}

// StrictMajority returns how many owners a write of a strict key needs in a ring; 0: no key is strict.
func (q *Quorums) StrictMajority(r *ring.Ring) int {
	if !q.opts.Strict.Any() {
		return 0
	}
	return majorityOf(r.Lookup(0))
}

// quorumOf returns the quorum of a write, as the setting is now. What has committed already needs no votes.
func (q *Quorums) quorumOf(w *Write) route.Quorum {
	asked := w.Quorum
	asked.Strict = (asked.Strict || q.opts.Strict.Has(w.Update.Key.Key)) && w.Mode != Committed
	return asked
}

// markStrict decides for good which writes are strict. The batch must be in flight, so that a change of the setting waits for it.
// The writes of a transaction in one slot travel in one copy, and so are all strict if one is.
func (b *batch) markStrict() {
	for from, to := 0, 0; from < len(b.writes); from = to {
		first, isStrict := &b.writes[from].Update, false
		for to < len(b.writes) && (to == from || first.InTxn && b.writes[to].Update.Key.Slot == first.Key.Slot) {
			isStrict = isStrict || b.q.quorumOf(&b.writes[to]).Strict
			to++
		}
		for i := from; i < to; i++ {
			b.writes[i].Strict = isStrict
		}
	}
}

// writeQuorum returns how many nodes have to store a write.
func (q *Quorums) writeQuorum(asked route.Quorum, p *ring.Preference) int {
	need := q.router.WriteQuorum(asked.W, p.Width)
	if asked.Strict {
		return max(need, majorityOf(p))
	}
	return need
}

// readQuorum returns how many nodes have to answer a read, and whether only owners count. A client may choose R = 1 for a strict key too.
func (q *Quorums) readQuorum(r *Read, p *ring.Preference) (need int, isStrict bool) {
	if need = q.router.ReadQuorum(r.R, p.Width); need > 1 && q.opts.Strict.Has(r.Key.Key) {
		return max(need, majorityOf(p)), true
	}
	return need, false
}

// awaitMajority waits while too few owners can be reached for a strict write, and one of the others may only have a hiccup.
func (q *Quorums) awaitMajority(ctx context.Context, p *ring.Preference, need int) {
	isPaused := func(s route.Status) bool { return s.Contact == route.Paused }
	for began := time.Now(); q.router.CountReachable(need, p.Owners) < need && q.router.AnyStatus(p.Owners, isPaused); {
		if wakeup.Sleep(ctx, route.PollInterval) != nil || time.Since(began) >= wire.MaxBusy {
			return
		}
	}
}

// ballotID returns the ID of the batch's ballots.
func (b *batch) ballotID() uint64 {
	for b.ballot == 0 {
		b.ballot = rand.Uint64()
	}
	return b.ballot
}

// isNoVote reports whether an owner has stored a copy, and only refuses its vote.
func isNoVote(err error) bool {
	return err != nil && (hasOtherOwners(err) || errors.Is(err, vote.ErrConflict) || peer.CodeOf(err) == peer.CodeConflict)
}

func hasOtherOwners(err error) bool {
	return errors.Is(err, vote.ErrOtherOwners) || peer.CodeOf(err) == peer.CodeOtherOwners
}

// noteNoVote records why an owner has refused its vote, if it has. r.Mu is held.
func (r *replication) noteNoVote(g *writeGroup, err error) {
	switch {
	case !isNoVote(err):
	case hasOtherOwners(err):
		g.ringsDiffer, r.why = true, vote.ErrOtherOwners.Error()
	default:
		r.why = vote.ErrConflict.Error()
	}
}

// hasOtherBallots reports whether a group's ballots name owners among which its tally does not count. Rule 4 also applies to this
// node's own vote.
func (r *replication) hasOtherBallots(g *writeGroup) bool {
	if !g.isStrict {
		return false
	}
	counted := wire.Groups(g.list.HashGroups())
	namesOthers := func(kc wire.KeyedCell) bool { return kc.Ballot != nil && !counted.Include(kc.Ballot.Groups) }
	return slices.ContainsFunc(g.cells, namesOthers) || r.q.replica.CheckOwners(g.cells) != nil
}

// recountVotes asks again for the votes on a batch's stored writes, if a change of owners has come between.
func (b *batch) recountVotes(ctx context.Context) {
	for i := range b.groups {
		g := &b.groups[i]
		if !g.isStrict {
			continue
		}
		b.Mu.Lock()
		isStored := b.stage != refused && b.ending != dropped
		isMet, ringsDiffer := g.result == tally.Met, g.ringsDiffer
		b.Mu.Unlock()
		if isStored && (b.hasOtherBallots(g) || !isMet && ringsDiffer) {
			isMet = b.q.CollectVotes(ctx, g.cells, g.tally.Need, b.appliedAt)
			b.setResult(g, isMet)
		}
		for n := 0; n < len(g.cells) && !isMet; n++ { // an owner may have what this node lacks, and only a read finds that
			b.q.leases.heldIn[g.cells[n].Key.Slot].Store(0)
		}
	}
}

func (b *batch) setResult(g *writeGroup, isMet bool) {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	if g.result = tally.Missed; isMet {
		g.result = tally.Met
	}
}

// CollectVotes reports whether a majority of the present owners, and w at least, votes for the strict writes among some cells. These
// are committed, and were fresh at some time. It waits for the nodes to agree on the owners. An owner that has voted votes again.
func (q *Quorums) CollectVotes(ctx context.Context, cells []wire.KeyedCell, w int, fresh time.Time) bool {
	if !wire.HasBallots(cells) {
		return true
	}
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < route.RingPatience; time.Sleep(route.PollInterval) {
		all := q.preparedAtOwners(q.withCurrentBallots(cells), fulldisk.Committed, fresh)
		if len(all) == 0 {
			return false
		}
		for i := range all {
			all[i].optional = true
		}
		if r := q.replicate(ctx, route.Quorum{W: w}, all, nil, fresh, false); r.OK || !r.ringsDiffer {
			return r.OK
		}
	}
	return false
}

// withCurrentBallots returns the strict writes among cells, with ballots that name the present owners.
func (q *Quorums) withCurrentBallots(cells []wire.KeyedCell) (strict []wire.KeyedCell) {
	for _, kc := range cells {
		if kc.Ballot != nil {
			ballot := *kc.Ballot
			ballot.Groups, _ = electorate{q}.GroupsOf(kc.Key.Slot)
			strict = append(strict, wire.KeyedCell{Key: kc.Key, Cell: kc.Cell, Ballot: &ballot})
		}
	}
	return strict
}
