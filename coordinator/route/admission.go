package route

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file is admission control: overload slows clients down (backpressure) instead of failing
// their requests. A busy node answers late. More work would make it later still, and treating
// it as broken would not help. So this node has only a window of work in flight at each node.
// Further requests queue here, before their time limit begins, and nothing is read from their
// clients meanwhile.

// Bounds of a window's size, in units of cost: about one for each operation.
const (
	minWindow = 64 // also the initial size: the node's speed is not known yet
	maxWindow = 16 << 10
	// windowStep is how much a window grows while one window's worth of work completes.
	windowStep = 128
)

// stuckAfter is how long a node may make no progress on its work before requests stop queueing
// for its window. Such a node is broken, not busy, and requests to it must fail in the same way
// whether or not the window was full.
const stuckAfter = 250 * time.Millisecond

// Window is an admission window: it limits the work of one kind that this node has in flight at
// another node, or in its own replica. Its size adapts to the queueing delay there, as TCP's
// congestion window adapts to the network (RFC 5681).
type Window struct {
	targetDelay time.Duration // a longer queueing delay shrinks the window

	lastProgress atomic.Int64 // when the node last completed some work, Unix ns
	queueDelay   atomic.Int64 // decaying maximum of the queueing delay, in ns

	mu         sync.Mutex
	inFlight   int       // cost of the admitted work
	size       int       // the limit of inFlight
	queue      []*Driver // requests that wait for admission, first in first out
	lastShrunk time.Time // when size was last reduced
	began      time.Time // when inFlight last rose from 0
	baseRTT    baseRTT
}

// baseRTT is the shortest recent response time of a node: the network's share, which is spent
// even if the node is idle.
type baseRTT struct {
	least, before time.Duration // the minimum of this period, and of the previous one
	since         time.Time
}

// baseRTTPeriod is how long one minimum is collected.
const baseRTTPeriod = 10 * time.Second

// queueDelay records a response time, and returns the part of it that was spent queueing.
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

// fits reports whether the window has room for work of a cost. Work that is larger than the
// whole window is admitted alone. f.mu is held.
func (f *Window) fits(cost int) bool { return f.inFlight == 0 || f.inFlight+cost <= f.size }

// begin counts work as in flight. f.mu is held.
func (f *Window) begin(cost int) {
	if f.inFlight == 0 {
		f.began = time.Now()
	}
	f.inFlight += cost
}

// TryAdmit admits work of a cost if the window has room for it now.
func (f *Window) TryAdmit(cost int) bool { return f.admitOrQueue(nil, cost) }

// QueueDelay returns the longest that work has been queued at the node lately.
func (f *Window) QueueDelay() time.Duration { return time.Duration(f.queueDelay.Load()) }

// admitOrQueue admits work of a cost if the window has room for it now. Otherwise it queues d,
// unless d is nil.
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

// Admit waits until the window has room for work of a cost, or until waiting is useless: the
// node is stuck, ctx has ended, or the time limits in given have passed. The work counts as in
// flight either way, and the caller checks its own limits. Admit sleeps on d, which must not be
// in use yet.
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

// Release takes work of a cost out of the window, adapts the window's size, and admits queued
// requests. took is the response time without the disk's sync time; 0: the work was not done.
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
		if now.Sub(f.lastShrunk) > queued { // at most once for work that was in flight together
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

// shrunkSize returns a smaller size, in proportion to how far the queueing delay is above its
// target. By Little's law, half as much work queues half as long. f.mu is held.
func (f *Window) shrunkSize(queued time.Duration) int {
	return min(f.size*3/4, int(int64(f.size)*int64(2*f.targetDelay)/int64(queued)))
}

// Complete is NoteProgress and Release for work that began at the given time.
func (f *Window) Complete(cost int, began time.Time) {
	now := time.Now()
	f.NoteProgress(now)
	f.Release(cost, now.Sub(began))
}

// NoteProgress records that the node has completed some work.
func (f *Window) NoteProgress(now time.Time) { f.lastProgress.Store(now.UnixNano()) }

// stuck reports whether the node has had work for stuckAfter, and completed none of it. f.mu is
// held.
func (f *Window) stuck(now time.Time) bool {
	return now.Sub(f.began) >= stuckAfter && !f.progressedWithin(now, stuckAfter)
}

// progressedWithin reports whether the node has completed some work within the last idle.
func (f *Window) progressedWithin(now time.Time, idle time.Duration) bool {
	return now.UnixNano()-f.lastProgress.Load() < int64(idle)
}

// queueDelayFade is after how many answers Window.queueDelay has decayed by about two thirds.
const queueDelayFade = 64

// Progressing reports whether a node that has yet to acknowledge a write is merely busy. The
// longer its queueing delay, as on a loaded machine, the longer it may go without completing
// anything.
func (f *Window) Progressing(now time.Time) bool {
	return f.progressedWithin(now, wire.BusyDisk+2*time.Duration(f.queueDelay.Load()))
}

// windows holds all admission windows, by node and kind of request. For this node, "",
// peer.KindApply stands for writes to the local replica, and peer.KindRead for all quorum
// reads.
//
// Forwarded requests were admitted at their origin, and their time limit is running. So they
// have windows of their own, and do not queue behind this node's clients, which can wait
// longer.
type windows struct {
	timeout time.Duration
	mu      sync.Mutex // held to add a window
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

// forClients returns a window for the requests of this node's own clients.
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
			clear(all) // work in flight is released to the old windows, which are then garbage
		}
		f := &Window{size: minWindow, targetDelay: s.timeout / 5}
		if key.kind == peer.KindExec { // a forwarded write also waits for its replicas' disks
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
