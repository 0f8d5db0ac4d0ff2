package pubsub

import (
	"sync"
	"time"
)

// Scripts of job queues publish something with nearly every call, mostly on the same few channels. In a script, PUBLISH has
// to answer at once how many clients get the message, which is sent only later. To ask the other nodes each time would
// take longer than all the rest. So a node remembers for a moment what they have said.

const (
	countLifetime   = time.Second
	maxCachedCounts = 1024 // channels
)

// audiences are how many clients of the other nodes have subscribed to channels. The zero value knows none.
type countCache struct {
	mu sync.Mutex
	of map[string]cachedCount // by kind and name
}

type cachedCount struct {
	n    int64
	when time.Time
}

func (a *countCache) get(channel string) (n int64, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if match := a.of[channel]; time.Since(match.when) < countLifetime {
		return match.n, true
	}
	return 0, false
}

func (a *countCache) put(channel string, n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.of == nil || len(a.of) >= maxCachedCounts {
		a.of = map[string]cachedCount{}
	}
	a.of[channel] = cachedCount{n, time.Now()}
}
