package route

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// This file is how too much work slows clients down instead of failing. A busy node answers
// late. More work would make it later still, and taking it for broken would not help it. So
// each node may only have a limited amount of this node's work under way. Further requests
// wait here, before their time begins, and nothing is read from their clients meanwhile.

// Bounds of a window, in units of cost.
const (
	minWindow = 64 // also the first one: nobody knows yet how fast the node is
	maxWindow = 16 << 10
	// windowStep is how much a window grows while one window of work is done.
	windowStep = 128
)

// stuckAfter is how long a node with work may do nothing before requests stop waiting for
// room there. Such a node is not busy, and requests that it does not answer are to fail in
// the same way whether or not there was room.
const stuckAfter = 250 * time.Millisecond

// Window is the work of one kind that this node has under way at another one, or in its own
// replica. Its window adapts to how long work waits for its turn there, as TCP's window
// adapts to what a network can take (RFC 5681).
type Window struct {
	targetDelay time.Duration // work that waits longer for its turn makes the window smaller

	lastProgress atomic.Int64 // when some of it was last done, Unix ns
	queueDelay   atomic.Int64 // the longest that work has waited for its turn lately, in ns

	mu         sync.Mutex
	inFlight   int       // cost of what is under way
	size       int       // the most that may be
	queue      []*Driver // who waits for room, in order
	lastShrunk time.Time // when the window was last made smaller
	began      time.Time // when work last began while nothing else was under way
	baseRTT    baseRTT
}

// baseRTT is the least time that any work took lately. That much is lost on the way to a node,
// however little the node has to do.
type baseRTT struct {
	least, before time.Duration // of this period, and of the one before
	since         time.Time
}

// baseRTTPeriod is how long a period of way is.
const baseRTTPeriod = 10 * time.Second

// queueDelay returns how much of the time that work took was spent in waiting for its turn, and
// not on the way.
func (w *baseRTT) queueDelay(took time.Duration, now time.Time) time.Duration {
	if now.Sub(w.since) >= baseRTTPeriod {
		if w.before = took; !w.since.IsZero() {
			w.before = w.least
		}
		w.least, w.since = took, now
	}
	w.least = min(w.least, took)
	return took - min(w.least, w.before)
}

// fits reports whether there is room for work of a cost. Work that is larger than the whole
// window is let in alone. f.mu is held.
func (f *Window) fits(cost int) bool { return f.inFlight == 0 || f.inFlight+cost <= f.size }

// hasQueue reports whether others wait for room.
func (f *Window) hasQueue() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.queue) > 0 && !f.stuck(time.Now())
}

// begin notes work that is under way now. f.mu is held.
func (f *Window) begin(cost int) {
	if f.inFlight == 0 {
		f.began = time.Now()
	}
	f.inFlight += cost
}

// TryAdmit begins work of a cost if the window has room for it now.
func (f *Window) TryAdmit(cost int) bool { return f.admitOrQueue(nil, cost) }

// QueueDelay returns the longest that work has been queued at the node lately.
func (f *Window) QueueDelay() time.Duration { return time.Duration(f.queueDelay.Load()) }

// admitOrQueue begins work of a cost if there is room for it now. If not, d, unless it is
// nil, stands in the queue from then on.
func (f *Window) admitOrQueue(d *Driver, cost int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.queue) == 0 && f.fits(cost) {
		f.begin(cost)
		return true
	}
	if d != nil {
		d.wants = cost
		f.queue = append(f.queue, d)
	}
	return false
}

// Admit begins work of a cost once there is room for it, or once waiting is of no use: the
// caller has to check which. d must not be in use yet, because enter sleeps on it.
func (f *Window) Admit(ctx context.Context, d *Driver, cost int, given Limits) {
	for in := f.admitOrQueue(d, cost); !in; {
		late := d.Sleep(ctx, time.Now().Add(stuckAfter))
		f.mu.Lock()
		if d.wants > 0 && (!late && f.stuck(time.Now()) || ctx.Err() != nil || given.TooLate(time.Now())) {
			f.queue = slices.DeleteFunc(f.queue, func(o *Driver) bool { return o == d })
			f.begin(cost)
			d.wants = 0
		}
		in = d.wants == 0
		f.mu.Unlock()
	}
}

