package route

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file is about how long requests are waited for. Where the time of one is over: whether
// it is worth waiting for longer, and whose fault it is.

// Limits say how long a request is waited for.
type Limits struct {
	StartBy  time.Time // a forwarded request must not begin later; zero: a local client sent it
	Deadline time.Time
	Last     time.Time // the deadline while the nodes that it needs are busy; not before deadline
}

// Forwarded reports whether the request was admitted elsewhere, so that its time is running.
func (l Limits) Forwarded() bool { return !l.StartBy.IsZero() }

// TooLate reports whether a forwarded request has been queued for so long that it must not begin.
func (l Limits) TooLate(now time.Time) bool { return l.Forwarded() && !now.Before(l.StartBy) }

// AtLeast returns the deadline of a request that was held up: it still gets so much time
// from now on, but not beyond last.
func (l Limits) AtLeast(left time.Duration, now time.Time) time.Time {
	return Later(l.Deadline, Earlier(l.Last, now.Add(left)))
}

// Extend gives a request more time.
func (l *Limits) Extend(by time.Duration) {
	l.Deadline = l.Deadline.Add(by)
	l.Last = Later(l.Last, l.Deadline)
}

// Deadline returns when a request that starts now must be answered.
func (rt *Router) Deadline(ctx context.Context, now time.Time) time.Time {
	end := now.Add(rt.opts.Timeout)
	if t, ok := ctx.Deadline(); ok && t.Before(end) {
		return t
	}
	return end
}

// Bounds returns the limits of a request that starts now. One that was passed on, and has
// waited here for its turn, gets new time from now on: the node that waits for it was told
// that this one is busy.
func (rt *Router) Bounds(ctx context.Context, given Limits, now time.Time) Limits {
	l := Limits{Last: now.Add(wire.MaxBusy)}
	if !given.Forwarded() {
		l.Deadline = rt.Deadline(ctx, now)
	} else {
		l.Deadline, l.Last = Earlier(now.Add(rt.opts.Timeout), given.Deadline), Earlier(l.Last, given.Last)
		if given.Deadline.Sub(now) < rt.opts.Timeout/4 {
			l.Deadline = l.AtLeast(rt.opts.Timeout, now)
		}
	}
	l.Last = Later(l.Last, l.Deadline)
	return l
}

// How much longer a large request may take: no disk or network that a node lives on is
// slower than slowestBytes. A request below smallRequest gets no extra time.
const (
	slowestBytes = 16 << 20 // a second
	smallRequest = 1 << 20  // bytes
)

// TransferTime returns how much longer a request of n bytes may take.
func TransferTime(n int) time.Duration {
	if n < smallRequest {
		return 0
	}
	return time.Duration(n) * time.Second / slowestBytes
}

// Earlier returns the earlier of two times.
func Earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

const (
	// ReconnectGrace is how long a request waits for nodes that have just fallen silent, where
	// too few others are left: on a busy machine their messages may only be late.
	ReconnectGrace = 300 * time.Millisecond
	// PollInterval is how often a wait checks a condition that has no signal, such as Peers.Up.
	PollInterval = 20 * time.Millisecond
	// LongOutage is how long there may be too few nodes until requests stop waiting for them.
	LongOutage = time.Second
)

// AwaitReachable waits until so many of a slot's owners, and of the nodes that stand in for them, can
// be reached. It does not wait if requests have met too few of them for long.
func (rt *Router) AwaitReachable(ctx context.Context, p *ring.Preference, standIns func(*ring.Preference) []string, need int) {
	for began := time.Now(); ; {
		if rt.CountReachable(need, p.Owners) >= need || rt.CountReachable(need, p.Owners, standIns(p)) >= need {
			if rt.shortSince.Load() != 0 {
				rt.shortSince.Store(0)
			}
			return
		}
		now := time.Now()
		rt.shortSince.CompareAndSwap(0, now.UnixNano())
		if now.Sub(began) >= ReconnectGrace || now.UnixNano()-rt.shortSince.Load() >= int64(LongOutage) || ctx.Err() != nil {
			return
		}
		select {
		case <-time.After(PollInterval):
		case <-ctx.Done():
		}
	}
}

// CountReachable counts the nodes that can answer, this one included, up to most.
func (rt *Router) CountReachable(most int, lists ...[]string) (n int) {
	for _, nodes := range lists {
		for _, node := range nodes {
			if n == most {
				return n
			}
			if at := rt.PeerName(node); at == "" || rt.peers.Up(at) {
				n++
			}
		}
	}
	return n
}

// MaxTimeLeft bounds the time that another node may give this one for its request.
const MaxTimeLeft = time.Hour
