package route

import (
	"sync"
	"time"
)

// Bounds of the hedge delay, after which a peer counts as late and another node is asked too.
// They keep one noisy measurement from hedging everything, and a slow peer from never being
// hedged.
const (
	minHedgeDelay     = 2 * time.Millisecond
	MaxHedgeDelay     = 100 * time.Millisecond
	defaultHedgeDelay = 20 * time.Millisecond // of a peer that has not answered yet
	// maxEstimates bounds the peers that are remembered. Beyond it all are forgotten.
	maxEstimates = 4096
)

// estimate tracks one peer's response times as TCP tracks round trips (RFC 6298): a mean and a
// mean deviation, both exponentially weighted.
type estimate struct {
	mean, dev time.Duration
}

// observe adds one response time.
func (e *estimate) observe(d time.Duration) {
	if e.mean == 0 {
		e.mean, e.dev = max(d, 1), d/2
		return
	}
	off := d - e.mean
	if off < 0 {
		off = -off
	}
	e.dev += (off - e.dev) / 4
	e.mean = max(1, e.mean+(d-e.mean)/8)
}

// hedgeDelay returns about the 95th percentile of the response time. For exponentially
// distributed times the mean deviation is 2/e of the mean, so the mean plus three deviations is
// the 96th percentile.
func (e *estimate) hedgeDelay() time.Duration {
	if e == nil || e.mean == 0 {
		return defaultHedgeDelay
	}
	return min(max(e.mean+3*e.dev, minHedgeDelay), MaxHedgeDelay)
}

// latencies holds the estimates of all peers; "" is this node's own disk.
type latencies struct {
	mu    sync.Mutex
	peers map[string]*[requestKinds]estimate // by kind of request
}

// requestKinds is how many estimates a peer has. It exceeds every kind of request that is
// observed.
const requestKinds = 16

// find returns an estimate, or nil if the node has none. l.mu is held.
func (l *latencies) find(node string, kind uint8) *estimate {
	if of := l.peers[node]; of != nil {
		return &of[kind%requestKinds]
	}
	return nil
}

// observe records that node took d to answer or fail a request. Each kind of request has its
// own estimate, because some kinds wait for the disk and others do not.
func (l *latencies) observe(node string, kind uint8, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.find(node, kind)
	if e == nil {
		if l.peers == nil || len(l.peers) >= maxEstimates {
			l.peers = make(map[string]*[requestKinds]estimate)
		}
		l.peers[node] = new([requestKinds]estimate)
		e = l.find(node, kind)
	}
	e.observe(d)
}

// get returns the estimate of how long node takes to answer a request of kind.
func (l *latencies) get(node string, kind uint8) (e estimate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if known := l.find(node, kind); known != nil {
		e = *known
	}
	return e
}

// appendHedgeDelays appends to dst the hedge delay of each of nodes.
func (l *latencies) appendHedgeDelays(dst []time.Duration, kind uint8, nodes ...string) []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range nodes {
		dst = append(dst, l.find(n, kind).hedgeDelay())
	}
	return dst
}
