package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/panics"
)

// This file keeps writes out of some slots while plain reads run. The readers that wait at a node share one transaction,
// which takes the locks of all and runs no command. So they do not exclude each other, and a hot slot is locked once for all.

// maxSharedReads bounds the Size of the reads that share their locks. One of over an eighth of that would hold up the others.
const maxSharedReads = 1 << 14

// ErrSlowRead says that the locks were released before the read had ended.
var ErrSlowRead = errors.New("the read has outlasted its locks")

// LockedRead is a read that needs locks.
type LockedRead struct {
	Slots []uint16
	Size  int           // the sum of ReadSize for its calls
	Limit time.Duration // for how long it may keep the locks
	// Run reads, and returns the slots that have to be locked for its result to hold. They can differ from one try to the
	// next, as with SORT's patterns. It runs on another goroutine.
	Run func() []uint16

	locked int  // how many of Slots were during the last Run
	isDone bool // it has succeeded under shared locks
}

// ReadSize returns what a call with a reply of some bytes adds to [LockedRead.Size].
func ReadSize(bytes int) int { return 1 + bytes/mergeUnitBytes }

// ReadUnderLocks calls r.Run until no write can have run in its slots meanwhile. It never returns while r.Run is running.
func ReadUnderLocks(ctx context.Context, cluster Cluster, r *LockedRead) error {
	m := cluster.Merger()
	m.Counters.LockedReads.Add(1)
	r.Slots, r.isDone = distinct(r.Slots), false
	if r.Size <= maxSharedReads/8 {
		m.readers.Do(ctx.Done(), r, r.Size, func(all []*LockedRead) {
			err := lockAndRead(ctx, cluster, all, len(all), MergePatience)
			for _, r := range all {
				r.isDone = err == nil
			}
		})
	}
	if r.isDone {
		return nil
	}
	return lockAndRead(ctx, cluster, []*LockedRead{r}, 0, r.Limit) // another may have been the cause
}

// lockAndRead runs reads concurrently under the locks of all. merged is as in [Options].
func lockAndRead(ctx context.Context, cluster Cluster, reads []*LockedRead, merged int, limit time.Duration) error {
	var running panics.Group
	defer running.Wait() // only after the locks are released, for which a slow read may be waiting
	o := Options{Session: Session{Quorum: route.Quorum{W: 1}}, Hidden: lockedRead, Merged: merged, Workspace: true}
	t := &Txn{ctx: ctx, cluster: cluster, opts: o}
	return t.run(func(t *Txn) error {
		t.begun = true
		t.begin()
		for pending := slices.Clone(reads); len(pending) > 0; pending = slices.DeleteFunc(pending, (*LockedRead).hasAllLocks) {
			var slots []uint16
			for _, r := range pending {
				slots = append(slots, r.Slots...)
			}
			if _, err := t.twoPhase.Lock(ctx, slots, false); err != nil {
				return err
			}
			if !runWithin(limit, &running, pending) {
				return ErrSlowRead
			}
		}
		return nil // the commit checks that no lock was lost
	})
}

// runWithin starts reads, and reports whether all have ended in time.
func runWithin(limit time.Duration, running *panics.Group, reads []*LockedRead) bool {
	ended := make(chan struct{}, len(reads))
	for _, r := range reads {
		running.Go(func() {
			defer func() { ended <- struct{}{} }()
			r.locked = len(r.Slots)
			r.Slots = distinct(append(r.Run(), r.Slots...))
		})
	}
	timeout := time.After(limit)
	for range reads {
		select {
		case <-ended:
		case <-timeout:
			return false
		}
	}
	running.Wait() // raises a read's panic
	return true
}

func (r *LockedRead) hasAllLocks() bool { return r.locked == len(r.Slots) }
