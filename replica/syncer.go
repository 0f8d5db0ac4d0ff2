package replica

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/storage"
)

// Bounds of the commits that a lane may have under way to the disk.
const (
	// easyFlights is how many may be under way at any time. Beyond that the lane waits for
	// one to land, which makes its next group larger.
	easyFlights = 64
	// slowLanding is how long the lane waits for that. A disk that takes longer is slow, but
	// cells can still be applied, and sent to the other owners, who may be a quorum without
	// this node.
	slowLanding = 20 * time.Millisecond
	// maxFlights and maxFlightBytes are never exceeded by more than one group.
	maxFlights     = 1024
	maxFlightBytes = 256 << 20
)

// flight is a group on its way to the disk.
type flight struct {
	works  []work
	bytes  int64
	commit storage.Commit
	synced bool            // commit is to be waited for
	heard  <-chan struct{} // closed when those have heard of it who have to; nil: they have
	began  time.Time
}

// commitQueue is the queue of flights, in order. One goroutine launches them and one lands them.
type commitQueue struct {
	flights chan flight
	landed  chan struct{} // capacity 1; a token means that a flight has landed
	aloft   atomic.Int64  // bytes of the flights under way
}

func (r *commitQueue) init() {
	r.flights = make(chan flight, maxFlights)
	r.landed = make(chan struct{}, 1)
}

// launch starts f, as soon as there is room.
func (r *commitQueue) launch(f flight) {
	if len(r.flights) >= easyFlights || r.aloft.Load() >= maxFlightBytes {
		r.hold()
	}
	r.aloft.Add(f.bytes)
	r.flights <- f
}

// hold waits until fewer flights are under way: up to slowLanding for their number, as long
// as it takes for their bytes.
func (r *commitQueue) hold() {
	timer := time.NewTimer(slowLanding)
	defer timer.Stop()
	for slow := false; len(r.flights) >= easyFlights && !slow; {
		select {
		case <-r.landed:
		case <-timer.C:
			slow = true
		}
	}
	for r.aloft.Load() >= maxFlightBytes {
		<-r.landed
	}
}

// land notes that f is on disk, or will never be.
func (r *commitQueue) land(f flight) {
	r.aloft.Add(-f.bytes)
	select {
	case r.landed <- struct{}{}:
	default:
	}
}

// deferred reports whether w's caller is answered only after a sync. That includes work that
// wrote nothing: what it has read may not be on disk yet.
func (l *lane) deferred(w *work) bool {
	switch l.r.durability {
	case storage.Always:
		return true
	case storage.One:
		record, ok := w.task.(*CommitRecordBatch)
		_, isTurn := w.task.(*turnBatch)
		return w.update != nil || isTurn || ok && record.Own
	}
	return false
}

// sync waits for the lane's commits in order, while the lane works on the next ones. Once a
// commit has failed, no later one is reported as durable.
func (l *lane) sync() {
	var failed error
	for f := range l.commits.flights {
		if f.synced {
			l.landing.Store(f.began.UnixNano())
			if err := f.commit.Wait(); err != nil && failed == nil {
				failed = err
			}
		}
		took := time.Since(f.began)
		if f.synced {
			l.landing.Store(0)
			l.r.syncs.Add(took, time.Now())
		}
		if f.heard != nil {
			<-f.heard
		}
		for i := range f.works {
			if w := &f.works[i]; l.deferred(w) || f.heard != nil {
				if b, ok := w.task.(*ApplyBatch); ok && f.synced {
					b.syncing.Store(int64(took))
				}
				w.settled(failed)
			}
		}
		l.commits.land(f)
		l.recycle(f.works)
	}
}
