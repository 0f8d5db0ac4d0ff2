package admin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// Counting keys is expensive. Unless the client names the section Keyspace, INFO shows a cached
// count, within these bounds.
const (
	keyspaceFresh = time.Second            // how long a count is cached, at least
	keyspaceShare = 20                     // it is also cached for this many times as long as it took
	keyspaceTime  = 500 * time.Millisecond // how long a count may take
)

// keyspaceCount is the cached count of the keys of a view.
type keyspaceCount struct {
	mu struct {
		sync.Mutex
		keys     []wire.DBCount // of each database
		until    time.Time      // when the next count is due
		counting bool
	}
}

// begin returns the last count, and whether the caller has to count again.
func (c *keyspaceCount) begin(now time.Time) (k []wire.DBCount, count bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	count = !c.mu.counting && !now.Before(c.mu.until)
	c.mu.counting = c.mu.counting || count
	return c.mu.keys, count
}

// end stores a new count, unless counting failed, and how long it took. It returns the
// latest count.
func (c *keyspaceCount) end(k []wire.DBCount, err error, now time.Time, took time.Duration) []wire.DBCount {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.mu.keys = k
	}
	c.mu.counting, c.mu.until = false, now.Add(max(keyspaceFresh, keyspaceShare*took))
	return c.mu.keys
}

// infoKeyspace returns the last count of the keys, and counts again only if that is cheap.
func (a *Admin) infoKeyspace(c *dispatch.Caller) []Field { return keyspaceLines(a.lastCount(c)) }

// infoKeyspaceNow always counts the keys again.
func (a *Admin) infoKeyspaceNow(c *dispatch.Caller) []Field {
	k, err := c.Keyspace(c.Context)
	if err != nil {
		return nil
	}
	return keyspaceLines(k)
}

// lastCount returns how many keys the client sees, from the cache if that is fresh.
func (a *Admin) lastCount(c *dispatch.Caller) []wire.DBCount {
	last := &a.keyspace[c.Session.View]
	k, count := last.begin(a.opts.Now())
	if !count {
		return k
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.Context, keyspaceTime)
	defer cancel()
	k, err := c.Keyspace(ctx)
	return last.end(k, err, a.opts.Now(), time.Since(began))
}

func keyspaceLines(counts []wire.DBCount) (out []Field) {
	for _, k := range counts {
		out = append(out, line(fmt.Sprint("db", k.DB), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d", k.Live, k.Expiring, k.TTL/max(k.Expiring, 1))))
	}
	return out
}