// Release ends work of a cost, and lets others in. took is how long the work took, without
// the time that the disk took to sync; 0: the work was not done.
func (f *Window) Release(cost int, took time.Duration) {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.inFlight -= cost
	queued := time.Duration(0)
	if took > 0 {
		queued = f.baseRTT.queueDelay(took, now)
		f.queueDelay.Store(max(int64(queued), f.queueDelay.Load()-f.queueDelay.Load()/queueDelayFade))
	}
	switch {
	case queued > f.targetDelay:
		if now.Sub(f.lastShrunk) > queued { // only once for work that was under way together
			f.size, f.lastShrunk = max(minWindow, f.shrunkSize(queued)), now
		}
	case len(f.queue) > 0:
		f.size = min(maxWindow, f.size+max(1, windowStep*cost/f.size))
	}
	n := 0
	for ; n < len(f.queue) && f.fits(f.queue[n].wants); n++ {
		d := f.queue[n]
		f.begin(d.wants)
		d.wants = 0
		d.Wake()
	}
	f.queue = slices.Delete(f.queue, 0, n)
}

// shrunkSize returns a smaller window, in proportion to how much longer work has waited than it
// should. By Little's law, half as much work waits half as long. f.mu is held.
func (f *Window) shrunkSize(queued time.Duration) int {
	return min(f.size*3/4, int(int64(f.size)*int64(2*f.targetDelay)/int64(queued)))
}

// Complete notes that the node has done work that began at some time, and ends that work.
func (f *Window) Complete(cost int, began time.Time) {
	now := time.Now()
	f.NoteProgress(now)
	f.Release(cost, now.Sub(began))
}

// NoteProgress notes that the node has done some of its work.
func (f *Window) NoteProgress(now time.Time) { f.lastProgress.Store(now.UnixNano()) }

// stuck reports whether the node has had work for stuckAfter, and done none of it. f.mu is
// held.
func (f *Window) stuck(now time.Time) bool {
	return now.Sub(f.began) >= stuckAfter && !f.progressedWithin(now, stuckAfter)
}

// progressedWithin reports whether the node gets on with the work that it has: it has done
// some of it within idle.
func (f *Window) progressedWithin(now time.Time, idle time.Duration) bool {
	return now.UnixNano()-f.lastProgress.Load() < int64(idle)
}

// queueDelayFade is how many pieces of work have to be done until waits has lost about two
// thirds.
const queueDelayFade = 64

// progressing reports whether a node that has yet to store something is only busy. Where work
// waits long for its turn, as on a machine with much else to do, the node may also take
// longer until it has done some.
func (f *Window) progressing(now time.Time) bool {
	return f.progressedWithin(now, wire.BusyDisk+2*time.Duration(f.queueDelay.Load()))
}

// windows are all flows, by node and kind of request. "" is this node: there
// wire.KindApply is the writes to its own replica, and wire.KindRead all reads that
// it does for clients.
//
// Requests that other nodes have passed on have already waited there, and their time has
// begun. So they have a queue of their own, apart from this node's clients, who may wait
// for longer.
type windows struct {
	timeout time.Duration
	mu      sync.Mutex // held to add a flow
	all     atomic.Pointer[map[windowKey]*Window]
}

type windowKey struct {
	node      string
	kind      uint8
	forwarded bool
}

func (s *windows) init(timeout time.Duration) {
	s.timeout = timeout
	s.all.Store(&map[windowKey]*Window{})
}

// forClients returns the flow of this node's own clients.
func (s *windows) forClients(node string, kind uint8) *Window {
	return s.get(windowKey{node: node, kind: kind})
}

func (s *windows) get(key windowKey) *Window {
	if f := (*s.all.Load())[key]; f != nil {
		return f
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	all := maps.Clone(*s.all.Load())
	if all[key] == nil {
		if len(all) >= maxEstimates {
			clear(all) // what is under way ends in the old flows, which nobody uses any more
		}
		f := &Window{size: minWindow, targetDelay: s.timeout / 5}
		if key.kind == wire.KindExec { // which waits for others' disks too
			f.targetDelay = s.timeout / 2
		}
		all[key] = f
		s.all.Store(&all)
	}
	return all[key]
}

// Window returns the admission window for requests of a kind to a node; "" is this node.
func (rt *Router) Window(node string, kind uint8, forwarded bool) *Window {
	return rt.windows.get(windowKey{node, kind, forwarded})
}
