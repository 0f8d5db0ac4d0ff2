package tracking

import (
	"bytes"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/output"
)

// Package changefeed announces each write once, and says why no reader misses one. This file
// decides when a client gets the invalidation:
//
//   - for another client's write at once, if the client may have cached the key;
//   - also after the replies if the current batch reads the key, as a reply may have the old
//     value; for an expiry, which no writer waits for, only then;
//   - for its own write in one write with the replies, as in Redis, or ahead of those that are sent early,
//     and under NOLOOP not at all.

// invalidation is one message: keys that the client has to drop from its cache.
type invalidation struct {
	keys    []string // nil: all
	prefix  *string  // that the keys have, in broadcast mode; nil: the client has read them
	expired bool     // the keys have expired, and nobody has written them
}

// InvalidateChanges invalidates the keys that a batch from the change feed names. It never
// waits, and keeps nothing of n.
func (t *Tracker) InvalidateChanges(n *wire.ChangeBatch) {
	if len(n.Changes) == 0 {
		return
	}
	for i := range n.Changes {
		change := &n.Changes[i]
		if readers := t.table.TakeReaders(change.Key.Key); readers != nil {
			t.invalidateKey(change, readers)
		}
	}
	has := func(prefix string) bool {
		return slices.ContainsFunc(n.Changes, func(c wire.Change) bool { return c.By != wire.ByFlush && strings.HasPrefix(string(c.Key.Key), prefix) })
	}
	for _, heard := range t.table.Prefixes(has) {
		for _, id := range heard.Clients {
			if c := t.opts.Client(id); c != nil {
				t.invalidatePrefix(c, heard.Prefix, n.Changes)
			}
		}
	}
}

// InvalidateAll invalidates all keys, for FLUSHDB and FLUSHALL. by is the writer id of the
// client that has sent the command.
func (t *Tracker) InvalidateAll(who wire.ClientSet, by uint64) {
	if who&wire.TrackingClients != 0 {
		t.table.Clear()
	}
	if t.clients.Load() == 0 {
		return
	}
	for _, c := range t.opts.Clients() {
		mode := c.Mode()
		if mode != nil && (mode.Broadcast && who&wire.BroadcastClients != 0 || !mode.Broadcast && who&wire.TrackingClients != 0) {
			t.invalidate(c, invalidation{}, by, nil)
		}
	}
}

// invalidateEvicted invalidates the keys that were evicted from the table.
func (t *Tracker) invalidateEvicted(all []evictedKey) {
	for _, gone := range all {
		t.invalidateKey(&wire.Change{Key: wire.Key{Key: []byte(gone.Key)}}, gone.Readers)
	}
}

// invalidateKey invalidates a key for the clients that may have read it.
func (t *Tracker) invalidateKey(change *wire.Change, readers []reader) {
	m := invalidation{keys: []string{string(change.Key.Key)}, expired: change.Source == wire.Expiry}
	for _, r := range readers {
		c := t.opts.Client(r.Client)
		if c == nil {
			continue
		}
		if mode := c.Mode(); mode != nil && !mode.Broadcast && t.invalidate(c, m, change.By, &r) {
			t.table.Add(change.Key.Key, r, 0) // the read may come after the write: keep tracking the key
		}
	}
}

// invalidatePrefix sends a client in broadcast mode the changed keys that have a prefix.
func (t *Tracker) invalidatePrefix(c *Client, prefix string, changes []wire.Change) {
	self := t.WriterID(c)
	var own, others, expired []string
	for i := range changes {
		switch ch := &changes[i]; {
		case ch.By == wire.ByFlush || !bytes.HasPrefix(ch.Key.Key, []byte(prefix)):
		case ch.Source == wire.Expiry:
			expired = append(expired, string(ch.Key.Key))
		case ch.By == self:
			own = append(own, string(ch.Key.Key))
		default:
			others = append(others, string(ch.Key.Key))
		}
	}
	if expired != nil {
		t.invalidate(c, invalidation{keys: expired, prefix: &prefix, expired: true}, 0, nil)
	}
	if others != nil {
		t.invalidate(c, invalidation{keys: others, prefix: &prefix}, 0, nil)
	}
	if own != nil {
		t.invalidate(c, invalidation{keys: own, prefix: &prefix}, self, nil)
	}
}

// invalidate sends an invalidation to a client, or defers it until after the replies. by is the
// writer id of the change, and read is the client's entry in the table, if it has one. skipped
// says that NOLOOP has left out a key which the client is reading.
func (t *Tracker) invalidate(c *Client, m invalidation, by uint64, read *reader) (skipped bool) {
	now := false
	c.mu.Lock()
	mode, own, batch := c.mode, by == t.WriterID(c), &c.current
	reading, isReading := batch.filterReads(m)
	switch {
	case mode == nil:
	case own && mode.NoLoop && m.keys != nil:
		if skipped = isReading; skipped {
			batch.skipped.add(reading)
		}
	case own, batch.holdAll, m.expired && len(reading.keys) == len(m.keys),
		isReading && read != nil && read.Since == c.batch.Load() && !batch.replied: // it cannot have cached the key yet
		t.forgetPrefixReads(c, m.keys)
		batch.deferred.add(m)
		batch.wrote = batch.wrote || own
	default:
		t.forgetPrefixReads(c, m.keys)
		if now = true; isReading {
			batch.deferred.add(reading)
		}
	}
	c.mu.Unlock()
	if now {
		t.send(c, mode, m)
	}
	return skipped
}

// filterReads returns the part of m that the batch reads; ok is false if there is none.
func (b *batchState) filterReads(m invalidation) (some invalidation, ok bool) {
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

// invalidations are messages in order. They name each key once, and the keys of one prefix in
// one message.
type invalidations struct {
	all      []invalidation
	keys     map[string]bool
	byPrefix map[string]int // index in all
	hasFlush bool           // one of the messages invalidates all keys
}

func (q *invalidations) add(m invalidation) {
	if m.keys == nil && !q.hasFlush {
		q.all, q.hasFlush = append(q.all, m), true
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
		q.all = append(q.all, invalidation{keys: []string{key}, prefix: m.prefix})
	}
}

// send pushes an invalidation to the client, or to the client that it redirects to.
func (t *Tracker) send(c *Client, mode *Mode, m invalidation) {
	to := c
	if mode.Redirect != 0 {
		if to = t.opts.Client(mode.Redirect); to == nil || to.out.RefusesPushes() {
			c.mu.Lock()
			c.broken = true
			c.mu.Unlock()
			line := proto.AppendValue(nil, proto.Push{"tracking-redir-broken", mode.Redirect}, proto.RESP3)
			c.out.Push(output.EncodedMessage(nil, line), false)
			return
		}
	}
	to.out.Push(m.encode(), mode.Redirect != 0)
}

// encode returns the message as a push. In RESP2 it is a message on a channel, which only a client
// gets that another client redirects to.
func (m invalidation) encode() *output.Message {
	var keys any
	if m.keys != nil {
		keys = m.keys
	}
	return output.EncodedMessage(
		proto.AppendValue(nil, proto.Push{"message", "__redis__:invalidate", keys}, proto.RESP2),
		proto.AppendValue(nil, proto.Push{"invalidate", keys}, proto.RESP3),
	)
}
