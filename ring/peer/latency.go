package peer

import (
	"cmp"
	"sync"
	"time"
)

// latency tracks a peer's reply times, with the mean and
// deviation that TCP keeps of its round trips (Jacobson 1988; RFC 6298). A timeout counts with
// the time it took.
type latency struct {
	mu  sync.Mutex
	all average
	// least follows the quickest recent replies, which have waited for nothing but the network.
	least int64
}

// average is an exponentially weighted mean and mean deviation, in ns; zero
// until the first sample.
type average struct{ mean, dev int64 }

func (a *average) add(ns int64) {
	ns = max(ns, 1)
	if a.mean == 0 {
		a.mean, a.dev = ns, ns/2
		return
	}
	diff := ns - a.mean
	a.mean = max(a.mean+diff/8, 1)
	if diff < 0 {
		diff = -diff
	}
	a.dev += (diff - a.dev) / 4
}

func (a average) late() time.Duration { return time.Duration(a.mean + 2*a.dev) }

func (l *latency) observe(ns int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all.add(ns)
	sample := min(ns, int64(maxRoundTrip))
	l.least = min(sample, cmp.Or(l.least, sample)*3/4+sample/4)
}

// maxRoundTrip bounds the time that is allowed for the way to another site and back.
const maxRoundTrip = time.Second

// distance returns the round trip to a dialled peer in another site, and 0 for one in this site. Time limits
// are chosen for one site, so the sweeper adds it to all of them.
func (l *link) distance() int64 {
	if l.opt.IsRemote == nil || !l.opt.IsRemote(l.remoteID.Name) {
		return 0
	}
	l.latency.mu.Lock()
	defer l.latency.mu.Unlock()
	return l.latency.least
}

func (l *latency) overall() average {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all
}
