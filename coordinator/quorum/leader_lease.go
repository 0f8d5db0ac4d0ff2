package quorum

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file is the leases with which a slot's first owner is a read quorum by itself: rules 10 and 11 of package leadership.
// The other owners promise to acknowledge no further write without telling it, and their Merkle leaves show that it has
// all earlier ones. leader_verify.go is what a holder owes for each use.

const (
	// leaseRetry is the least time between two attempts to get leases. Each slot that has failed the comparison adds
	// leaseRetryPerSlot, so that an owner which lags is not asked for all its leaves again and again.
	leaseRetry        = 250 * time.Millisecond
	leaseRetryPerSlot = time.Millisecond
	// maxLeaseRetry bounds the exponential backoff after leases that have ended at once: each attempt then compares all slots.
	maxLeaseRetry = 4 * time.Second
	// maxSilence is for how long copies may go unanswered before updates read a quorum again.
	maxSilence = 20 * time.Millisecond
)

// leases knows which slots this node has a lease on.
type leases struct {
	heldIn [ring.Slots]atomic.Uint64 // the generation in which each slot has got its lease
	missed chan struct{}             // capacity 1; a token says that a command has missed a lease
	// unanswered is when the first copy was sent that no acknowledgement of any node has followed; 0: there is none.
	unanswered atomic.Int64
	answeredAt atomic.Int64 // when another node has last answered a copy, or the read of an update
}

// leaseGeneration grows whenever the local replica may have missed or lost a write.
func (q *Quorums) leaseGeneration(revision uint64) uint64 { return revision + q.replica.SlotRepairs() }

// hasLease reports whether the local replica has every acknowledged write to a key, unless this node's epoch is revoked. If
// it may not, the slot gets a lease in the background.
func (q *Quorums) hasLease(r *ring.Ring, key wire.Key) bool {
	if q.holdsLease(key.Slot) {
		_, err := q.replica.GetShallow(key) // other owners answer for a damaged row
		return err == nil && !q.replica.HasFullDisk()
	}
	if q.mayLease(r, key.Slot) {
		wakeup.Signal(q.leases.missed)
	}
	return false
}

func (q *Quorums) holdsLease(slot uint16) bool {
	return q.leases.heldIn[slot].Load() == q.leaseGeneration(q.leadership.Epochs().LeaseRevision())
}

func (l *leases) noteCopy(now time.Time) {
	if l.unanswered.Load() == 0 {
		l.unanswered.CompareAndSwap(0, now.UnixNano())
	}
}

func (l *leases) noteAcknowledgement(now time.Time) {
	l.unanswered.Store(0)
	l.noteAnswer(now)
}

func (l *leases) noteAnswer(now time.Time) { l.answeredAt.Store(now.UnixNano()) }

// hasBeenIdle reports whether this node has had no answer for so long that the other owners may be paused unnoticed.
func (l *leases) hasBeenIdle(now time.Time) bool {
	const maxIdle = 2 * time.Second
	return now.UnixNano()-l.answeredAt.Load() > int64(maxIdle)
}

// mayBeCutOff reports whether this node's copies go unanswered. An update that runs now could only be uncertain, whereas
// one that waits for a quorum read can still be handed to the next leader.
func (l *leases) mayBeCutOff(now time.Time) bool {
	since := l.unanswered.Load()
	return since != 0 && now.UnixNano()-since > int64(maxSilence)
}

// mayLease leaves out clusters with several sites, where any owner stores the writes of the others. It also leaves out slots
// with two owners, where a read of both sees a write at W = 1, which waits for no release.
func (q *Quorums) mayLease(r *ring.Ring, slot uint16) bool {
	if q.replica.Knobs.NoLeases {
		return false
	}
	p := r.Lookup(slot)
	return len(p.Owners) > 2 && p.Owners[0] == q.router.Self() && !p.Changing() && !r.HasOtherSites() && q.leadership.Leads(slot)
}

// runLeases gets the leases that commands miss, until ctx ends.
func (q *Quorums) runLeases(ctx context.Context) {
	for retry := leaseRetry; ; {
		select {
		case <-q.leases.missed:
		case <-ctx.Done():
			return
		}
		differing := q.leaseSlots(ctx)
		generation := q.leaseGeneration(q.leadership.Epochs().LeaseRevision())
		_ = wakeup.Sleep(ctx, retry+time.Duration(differing)*leaseRetryPerSlot) // the select sees the end of ctx
		if q.leaseGeneration(q.leadership.Epochs().LeaseRevision()) == generation {
			retry = leaseRetry
		} else {
			retry = min(2*retry, maxLeaseRetry)
		}
	}
}

