package route

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
)

// Driver is what the drivers of a batch have in common: a caller that waits
// on one channel and one timer, and answers that may come after it has left.
// Whoever may still touch the driver holds it; the last to let go recycles it. In its pool it is
// held for the next caller.
type Driver struct {
	refs  atomic.Int32
	wake  chan struct{} // of one; a token means: look again
	timer *time.Timer
	outer interface{ Reset() } // the driver that this one is a part of
	pool  *sync.Pool           // where it goes
	wants int                  // cost of the work that the caller waits for room for; its flow's mutex guards it
	Limits

	Mu    sync.Mutex // guards what the goroutines that bring answers use too
	Gone  bool       // the caller has left
	inbox []int      // legs that have been answered, and that the caller has not looked at yet
}

// Call is a request on its way to a node, and the answer.
type Call struct {
	Index int // in its driver's legs
	Node  string
	Sent  time.Time
	Done  func(peer.Reply)
	Body  []byte
	Err   error
	Delay peer.Delay
}

// Init prepares a new Driver, which outer embeds. The last Release resets outer, and puts it into pool.
func (d *Driver) Init(whole interface{ Reset() }, pool *sync.Pool) {
	d.wake = make(chan struct{}, 1)
	d.timer = time.NewTimer(time.Hour)
	d.timer.Stop()
	d.outer, d.pool = whole, pool
	d.refs.Store(1)
}

// Hold adds a reference, for a call or a callback that will use the driver.
func (d *Driver) Hold() { d.refs.Add(1) }

// Leave ends the caller's use of the driver.
func (d *Driver) Leave() {
	d.Mu.Lock()
	d.Gone = true
	d.Mu.Unlock()
	d.Release()
}

// Deliver puts an answer into the inbox, on the goroutine that brings it.
func (d *Driver) Deliver(l *Call, r peer.Reply) {
	d.Mu.Lock()
	if !d.Gone {
		l.Body, l.Err, l.Delay = append(l.Body[:0], r.Body...), r.Err, r.Delay
		d.inbox = append(d.inbox, l.Index)
	}
	d.Mu.Unlock()
	d.Wake()
	d.Release()
}

// NextAnswer takes the leg that was answered first out of the inbox, if there is one.
func (d *Driver) NextAnswer() (leg int, ok bool) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	if len(d.inbox) == 0 {
		return 0, false
	}
	leg = d.inbox[0]
	d.inbox = d.inbox[:copy(d.inbox, d.inbox[1:])]
	return leg, true
}

// Release drops a reference, and recycles the driver after the last one.
func (d *Driver) Release() {
	if d.refs.Add(-1) > 0 {
		return
	}
	select { // a token from after the caller left
	case <-d.wake:
	default:
	}
	d.refs.Store(1)
	d.Gone, d.inbox = false, d.inbox[:0]
	d.outer.Reset()
	d.pool.Put(d.outer)
}

// Wake wakes the caller, or keeps it from sleeping. It never blocks.
func (d *Driver) Wake() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// maxTimerLag is how late a timer may fire. If it fires later, this process was held up, and
// answers that other nodes have sent may still have to be read.
const maxTimerLag = 20 * time.Millisecond

// Sleep waits for a nudge, until at most the given time. The zero time means
// for as long as it takes. It reports whether this process was held up meanwhile.
func (d *Driver) Sleep(ctx context.Context, until time.Time) (late bool) {
	select {
	case <-d.wake:
		return false
	default:
	}
	if until.IsZero() {
		<-d.wake
		return false
	}
	began := time.Now()
	d.timer.Reset(until.Sub(began))
	select {
	case <-d.wake:
	case <-d.timer.C:
		late = until.After(began) && time.Since(until) > maxTimerLag
	case <-ctx.Done():
	}
	d.timer.Stop()
	return late
}

// KeepSmall empties a buffer for reuse, or lets go of a large one.
func KeepSmall(b []byte) []byte {
	if cap(b) > SoftFrameBytes {
		return nil
	}
	return b[:0]
}

// Grow lengthens s by one, keeping what the new element held before.
func Grow[T any](s []T) []T {
	if len(s) < cap(s) {
		return s[:len(s)+1]
	}
	var zero T
	return append(s, zero)
}
