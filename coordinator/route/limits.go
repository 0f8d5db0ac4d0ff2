package route

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file has the time limits of requests, and the waits for nodes that are briefly
// unreachable.

// Limits are a request's time limits. By Deadline it turns to other nodes, if there are any. It waits
// until Last for nodes that it needs, and that are busy or have a hiccup.
type Limits struct {
	StartBy  time.Time // a forwarded request must not begin later; zero: a local client sent it
	Deadline time.Time
	Last     time.Time // not before Deadline
}

// Forwarded reports whether the request was admitted elsewhere, so that its time is running.
func (l Limits) Forwarded() bool { return !l.StartBy.IsZero() }

// TooLate reports whether a forwarded request has been queued for so long that it must not begin.
func (l Limits) TooLate(now time.Time) bool { return l.Forwarded() && !now.Before(l.StartBy) }

// AtLeast returns the deadline of a request that was held up: at least left from now, but not
// beyond Last.
func (l Limits) AtLeast(left time.Duration, now time.Time) time.Time {
	return Later(l.Deadline, Earlier(l.Last, now.Add(left)))
}

// Extend moves the deadline, and Last if the deadline would pass it.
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

// Bounds returns the limits of a request that starts now. given are those from its origin, if
// it was forwarded. A forwarded request that has spent most of its time queueing here gets a
// new timeout: its origin was told that this node is busy, and is still waiting.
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

// A large request gets extra time, on the assumption that no disk or network is slower than
// slowestBytes. A request below smallRequest gets none.
const (
	slowestBytes = 16 << 20 // per second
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
	// ReconnectGrace is how long a request that lacks a quorum waits for nodes that have just
	// fallen silent: on a busy machine their messages may only be late.
	ReconnectGrace = 300 * time.Millisecond
	// PollInterval is how often a wait checks a condition that has no signal, such as Peers.Up.
	PollInterval = 20 * time.Millisecond
	// LongOutage is how long too few nodes may be reachable before requests stop waiting for
	// them.
	LongOutage = time.Second
)

// AnyMayBePaused reports whether some member has fallen silent so recently that it may return in a moment.
func (rt *Router) AnyMayBePaused() bool {
	r := rt.Ring()
	return r != nil && slices.ContainsFunc(r.Names(), rt.peers.MayBePaused)
}

// IsReconnectingTo reports whether a peer is probably silent only because this node was cut off a moment ago.
// Connections recover one after the other.
func (rt *Router) IsReconnectingTo(node string) bool {
	return time.Now().UnixNano()-rt.isolatedAt.Load() < int64(wire.MaxBusy) && rt.peers.MayBePaused(node)
}

// AwaitOwners delays a sloppy quorum of need while this node is reconnecting. The first nodes that it reaches would
// otherwise stand in for healthy owners (invariant: read your writes).
func (rt *Router) AwaitOwners(p *ring.Preference, need int) {
	for rt.CountReachable(need, p.Owners) < need && rt.CountReachable(need, p.Owners, p.HintHolders()) >= need &&
		(rt.peers.IsReconnecting() || slices.ContainsFunc(p.Owners, rt.IsReconnectingTo)) {
		time.Sleep(PollInterval)
	}
}

// AwaitReachable waits until need of a slot's owners and hintHolders can be reached. It waits for as long as an owner
// may only be paused. Otherwise it waits for ReconnectGrace, and not at all once the shortage has lasted for LongOutage.
func (rt *Router) AwaitReachable(ctx context.Context, p *ring.Preference, hintHolders func(*ring.Preference) []string, need int) {
	for began := time.Now(); ; {
		if rt.CountReachable(need, p.Owners) >= need || rt.CountReachable(need, p.Owners, hintHolders(p)) >= need {
			if rt.shortSince.Load() != 0 {
				rt.shortSince.Store(0)
			}
			rt.AwaitOwners(p, need)
			return
		}
		now := time.Now()
		rt.shortSince.CompareAndSwap(0, now.UnixNano())
		if rt.CountReachable(2, p.Owners, hintHolders(p)) < 2 {
			rt.isolatedAt.Store(now.UnixNano())
		}
		lasts := now.Sub(began) >= ReconnectGrace || now.UnixNano()-rt.shortSince.Load() >= int64(LongOutage)
		if lasts && !slices.ContainsFunc(p.Owners, rt.peers.MayBePaused) || now.Sub(began) >= wire.MaxBusy || ctx.Err() != nil {
			return
		}
		select {
		case <-time.After(PollInterval):
		case <-ctx.Done():
		}
	}
}

// IsCutOff reports whether this node reaches no other member, although a request from origin has arrived that needs one.
// It then hands the request back, because its origin may well have a quorum.
func (rt *Router) IsCutOff(origin string, q Quorum) bool {
	if origin == "" || rt.peers.Up(origin) {
		return false
	}
	r := rt.Ring()
	if r == nil {
		return false
	}
	n := r.Config().N
	return min(rt.ReadQuorum(q.R, n), rt.WriteQuorum(q.W, n)) > 1 && rt.CountReachable(2, r.Names()) < 2
}

// CountReachable counts the reachable nodes in lists, including this node, up to most.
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

// MaxTimeLeft bounds the time limit that another node may give a request.
const MaxTimeLeft = time.Hour

// AfterCondition polls a condition, and calls f once it holds. As with [time.AfterFunc], stop reports
// whether it has prevented that call.
func AfterCondition(holds func() bool, f func()) (stop func() bool) {
	var over atomic.Bool
	var poll func()
	poll = func() {
		switch {
		case over.Load():
		case !holds():
			time.AfterFunc(PollInterval, poll)
		case !over.Swap(true):
			f()
		}
	}
	first := time.AfterFunc(PollInterval, poll)
	return func() bool {
		first.Stop()
		return !over.Swap(true)
	}
}