// leaseSlots leases all slots that it can, and returns how many have failed the comparison.
func (q *Quorums) leaseSlots(ctx context.Context) (differing int) {
	r := q.router.Ring()
	var others []string
	for _, segment := range r.Ranges() {
		if owners := segment.Preference.Owners; slices.Index(owners, q.router.Self()) == 0 {
			others = append(others, owners[1:]...)
		}
	}
	slices.Sort(others)
	others = slices.Compact(others)
	epochs := q.leadership.RequestLease(ctx, others)
	if r != q.router.Ring() {
		return 0
	}
	generation := q.leaseGeneration(epochs.LeaseRevision())
	var slots []uint16
	for slot := range uint16(ring.Slots) {
		if q.leases.heldIn[slot].Load() != generation && q.mayLease(r, slot) && epochs.HasPromises(r.Lookup(slot).Owners) {
			slots = append(slots, slot)
		}
	}
	var failed rowkey.SlotSet
	for _, owner := range others {
		shared := leadership.Slots(slots).Where(func(slot uint16) bool { return slices.Contains(r.Lookup(slot).Owners, owner) })
		for some := range slices.Chunk(shared, wire.MaxHoldsSlots) {
			for _, slot := range q.slotsThatLack(ctx, owner, some) {
				failed.Add(slot)
			}
		}
	}
	if len(slots) == 0 || q.replica.AwaitQueued(ctx) != nil { // a leaf changes just before readers see the write
		return 0
	}
	for _, slot := range slots {
		if failed.Has(slot) {
			differing++
		} else {
			q.leases.heldIn[slot].Store(generation)
		}
	}
	return differing
}

// slotsThatLack returns those of some slots in which the local replica may lack a cell that another owner has now.
func (q *Quorums) slotsThatLack(ctx context.Context, owner string, slots []uint16) (lacking []uint16) {
	deadline := time.Now().Add(q.router.Timeout())
	answers := Gather(ctx, Round[[]merkle.Leaves]{
		Nodes: []string{owner}, Deadline: deadline, Up: q.peers.Up,
		Ask: func(_ int, done func([]merkle.Leaves, error)) {
			q.peers.Call(owner, peer.Foreground, peer.KindLeaves, wire.AppendLeafRequest(nil, slots), deadline, func(r peer.Reply) {
				if r.Err != nil {
					done(nil, r.Err)
					return
				}
				done(wire.DecodeHolds(r.Body))
			})
		},
		Answer: func(_ int, all []merkle.Leaves, _ error) bool {
			for _, leaves := range all {
				if q.replica.AwaitHeld(leaves.Slot); !q.replica.HoldsLeaves(leaves) {
					lacking = append(lacking, leaves.Slot)
				}
			}
			return true
		},
	})
	if answers == 0 {
		return slots
	}
	return lacking
}

// noteLeaderless keeps this node from making promises if a client has chosen to write without the slot's leader.
func (b *batch) noteLeaderless() {
	isLeaderless := func(op operation) bool {
		return !op.Ordered && !op.NeedsLeader() && op.Mode <= Overwrite &&
			slices.Index(b.view.Ring.Lookup(op.Update.Key.Slot).Owners, b.q.router.Self()) != 0
	}
	if b.epoch == 0 && !b.req.isRestamp && slices.ContainsFunc(b.live, isLeaderless) {
		b.q.leadership.NoteLeaderlessWrite()
	}
}

// mayPassLeases reports whether a batch has a write that no epoch fences. The others have their slots from the holders of
// leases, or have had their epochs revoked. A committed write is stored by its leader before that unlocks the slot, unless the
// leader's epoch ends.
func (b *batch) mayPassLeases() bool {
	return slices.ContainsFunc(b.live, func(op operation) bool {
		return op.Mode != Committed && (b.epoch == 0 || !op.NeedsLeader() && !op.Update.InTxn && !(op.Ordered && b.hold.isUsed()))
	})
}

// endOtherLeases keeps this node's promises, before the batch is acknowledged. A quorum of one need not meet a read of
// two, and so does not wait.
func (b *batch) endOtherLeases() {
	if !b.mayPassLeases() {
		return
	}
	for i := range b.groups {
		g := &b.groups[i]
		b.Mu.Lock()
		isAcknowledged := g.result == tally.Met
		b.Mu.Unlock()
		for holder := b.leaseHolder(g); isAcknowledged && holder != ""; holder = b.leaseHolder(g) {
			wait := b.q.leadership.EndLease(holder)
			if g.tally.Need < 2 {
				break
			}
			if !wait() {
				b.doubtIfReachable(g, holder)
				break
			}
		}
	}
}

// doubtIfReachable follows a release that has failed. A holder that cannot be reached then is not the only fault, so the
// group's writes succeed, as those of a sloppy quorum do.
func (b *batch) doubtIfReachable(g *writeGroup, holder string) {
	if b.q.router.Status(holder).IsReachable() {
		b.Mu.Lock()
		defer b.Mu.Unlock()
		g.result = tally.Missed
	}
}

// leaseHolder returns another node that may have a lease on a slot that a group writes to; "": none has.
func (r *replication) leaseHolder(g *writeGroup) string {
	for i := range g.cells {
		if slot := g.cells[i].Key.Slot; i == 0 || slot != g.cells[i-1].Key.Slot {
			if holder := r.q.leadership.LeaseHolder(slot); holder != "" {
				return holder
			}
		}
	}
	return ""
}
