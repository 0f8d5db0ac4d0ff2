package tracking

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// Options configure a Tracker.
type Options struct {
	Client  func(id int64) *Client // nil: no such client is connected
	Clients func() []*Client
	MaxKeys func() int // in the tracking table; 0: no limit

	// Subscribe returns once the change feeds of all nodes deliver what [Tracker.Wants] returns.
	Subscribe func()
	// HasSlot reports whether they deliver the changes of a slot already.
	HasSlot func(slot uint16) bool
}

// Tracker records which keys the clients of a server may cache, and invalidates those keys when
// they change. A key is recorded before it is read, so no change after the read is missed.
type Tracker struct {
	opts        Options
	table       table
	clients     atomic.Int64 // whose tracking is on
	prefixReads atomic.Int64 // the keys in Client.prefixReads of all clients
	writerBase  uint64       // random, so that the writer ids of different nodes differ
}

// New returns a tracker without clients.
func New(opts Options) *Tracker { return &Tracker{opts: opts, writerBase: rand.Uint64()} }

// WriterID returns the id that marks the writes of a client's current batch in the change feed. A
// write that is stored after its batch was answered with an error counts as another client's: the
// client may have read the old value since.
func (t *Tracker) WriterID(c *Client) uint64 { return t.writerBase + uint64(c.id) + c.batch.Load()<<40 }

// Enable turns a client's tracking on, or changes its mode. The client's own goroutine calls
// it, during a batch.
func (t *Tracker) Enable(c *Client, mode *Mode) {
	c.used = true
	c.mu.Lock()
	old := c.mode
	c.mode, c.broken = mode, false
	c.current.holdAll = c.current.holdAll || old == nil
	c.mu.Unlock()
	if old == nil {
		t.clients.Add(1)
	}
	for _, p := range mode.Prefixes {
		t.table.AddPrefix(p, c.id)
	}
	t.opts.Subscribe() // to the prefixes, and to flushes
}

// Disable turns a client's tracking off.
func (t *Tracker) Disable(c *Client) {
	c.mu.Lock()
	old := c.mode
	t.prefixReads.Add(-int64(len(c.prefixReads)))
	c.mode, c.broken, c.prefixReads = nil, false, nil
	c.mu.Unlock()
	if old == nil {
		return
	}
	for _, p := range old.Prefixes {
		t.table.RemovePrefix(p, c.id)
	}
	if t.clients.Add(-1) == 0 {
		t.table.Clear()
	}
}

// Restore gives a client back its earlier mode, which is nil if tracking was off. Changes may have
// been missed meanwhile, so all keys are invalidated.
func (t *Tracker) Restore(c *Client, mode *Mode) {
	if t.Disable(c); mode != nil {
		t.Enable(c, mode)
		t.invalidate(c, invalidation{}, 0, nil)
	}
}

// RecordReads records keys that a client is about to read, if it may cache them. caching says that
// CLIENT CACHING applies to the command.
func (t *Tracker) RecordReads(c *Client, keys [][]byte, caching bool) {
	mode := c.Mode()
	if len(keys) == 0 || mode == nil || mode.OptIn && !caching || mode.OptOut && caching {
		return
	}
	most := t.opts.MaxKeys()
	c.mu.Lock()
	if mode.Broadcast {
		t.recordPrefixReads(c, keys, most)
	}
	if c.current.reads == nil {
		c.current.reads = make(map[string]struct{}, len(keys))
	}
	for _, key := range keys {
		c.current.reads[string(key)] = struct{}{}
	}
	c.mu.Unlock()
	if mode.Broadcast {
		return
	}
	r := reader{Client: c.id, Since: c.batch.Load()}
	for _, key := range keys {
		t.invalidateEvicted(t.table.Add(key, r, most))
	}
	if slices.ContainsFunc(keys, func(key []byte) bool { return !t.opts.HasSlot(ring.Slot(key)) }) {
		t.opts.Subscribe()
	}
}

// Wants returns the subscription to the changes that clients have to be told of, with a new filter.
func (t *Tracker) Wants() wire.Subscription {
	return wire.Subscription{Changes: t.clients.Load() > 0, Filter: t.table.Filter()} // a client without keys still hears of flushes
}

// InvalidateOwnWrites sends the deferred invalidations at once if the client's batch has written. Those of keys
// that the batch reads are repeated at its end, because a reply with the old value may be still to come.
func (t *Tracker) InvalidateOwnWrites(c *Client) {
	var due invalidations
	c.mu.Lock()
	mode, batch := c.mode, &c.current
	if mode != nil && batch.wrote && !batch.holdAll {
		due, batch.deferred, batch.wrote = batch.deferred, invalidations{}, false
	}
	for _, m := range due.all {
		if reading, ok := batch.filterReads(m); ok {
			batch.repeated.add(reading)
		}
	}
	c.mu.Unlock()
	for _, m := range due.all {
		t.send(c, mode, m)
	}
}

// FinishBatch ends a client's batch of commands. The deferred invalidations follow the replies: sendReplies finds
// them among the held pushes, unless they go to another client. failed says that some reply is an error.
func (t *Tracker) FinishBatch(c *Client, failed bool, sendReplies func()) {
	c.out.HoldPushes()
	c.mu.Lock()
	mode, ended := c.mode, c.current
	c.batch.Add(1)
	c.current = batchState{}
	c.mu.Unlock()
	for _, m := range ended.repeated.all {
		ended.deferred.add(m)
	}
	if failed { // a write that has failed may have been stored after a later read
		for _, m := range ended.skipped.all {
			ended.deferred.add(m)
		}
	}
	inOneWrite := mode != nil && (mode.Redirect == 0 || mode.Redirect == c.id)
	if !inOneWrite {
		sendReplies()
	}
	if mode != nil {
		for _, m := range ended.deferred.all {
			t.send(c, mode, m)
		}
	}
	if inOneWrite {
		sendReplies()
	}
	c.out.ReleasePushes()
}

// Trim evicts keys from the table until it is within its limit, which may have been lowered.
func (t *Tracker) Trim() { t.invalidateEvicted(t.table.Trim(t.opts.MaxKeys())) }

// Sizes returns how many clients have tracking on, how many keys the table has, how many pairs of
// a key and a client, and how many prefixes.
func (t *Tracker) Sizes() (clients int64, keys, items, prefixes int) {
	keys, items, prefixes = t.table.Sizes()
	return t.clients.Load(), keys, items, prefixes
}
