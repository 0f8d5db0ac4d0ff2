package replica

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Bounds on a lane's commits that wait for the disk. Commits are pipelined: the lane starts its
// next group while its syncer waits for the earlier ones.
const (
	// Beyond softMaxCommits the lane waits for a commit to complete, which makes its next group
	// larger.
	softMaxCommits = 64
	// maxCommitWait bounds that wait. Even on a slow disk, cells can still be applied and sent
	// to the other owners, which may form a quorum without this node.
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
	synced    bool            // the syncer has to wait for commit
	failed    error           // of the store, before any sync
	announced <-chan struct{} // closed when the change feed's subscribers have acknowledged; may be nil
	began     time.Time
}

// commitQueue holds the pending commits in order. The lane pushes them, and its syncer
// completes them.
type commitQueue struct {
	pending   chan pendingCommit
	completed chan struct{} // capacity 1; a token means that a commit has completed
	bytes     atomic.Int64  // of the pending commits
}

func (q *commitQueue) init() {
	q.pending = make(chan pendingCommit, maxCommits)
	q.completed = make(chan struct{}, 1)
}

// push queues f, and blocks while too many commits are pending.
func (q *commitQueue) push(f pendingCommit) {
	if len(q.pending) >= softMaxCommits || q.bytes.Load() >= maxCommitBytes {
		q.waitForCapacity()
	}
	q.bytes.Add(f.bytes)
	q.pending <- f
}

// waitForCapacity waits until fewer commits are pending: up to maxCommitWait for their number,
// and without limit for their bytes.
func (q *commitQueue) waitForCapacity() {
	timer := time.NewTimer(maxCommitWait)
	defer timer.Stop()
	for slow := false; len(q.pending) >= softMaxCommits && !slow; {
		select {
		case <-q.completed:
		case <-timer.C:
			slow = true
		}
	}
	for q.bytes.Load() >= maxCommitBytes {
		<-q.completed
	}
}

// complete records that f is on disk, or has failed.
func (q *commitQueue) complete(f pendingCommit) {
	q.bytes.Add(-f.bytes)
	wakeup.Signal(q.completed)
}

// awaitsSync reports whether w's caller is answered only after a sync. That includes work that
// wrote nothing: what it has read may not be on disk yet.
func (l *lane) awaitsSync(w *work) bool {
	switch record, isRecord := w.task.(*CommitRecordBatch); {
	case l.r.durability == storage.Always, isRecord && record.withdraws(), w.isStrict():
		return true
	case l.r.durability == storage.One:
		_, isCommit := w.task.(*commitBatch)
		return w.update != nil || isCommit || isRecord && record.Own
	}
	return false
}

// awaitsFlush reports whether w's caller is answered once the kernel has the log, so that a
// killed process loses no acknowledged write.
func (l *lane) awaitsFlush(w *work) bool {
	return (w.update != nil || w.task != nil) && !l.awaitsSync(w)
}

// runSyncer waits for the lane's commits in order, and answers their callers. Once a commit has
// failed, no later one is reported as durable.
func (l *lane) runSyncer() {
	var failed error
	for f := range l.commits.pending {
		failed = cmp.Or(failed, f.failed)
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
