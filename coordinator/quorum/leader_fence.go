package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file has what the quorums of an update need beyond those of a put, so that the slot's next leader sees the update:
// rules 2 and 5 of package leadership (invariant: mutual exclusion).

// mayReplace is rule 2: it reports whether fallbacks count in place of some owners that have not answered. If only this
// node misses them, the next leader's quorum may consist of just those. It may wait for the probers.
func (q *Quorums) mayReplace(owners []string) bool {
	return !slices.ContainsFunc(owners, func(owner string) bool {
		s := q.router.Status(owner)
		return s.Contact != route.Local && s.Disk != route.CannotStore && !q.leadership.IsAbsent(owner)
	})
}

// withEpochs adds the update's epoch to a read, so that the answer says if it is revoked. It also adds which of the owner's
// epochs are revoked. That owner may be the node that the failover has skipped. If it stores its own copy of a commit only
// after this read, it has to know that the copy is late.
func (d *reader) withEpochs(c *readCall, request []byte) []byte {
	revoked := d.q.leadership.Epochs().Revoked(c.Node)
	return wire.ReadWithEpochs(request, wire.ReadEpochs{Own: uint64(d.epoch), Revoked: uint64(revoked)})
}

// checkingEpoch returns the callback for the answer to an update's read. A revocation in it ends the epoch, so the update is
// handed back before it has written.
func (d *reader) checkingEpoch(node string, done func(peer.Reply)) func(peer.Reply) {
	q, epoch := d.q, d.epoch
	return func(r peer.Reply) {
		if q.takeRevoked(node, &r) < epoch && r.Err == nil {
			q.leases.noteAnswer(time.Now())
		}
		done(r)
	}
}

// takeRevoked takes from the answer to a copy, or to the read of an update, which of this node's epochs were revoked.
func (q *Quorums) takeRevoked(node string, reply *peer.Reply) leadership.Epoch {
	epoch, rest := wire.CutRevoked(reply.Body)
	if epoch != 0 {
		reply.Body = rest
		q.leadership.Hear(node, leadership.Stamp{Revoked: leadership.Epoch(epoch)})
	}
	return leadership.Epoch(epoch)
}

// judgeQuorum looks at a group whose quorum is met. replaced are the owners for which fallbacks have voted, although they
// have not refused their copies. revoked says that the quorum rests
// on nodes that had revoked the epoch.
func (r *replication) judgeQuorum(g *writeGroup) (replaced []string, revoked bool) {
	r.Mu.Lock()
	defer r.Mu.Unlock()
	if len(g.cells) == 0 || g.tally.Outcome() != tally.Met {
		return nil, false
	}
	holders := g.tally.Succeeded | tally.Bit(0)&^g.tally.Failed // the writer shows its copy before it has synced it
	if g.tally.HasOwnerMajority(holders, g.list.Width) {
		return nil, g.revoked != 0 && !g.tally.HasOwnerMajority(holders&^g.revoked, g.list.Width)
	}
	replaced = slices.Clone(g.list.Owners)
	for pos, c := range g.calls {
		if (holders|g.refused)&tally.Bit(pos) != 0 {
			replaced = slices.DeleteFunc(replaced, func(owner string) bool { return owner == c.node })
		}
	}
	return replaced, g.revoked != 0
}

// checkFallbacks makes those of a batch's stored writes uncertain whose quorum the slot's next leader may miss, because it rests on fallbacks.
func (b *batch) checkFallbacks(ctx context.Context, needsLeader func(*Write) bool) {
	for i := range b.groups {
		g := &b.groups[i]
		if replaced, _ := b.judgeQuorum(g); !b.q.mayReplace(replaced) && !b.storeAtOwners(ctx, g).OK {
			b.failStored(func(op operation) bool {
				return b.groupOf(op.key) == g && (op.Mode == Committed || needsLeader(op.Write))
			})
		}
	}
}

// storeAtOwners sends a group's cells again, until rule 2 holds or the time is over.
func (b *batch) storeAtOwners(ctx context.Context, g *writeGroup) (r Replicated) {
	own := []Prepared{{Cells: g.cells, Purpose: b.purpose, Epoch: b.epoch, NeedsOwners: true, Commit: func(done func(error)) { done(nil) }}}
	for !r.OK && time.Now().Before(b.Last) && ctx.Err() == nil {
		time.Sleep(route.MaxHedgeDelay)
		r = b.q.replicate(ctx, route.Quorum{W: g.tally.Need}, own, nil, b.appliedAt, false)
	}
	b.Mu.Lock()
	defer b.Mu.Unlock()
	b.shadowed = append(b.shadowed, r.Shadowed...)
	return r
}

// failStored makes some of the operations uncertain that have succeeded so far.
func (b *batch) failStored(which func(operation) bool) {
	for _, op := range b.live {
		if op.Err == nil && which(op) {
			b.q.Counters.Uncertain.Add(1)
			op.Err = &route.UncertainError{W: b.groupOf(op.key).tally.Need}
		}
	}
}
