package route

import (
	"sync"
	"time"
)

// When a peer is late. The bounds keep one noisy measurement from hedging
// everything, and a slow peer from never being hedged.
const (
	minHedgeDelay     = 2 * time.Millisecond
	MaxHedgeDelay     = 100 * time.Millisecond
	defaultHedgeDelay = 20 * time.Millisecond // of a peer that has not answered yet
	// maxEstimates bounds the peers remembered: beyond, all are forgotten.
	maxEstimates = 4096
)

// estimate follows one peer's answers as TCP follows its round trips (RFC
// 6298): a mean and a mean deviation, both exponentially weighted.
type estimate struct {
	mean, dev time.Duration
}

// observe takes in one answer's time.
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

// hedgeDelay returns how long an answer may take: about 19 of 20 take less. For exponential
// answer times the mean deviation is 2/e of the mean, so that mean and three deviations are
// the 96th percentile.
func (e *estimate) hedgeDelay() time.Duration {
	if e == nil || e.mean == 0 {
		return defaultHedgeDelay
	}
	return min(max(e.mean+3*e.dev, minHedgeDelay), MaxHedgeDelay)
}

// latencies holds the estimates of all peers, "" being this node's own disk.
type latencies struct {
	mu    sync.Mutex
	peers map[string]*[requestKinds]estimate // by kind of request
}

// requestKinds is more than the kinds of requests that there are.
const requestKinds = 16

// find returns an estimate, nil if there is none of the node. l.mu is held.
func (l *latencies) find(node string, kind uint8) *estimate {
	if of := l.peers[node]; of != nil {
		return &of[kind%requestKinds]
	}
	return nil
}

// observe notes that node took d to answer a request of kind, or to fail it.
// Requests that wait for the disk and those that do not are of different
// kinds, which is why a peer's average over all of them is no use here.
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

// appendHedgeDelays appends to dst after how long each of nodes is late.
func (l *latencies) appendHedgeDelays(dst []time.Duration, kind uint8, nodes ...string) []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range nodes {
		dst = append(dst, l.find(n, kind).hedgeDelay())
	}
	return dst
}
