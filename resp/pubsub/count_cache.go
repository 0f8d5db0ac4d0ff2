package pubsub

import (
	"sync"
	"time"
)

// In a script, PUBLISH has to answer at once how many clients get the message, although the
// message is sent only after the commit. Job queues publish in nearly every script, mostly on
// the same few channels, and to ask the other nodes each time would take longer than the
// script. So a node caches their counts for a moment.

const (
	countLifetime   = time.Second
	maxCachedCounts = 1024 // channels
)

// countCache has the number of subscribers that channels have on the other nodes. The zero
// value is empty.
type countCache struct {
	mu sync.Mutex
	of map[string]cachedCount // by the broadcast message that asks for the count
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
