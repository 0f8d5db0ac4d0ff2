package quorum

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/leadership/driver"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file is rule 12 of package leadership: what rests on a lease counts only once another member has not known of a
// revocation, at some time after the request has begun (invariant: read your writes). Mostly that takes no message of
// its own. The origin says so in a forwarded request, and the owners in their answers to the copies.

// renewReadLease is the age at which a read lease is renewed, if it is used.
const renewReadLease = driver.ReadLease / 4

// readLease is this node's last timed verification, for [Options.LeaseReads]. Times are the replica's uptime.
type readLease struct {
	last    atomic.Pointer[verification]
	askedAt atomic.Int64
}

type verification struct {
	epoch   leadership.Epoch
	askedAt time.Duration
}

// isVerified reports whether a request on a slot with some owners can use leases without any further answer.
func (q *Quorums) isVerified(req *Request, p *ring.Preference) bool {
	if req.Verified || !q.opts.LeaseReads || len(p.Owners) < 2 || p.Owners[0] != q.router.Self() {
		return req.Verified
	}
	epoch, last, now := q.leadership.Epoch(), q.readLease.last.Load(), q.replica.Uptime()
	if asked := q.readLease.askedAt.Load(); now-time.Duration(asked) >= renewReadLease && q.readLease.askedAt.CompareAndSwap(asked, int64(now)) {
		for _, owner := range p.Owners[1:] {
			q.askToVerify(owner, epoch, time.Now().Add(q.router.Timeout()), func(error) {})
		}
	}
	return last != nil && last.epoch == epoch && now-last.askedAt < driver.ReadLease
}

func (q *Quorums) askToVerify(member string, epoch leadership.Epoch, deadline time.Time, done func(error)) {
	asked := q.replica.Uptime()
	q.leadership.Verify(member, epoch, q.opts.LeaseReads, deadline, func(err error) {
		if err == nil && q.opts.LeaseReads {
			q.readLease.last.Store(&verification{epoch, asked})
		}
		done(err)
	})
}

// verifyEpoch asks the other owners of a leased slot, until one verifies the batch's epoch. If none does, the batch's slots
// lose their leases.
func (b *batch) verifyEpoch(ctx context.Context) bool {
	q, epoch, deadline := b.q, b.epoch, time.Now().Add(b.q.router.Timeout())
	leased := b.live[slices.IndexFunc(b.live, b.isLeased)].Update.Key.Slot
	others := q.router.AppendReachable(nil, &b.view, q.router.RankedOwners(b.view.Ring, b.view.Ring.Lookup(leased)))
	if len(others) > 0 && !q.leadership.Epochs().IsRevoked(q.router.Self(), epoch) {
		ask := func(i int, done func(struct{}, error)) {
			sent := time.Now()
			q.askToVerify(others[i], epoch, deadline, func(err error) {
				q.router.Observe(others[i], peer.KindRead, sent, err) // it stands for a read
				done(struct{}{}, err)
			})
		}
		hedge := q.router.HedgeDelay(others[0], peer.KindRead)
		if Gather(ctx, Round[struct{}]{Nodes: others, Need: 1, HedgeAfter: hedge, Deadline: deadline, Up: q.peers.Up, Ask: ask}) > 0 {
			return true
		}
	}
	for _, op := range b.live {
		q.leases.heldIn[op.Update.Key.Slot].Store(0)
	}
	return false
}

func (b *batch) isLeased(op operation) bool { return b.states[op.key].read.leased }

// needsVerification reports whether the batch has used a lease that nobody has verified so far.
func (b *batch) needsVerification() bool {
	return b.epoch != 0 && !b.isVerified && slices.ContainsFunc(b.live, b.isLeased)
}

// verifyLeases follows the put of some updates. If their epoch cannot be verified, it hands back the slots in which nothing
// was written. The others are uncertain, or fence judges them by their copies.
func (b *batch) verifyLeases(ctx context.Context, needsLeader func(*Write) bool) {
	isAdmitted := b.ending == stored && len(b.deltas) > 0
	if !b.needsVerification() || isAdmitted || b.hasTimelyCopy() || b.verifyEpoch(ctx) {
		return
	}
	var written rowkey.SlotSet
	for _, op := range b.live {
		if op.Update.Delta.Cell() != nil {
			written.Add(op.Update.Key.Slot)
		}
	}
	for _, op := range b.live {
		if !written.Has(op.Update.Key.Slot) && op.Err != ErrDeferred {
			op.Err = route.ErrBusy
		}
	}
	b.Mu.Lock()
	defer b.Mu.Unlock()
	b.failStored(func(op operation) bool { return needsLeader(op.Write) && b.groupOf(op.key).result != tally.Met })
}

// hasTimelyCopy reports whether another node has stored some cells, and had not revoked their epoch then.
func (r *replication) hasTimelyCopy() bool {
	r.Mu.Lock()
	defer r.Mu.Unlock()
	return slices.ContainsFunc(r.calls, func(c *writeCall) bool {
		g := &r.groups[c.group]
		return c.node != r.q.router.Self() && g.tally.Succeeded&^g.revoked&tally.Bit(c.pos) != 0
	})
}
