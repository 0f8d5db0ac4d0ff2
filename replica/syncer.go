package replica

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage"
)

// Bounds of the commits that a lane may have under way to the disk.
const (
	// softMaxCommits is how many may be under way at any time. Beyond that the lane waits for
	// one to land, which makes its next group larger.
	softMaxCommits = 64
	// maxCommitWait is how long the lane waits for that. A disk that takes longer is slow, but
	// cells can still be applied, and sent to the other owners, who may be a quorum without
	// this node.
	maxCommitWait = 20 * time.Millisecond
	// maxCommits and maxCommitBytes are never exceeded by more than one group.
	maxCommits     = 1024
	maxCommitBytes = 256 << 20
)

// pendingCommit is a group on its way to the disk.
type pendingCommit struct {
	works     []work
	bytes     int64
	commit    storage.Commit
	synced    bool            // commit is to be waited for
	announced <-chan struct{} // closed when those have heard of it who have to; nil: they have
	began     time.Time
}

// commitQueue is the queue of flights, in order. One goroutine launches them and one lands them.
type commitQueue struct {
	pending   chan pendingCommit
	completed chan struct{} // capacity 1; a token means that a flight has landed
	bytes     atomic.Int64  // bytes of the flights under way
}

func (r *commitQueue) init() {
	r.pending = make(chan pendingCommit, maxCommits)
	r.completed = make(chan struct{}, 1)
}

// push starts f, as soon as there is room.
func (r *commitQueue) push(f pendingCommit) {
	if len(r.pending) >= softMaxCommits || r.bytes.Load() >= maxCommitBytes {
		r.waitForCapacity()
	}
	r.bytes.Add(f.bytes)
	r.pending <- f
}

// waitForCapacity waits until fewer flights are under way: up to maxCommitWait for their number, as long
// as it takes for their bytes.
func (r *commitQueue) waitForCapacity() {
	timer := time.NewTimer(maxCommitWait)
	defer timer.Stop()
	for slow := false; len(r.pending) >= softMaxCommits && !slow; {
		select {
		case <-r.completed:
		case <-timer.C:
			slow = true
		}
	}
	for r.bytes.Load() >= maxCommitBytes {
		<-r.completed
	}
}

// complete notes that f is on disk, or will never be.
func (r *commitQueue) complete(f pendingCommit) {
	r.bytes.Add(-f.bytes)
	select {
	case r.completed <- struct{}{}:
	default:
	}
}

// awaitsSync reports whether w's caller is answered only after a sync. That includes work that
// wrote nothing: what it has read may not be on disk yet.
func (l *lane) awaitsSync(w *work) bool {
	switch l.r.durability {
	case storage.Always:
		return true
	case storage.One:
		record, ok := w.task.(*CommitRecordBatch)
		_, isTurn := w.task.(*commitBatch)
		return w.update != nil || isTurn || ok && record.Own
	}
	return false
}

// runSyncer waits for the lane's commits in order, while the lane works on the next ones. Once a
// commit has failed, no later one is reported as durable.
func (l *lane) runSyncer() {
	var failed error
	for f := range l.commits.pending {
		if f.synced {
			l.syncingSince.Store(f.began.UnixNano())
			if err := f.commit.Wait(); err != nil && failed == nil {
				failed = err
			}
		}
		took := time.Since(f.began)
		if f.synced {
			l.syncingSince.Store(0)
			l.r.syncs.Add(took, time.Now())
		}
		if f.announced != nil {
			<-f.announced
		}
		for i := range f.works {
			if w := &f.works[i]; l.awaitsSync(w) || f.announced != nil {
				if b, ok := w.task.(*ApplyBatch); ok && f.synced {
					b.syncTime.Store(int64(took))
				}
				w.finished(failed)
			}
		}
		l.commits.complete(f)
		l.recycle(f.works)
	}
}
