package access

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// sendInterval is the pause after each batch of touches, unless a client waits for the next.
	sendInterval = 20 * time.Millisecond
	// maxWait is how long a slow owner can delay the next batch. Its own is dropped after sendTimeout.
	maxWait     = 100 * time.Millisecond
	sendTimeout = 2 * time.Second
	// maxQueued bounds the touches that wait to be sent. Further ones are dropped.
	maxQueued = 1 << 16
)

// Peers reaches the other nodes.
type Peers interface {
	peer.Caller
	Up(name string) bool
}

// Options configure a Tracker. All are required.
type Options struct {
	Self       string
	Peers      Peers
	Ring       func() *ring.Ring // returns nil until the node is a member
	Settings   func() *maxdata.Settings
	Now        func() time.Time // cluster time
	TableBytes int64
}

// Tracker tracks the use of this node's keys, by the clients of all nodes. Its methods may be called
// from any goroutine.
type Tracker struct {
	opts    Options
	table   func() *Table // allocates it on first use
	queued  chan struct{} // holds a token while touches are queued
	flushes chan chan struct{}
	running atomic.Bool

	mu    sync.Mutex
	queue []Touch
}

// New returns a tracker, which sends touches while Run runs.
func New(o Options) *Tracker {
	return &Tracker{
		opts: o, table: sync.OnceValue(func() *Table { return NewTable(o.TableBytes) }),
		queued: make(chan struct{}, 1), flushes: make(chan chan struct{}),
	}
}

// Enabled reports whether uses are tracked, which they are while max-data is set. t may be nil.
func (t *Tracker) Enabled() bool { return t != nil && t.opts.Settings().MaxData > 0 }

// Policy returns the cluster's maxmemory-policy.
func (t *Tracker) Policy() maxdata.Policy { return t.opts.Settings().Policy }

// Record queues a copy of touches for the owners of their keys.
func (t *Tracker) Record(touches []Touch) {
	t.mu.Lock()
	wasEmpty := len(t.queue) == 0
	t.queue = append(t.queue, touches[:min(len(touches), maxQueued-len(t.queue))]...)
	t.mu.Unlock()
	if wasEmpty && len(touches) > 0 {
		wakeup.Signal(t.queued)
	}
}

// Flush waits until the touches that were recorded before have reached the owners, or maxWait is over.
func (t *Tracker) Flush(ctx context.Context) {
	if !t.running.Load() {
		return
	}
	done := make(chan struct{})
	select {
	case t.flushes <- done:
		<-done
	case <-ctx.Done():
	}
}

// Run sends the recorded touches until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	t.running.Store(true)
	defer t.running.Store(false)
	var spare []Touch
	var pause <-chan time.Time
	for queued := t.queued; ; {
		select {
		case <-queued:
			spare = t.sendQueue(spare)
			queued, pause = nil, time.After(sendInterval)
		case <-pause:
			queued = t.queued
		case done := <-t.flushes:
			waiting := append(t.waitingFlushes(), done)
			spare = t.sendQueue(spare)
			for _, done := range waiting {
				close(done)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// waitingFlushes returns the calls of Flush that wait, so that they share one batch.
func (t *Tracker) waitingFlushes() (all []chan struct{}) {
	for {
		select {
		case done := <-t.flushes:
			all = append(all, done)
		default:
			return all
		}
	}
}

// sendQueue replaces the queue by spare, sends its touches, and returns its memory.
func (t *Tracker) sendQueue(spare []Touch) []Touch {
	t.mu.Lock()
	touches := t.queue
	t.queue = spare[:0]
	t.mu.Unlock()
	r := t.opts.Ring()
	if r == nil || len(touches) == 0 {
		return touches
	}
	for _, site := range r.OtherSites() { // an eviction there takes the key here too
		for _, b := range encodeByOwner(site, touches) {
			if t.opts.Peers.Up(b.owner) {
				t.opts.Peers.Call(b.owner, peer.Bulk, peer.KindTouch, b.body, time.Now().Add(sendTimeout), func(peer.Reply) {})
			}
		}
	}
	t.sendBatches(encodeByOwner(r, touches))
	return touches
}

// sendBatches gives each owner its batch, and waits for the answers up to maxWait.
func (t *Tracker) sendBatches(batches []batch) {
	answers, sent, deadline := make(chan struct{}, len(batches)), 0, time.Now().Add(sendTimeout)
	for _, b := range batches {
		switch {
		case b.owner == t.opts.Self:
			_ = t.addAll(b.body) // it was just encoded
		case t.opts.Peers.Up(b.owner):
			sent++
			t.opts.Peers.Call(b.owner, peer.Foreground, peer.KindTouch, b.body, deadline, func(peer.Reply) { answers <- struct{}{} })
		}
	}
	late := time.After(maxWait)
	for range sent {
		select {
		case <-answers:
		case <-late:
			return
		}
	}
}

// batch is the request for one owner.
type batch struct {
	owner string
	body  []byte
}

// encodeByOwner returns a request for each current or pending owner of the touched keys.
func encodeByOwner(r *ring.Ring, touches []Touch) (batches []batch) {
	for i := range touches {
		p := r.Lookup(touches[i].slot)
		for _, owners := range [...][]string{p.Owners, p.Pending} {
			for _, owner := range owners {
				at := slices.IndexFunc(batches, func(b batch) bool { return b.owner == owner })
				if at < 0 {
					at, batches = len(batches), append(batches, batch{owner: owner})
				}
				batches[at].body = touches[i].appendTo(batches[at].body)
			}
		}
	}
	return batches
}

// Serve answers a request of kind [peer.KindTouch]. It never blocks.
func (t *Tracker) Serve(req *peer.Request) {
	if err := t.addAll(req.Body); err != nil {
		req.Fail(peer.CodeMalformed, err.Error())
		return
	}
	req.Reply(nil)
}

func (t *Tracker) addAll(body []byte) error {
	table, now, settings := t.table(), t.opts.Now().UnixMilli(), t.opts.Settings()
	return decodeTouches(body, func(touch Touch) { table.Add(touch, now, settings) })
}

// Usage returns the usage of one of this node's keys, whose cell is given, at the Unix time now, in ms.
func (t *Tracker) Usage(key wire.Key, cell *version.Cell, now int64) Usage {
	return t.table().Usage(wire.KeyID(key.DB, key.Key), LastWrite(cell), now, t.opts.Settings())
}

// LastWrite returns when a cell was last written, in Unix ms. Increments have no timestamp, and do
// not count.
func LastWrite(cell *version.Cell) (at int64) {
	for i := range cell.Versions {
		at = max(at, cell.Versions[i].Written().Millis())
	}
	return at
}
