package resp

import (
	"bytes"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/replica/wire"
	trk "github.com/dynaring/dynaring/resp/tracking"
)

// This file tells clients that cache keys what they have to forget. Package changefeed announces each change once, and says why no
// client misses one. What is left to decide here is when a client is told:
//
//   - of another client's change at once, if it may have the key in its cache;
//   - behind the replies if it is reading the key, as a reply may have the old value;
//   - of its own change only behind the replies, as in Redis, and under NOLOOP not at all.

// invalidation is one message: keys that the client has to forget.
type invalidation struct {
	keys   []string // nil: all
	prefix *string  // that they have; nil: the client has read them
}

// Learn takes in what is new on some node. It never blocks, and keeps nothing of n.
func (s *Server) Learn(n *wire.ChangeBatch) {
	if n.All != 0 {
		s.invalidateAll(n.All, n.By)
	}
	for i := range n.Events {
		s.publishEvent(&n.Events[i])
	}
	if len(n.Changes) == 0 {
		return
	}
	for i := range n.Changes {
		change := &n.Changes[i]
		if readers := s.tracked.Take(change.Key.Key); readers != nil {
			s.invalidateKey(string(change.Key.Key), readers, change.By)
		}
	}
	has := func(prefix string) bool {
		return slices.ContainsFunc(n.Changes, func(c wire.Change) bool { return c.By != wire.Wiped && strings.HasPrefix(string(c.Key.Key), prefix) })
	}
	for _, heard := range s.tracked.Prefixes(has) {
		for _, id := range heard.Clients {
			if c := s.Clients.Get(id); c != nil {
				s.broadcast(c, heard.Prefix, n.Changes)
			}
		}
	}
}

// invalidateAll has clients forget everything; by is the client that has deleted all keys.
func (s *Server) invalidateAll(who wire.Audience, by uint64) {
	if who&wire.Readers != 0 {
		s.tracked.Clear()
	}
	if s.tracking.Load() == 0 {
		return
	}
	for _, c := range s.Clients.All() {
		t := c.tracking()
		if t != nil && (t.Broadcast && who&wire.Listeners != 0 || !t.Broadcast && who&wire.Readers != 0) {
			s.invalidate(c, invalidation{}, by, nil)
		}
	}
}

// evicted has clients forget the keys that the table has given up.
func (s *Server) evicted(all []trk.Dropped) {
	for _, gone := range all {
		s.invalidateKey(gone.Key, gone.Readers, 0)
	}
}

// invalidateKey has clients forget a key that they may have read. by is the client that has changed it.
func (s *Server) invalidateKey(key string, readers []trk.Reader, by uint64) {
	for _, r := range readers {
		c := s.Clients.Get(r.Client)
		if c == nil {
			continue
		}
		if t := c.tracking(); t != nil && !t.Broadcast && s.invalidate(c, invalidation{keys: []string{key}}, by, &r) {
			s.tracked.Add([]byte(key), r, 0) // the read may come after the write, so the next change has to be told
		}
	}
}

// broadcast tells a client which keys with a prefix have changed.
func (s *Server) broadcast(c *client, prefix string, changes []wire.Change) {
	self := s.by(c)
	var own, others []string
	for i := range changes {
		switch ch := &changes[i]; {
		case ch.By == wire.Wiped || !bytes.HasPrefix(ch.Key.Key, []byte(prefix)):
		case ch.By == self:
			own = append(own, string(ch.Key.Key))
		default:
			others = append(others, string(ch.Key.Key))
		}
	}
	if others != nil {
		s.invalidate(c, invalidation{others, &prefix}, 0, nil)
	}
	if own != nil {
		s.invalidate(c, invalidation{own, &prefix}, self, nil)
	}
}

// invalidate has a client forget what the client by has changed. read is its entry in the table, if there is one. The result says that
// NOLOOP has left out a key which the client is reading.
func (s *Server) invalidate(c *client, m invalidation, by uint64, read *trk.Reader) (skipped bool) {
	h, now := &c.Cache, false
	h.mu.Lock()
	t, own, batch := h.mode, by == s.by(c), &h.current
	reading, isReading := batch.reading(m)
	switch {
	case t == nil:
	case own && t.NoLoop && m.keys != nil:
		if skipped = isReading; skipped {
			batch.skipped.add(reading)
		}
	case own, batch.quiet, isReading && read != nil && read.Since == h.batch.Load() && !batch.replied: // it cannot have cached the key yet
		batch.deferred.add(m)
	default:
		if now = true; isReading {
			batch.deferred.add(reading)
		}
	}
	h.mu.Unlock()
	if now {
		s.send(c, t, m)
	}
	return skipped
}

// reading returns what of m the batch reads; ok is false if that is nothing.
func (b *batchCache) reading(m invalidation) (some invalidation, ok bool) {
	if m.keys == nil {
		return m, len(b.reads) > 0
	}
	some.prefix = m.prefix
	for _, k := range m.keys {
		if _, ok := b.reads[k]; ok {
			some.keys = append(some.keys, k)
		}
	}
	return some, some.keys != nil
}

// invalidations are messages in order. They name each key once, and the keys of one prefix in one message.
type invalidations struct {
	all      []invalidation
	keys     map[string]bool
	byPrefix map[string]int // index in all
	wiped    bool           // one of them is about all keys
}

func (q *invalidations) add(m invalidation) {
	if m.keys == nil && !q.wiped {
		q.all, q.wiped = append(q.all, m), true
	}
	for _, key := range m.keys {
		if q.keys[key] {
			continue
		}
		if q.keys == nil {
			q.keys, q.byPrefix = map[string]bool{}, map[string]int{}
		}
		q.keys[key] = true
		if m.prefix != nil {
			if at, ok := q.byPrefix[*m.prefix]; ok {
				q.all[at].keys = append(q.all[at].keys, key)
				continue
			}
			q.byPrefix[*m.prefix] = len(q.all)
		}
		q.all = append(q.all, invalidation{[]string{key}, m.prefix})
	}
}

// send sends a message to the client, or to the one that is to get its messages.
func (s *Server) send(c *client, t *tracking, m invalidation) {
	to := c
	if t.Redirect != 0 {
		if to = s.Clients.Get(t.Redirect); to == nil {
			c.Cache.mu.Lock()
			c.Cache.broken = true
			c.Cache.mu.Unlock()
			c.Out.sayBroken(t.Redirect)
			return
		}
	}
	to.Out.sayForget(m.keys, t.Redirect != 0)
}
