package tracking

import (
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/resp/output"
)

// Client is what the server knows of one client's cache. Unless a method says otherwise, only the
// client's own goroutine calls it.
type Client struct {
	id   int64
	out  *output.Outbox
	used bool // tracking was on at some time

	mu      sync.Mutex
	mode    *Mode         // nil: tracking is off
	broken  bool          // the client that was to get the invalidations has gone
	batch   atomic.Uint64 // the number of the current or next batch of commands; it changes under mu
	current batchState

	prefixReads map[string]bool // see prefix_reads.go
}

// NewClient returns a client whose tracking is off.
func NewClient(id int64, out *output.Outbox) *Client { return &Client{id: id, out: out} }

// batchState is what decides on invalidations until the client's current batch of commands is
// answered.
type batchState struct {
	reads    map[string]struct{} // keys that the commands read, and the client may cache
	replied  bool                // some replies have been sent
	holdAll  bool                // no invalidation may come before the next replies
	deferred invalidations       // to be sent after the replies
	wrote    bool                // deferred has a write of the client itself
	repeated invalidations       // sent early, and to be sent again after the replies
	skipped  invalidations       // own writes to keys in reads: NOLOOP drops them, unless a command fails
}

// EverTracked reports whether tracking was on at some time. Every batch of such a client has to end
// with [Tracker.FinishBatch].
func (c *Client) EverTracked() bool { return c.used }

// Mode returns the client's options, nil if tracking is off. Any goroutine may call it.
func (c *Client) Mode() *Mode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mode
}

// Redirect returns the id of the client that gets the invalidations, as Redis shows it: 0 for this
// client, -1 if tracking is off. Any goroutine may call it.
func (c *Client) Redirect() int64 {
	if mode := c.Mode(); mode != nil {
		return mode.Redirect
	}
	return -1
}

// RedirectBroken reports whether the client that was to get the invalidations has gone. Any
// goroutine may call it.
func (c *Client) RedirectBroken() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.broken
}

// HoldUntilReplies defers all invalidations until the next replies are sent, as one of those
// changes the client's protocol.
func (c *Client) HoldUntilReplies() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.holdAll = true
}

// RepliesSent records that the batch's replies so far have been sent.
func (c *Client) RepliesSent() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.replied, c.current.holdAll = true, false
}
