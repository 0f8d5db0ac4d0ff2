package tracking

import (
	"bytes"
	"maps"
	"slices"
)

// Broadcast mode needs no tracking table while the change feed has no gap. But after a gap,
// [Tracker.InvalidateCached] can name only keys that it knows. So each client in that mode has a set of the
// keys that it has read and that have not been named since. Together the sets have the table's limit.

// recordPrefixReads adds the keys that have one of the client's prefixes, while there is room. c.mu is held.
func (t *Tracker) recordPrefixReads(c *Client, keys [][]byte, most int) {
	for _, key := range keys {
		if c.prefixReads[string(key)] || most > 0 && t.prefixReads.Load() >= int64(most) ||
			!slices.ContainsFunc(c.mode.Prefixes, func(p string) bool { return bytes.HasPrefix(key, []byte(p)) }) {
			continue
		}
		if c.prefixReads == nil {
			c.prefixReads = map[string]bool{}
		}
		c.prefixReads[string(key)] = true
		t.prefixReads.Add(1)
	}
}

// forgetPrefixReads removes the keys that an invalidation names. c.mu is held.
func (t *Tracker) forgetPrefixReads(c *Client, keys []string) {
	for _, key := range keys {
		if c.prefixReads[key] {
			delete(c.prefixReads, key)
			t.prefixReads.Add(-1)
		}
	}
}

func (c *Client) listPrefixReads() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.prefixReads))
}
