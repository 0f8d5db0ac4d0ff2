package resp

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	trk "github.com/dynaring/dynaring/resp/tracking"
)

// This file notes which keys clients may cache. A key is noted before it is read. invalidate.go tells clients of changes.

// News lets the server hear of all that changes, on all nodes: *changefeed.Feed.
type News interface {
	// Begin returns when the server is told of all that is wanted (Server.Learn). Server.Wants already says so.
	Begin(wanted wire.Subscription)
	// Events returns the classes of events that any node wants to hear of.
	Events() wire.Events
	// Report tells all servers something. The channel is closed when they have heard it; nil: they have.
	Report(*wire.ChangeBatch) (heard <-chan struct{})
}

// cache is what the server knows of a client's cache.
type cache struct {
	used bool // it was ever asked for; the client's own

	mu      sync.Mutex
	mode    *tracking     // nil: it has none
	broken  bool          // the client that was to get the messages has gone
	batch   atomic.Uint64 // the number of the present or next batch of commands; it changes under mu
	current batchCache
}

// batchCache is what matters to a client's cache until a batch of its commands is answered.
type batchCache struct {
	reads    map[string]struct{} // keys that the commands read, and the client may cache
	replied  bool                // some replies have been sent
	quiet    bool                // the client does not expect messages before it has the next replies
	deferred invalidations       // what it is told behind the replies
	skipped  invalidations       // its own changes to reads, which NOLOOP leaves out unless a command fails
}

func (c *client) tracking() *tracking {
	c.Cache.mu.Lock()
	defer c.Cache.mu.Unlock()
	return c.Cache.mode
}

func (c *client) brokenRedirect() bool {
	c.Cache.mu.Lock()
	defer c.Cache.mu.Unlock()
	return c.Cache.broken
}

// by is the number by which other nodes know the writes of a client's present batch. A write that is stored after its batch has been
// answered, with an error, counts as another client's: the client may have read the old value since.
func (s *Server) by(c *client) uint64 { return s.byBase + uint64(c.ID) + c.Cache.batch.Load()<<40 }

// track begins to tell a client what to forget. The client's own goroutine calls it, while it carries out a batch.
func (s *Server) track(c *client, t *tracking) {
	c.Cache.used = true
	c.Cache.mu.Lock()
	old := c.Cache.mode
	c.Cache.mode, c.Cache.broken = t, false
	c.Cache.current.quiet = c.Cache.current.quiet || old == nil
	c.Cache.mu.Unlock()
	if old == nil {
		s.tracking.Add(1)
	}
	for _, p := range t.Prefixes {
		s.tracked.Listen(p, c.ID)
	}
	if t.Broadcast {
		s.opts.News.Begin(wire.Subscription{Changes: true})
	}
}

// trackNoMore ends what track has begun.
func (s *Server) trackNoMore(c *client) {
	c.Cache.mu.Lock()
	old := c.Cache.mode
	c.Cache.mode, c.Cache.broken = nil, false
	c.Cache.mu.Unlock()
	if old == nil {
		return
	}
	for _, p := range old.Prefixes {
		s.tracked.Leave(p, c.ID)
	}
	if s.tracking.Add(-1) == 0 {
		s.tracked.Clear()
	}
}

// Wants says what the server has to hear of now.
func (s *Server) Wants() wire.Subscription {
	keys, _, prefixes := s.tracked.Sizes()
	return wire.Subscription{Changes: keys+prefixes > 0, Events: s.wantedEvents()}
}

// TrackReads notes the keys that a command is going to read, if the client may cache them.
func (b *batch) TrackReads(r *commandSpec, args [][]byte) {
	if r.Cacheable {
		var keys [][]byte
		for at := range r.Keys(args) {
			keys = append(keys, args[at])
		}
		b.TrackKeys(keys)
	}
}

// TrackKeys notes keys that are going to be read, if the client may cache them.
func (b *batch) TrackKeys(keys [][]byte) {
	c := b.ss.client
	t := c.tracking()
	if len(keys) == 0 || t == nil || t.OptIn && !b.ss.CachingNow || t.OptOut && b.ss.CachingNow {
		return
	}
	c.Cache.mu.Lock()
	if c.Cache.current.reads == nil {
		c.Cache.current.reads = make(map[string]struct{}, len(keys))
	}
	for _, key := range keys {
		c.Cache.current.reads[string(key)] = struct{}{}
	}
	c.Cache.mu.Unlock()
	if t.Broadcast {
		return
	}
	reader, most := trk.Reader{Client: c.ID, Since: c.Cache.batch.Load()}, int(b.s.Settings().TrackedKeys)
	for _, key := range keys {
		b.s.evicted(b.s.tracked.Add(key, reader, most))
	}
	b.s.opts.News.Begin(wire.Subscription{Changes: true})
}

// nextCaching decides whether CLIENT CACHING is about this command. It is about the next one that is not CLIENT, or about a
// whole transaction.
func (b *batch) nextCaching(r *commandSpec) {
	b.ss.CachingNow = b.ss.CachingNext
	if r == nil || !strings.HasPrefix(r.Name, "client") && r.Name != "multi" && (b.ss.multi == nil || !r.Queued) {
		b.ss.CachingNext = false
	}
}

// HoldUntilReplies has a client get no message before the next replies: one of them changes its protocol.
func (h *cache) HoldUntilReplies() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.current.quiet = true
}

// RepliesSent notes that the batch's replies so far have been sent.
func (h *cache) RepliesSent() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.current.replied, h.current.quiet = true, false
}

// sendCached sends the last replies of a batch to a client that caches keys, and behind them what it has to forget of them.
func (b *batch) sendCached() {
	o, h := b.ss.Out, &b.ss.client.Cache
	o.HoldPushes()
	h.mu.Lock()
	t, ended := h.mode, h.current
	h.batch.Add(1)
	h.current = batchCache{}
	h.mu.Unlock()
	b.writeReplies()
	if b.failed > 0 { // a write that has failed may have been stored after a later read
		for _, m := range ended.skipped.all {
			ended.deferred.add(m)
		}
	}
	if t != nil {
		for _, m := range ended.deferred.all {
			b.s.send(b.ss.client, t, m)
		}
	}
	o.ReleasePushes()
}
