package changefeed

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// heartbeat is how often a node renews some of its subscriptions, and sends reminders.
	heartbeat = 250 * time.Millisecond
	// replyTimeout bounds the wait for an answer, and so the delay that a frozen subscriber
	// causes writers.
	replyTimeout = 500 * time.Millisecond
	// lease is how long a subscription lasts without renewal, if its node is down or gets no reminders.
	lease = 4 * (heartbeat + replyTimeout)
	// idleHeartbeats is how long a node at least stays subscribed to what no client needs:
	// clients come and go.
	idleHeartbeats = 40
)

// Peers are the other nodes ([peer.Peers]).
type Peers interface {
	Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply))
	Up(name string) bool
}

// Options of a Feed. All are required.
type Options struct {
	Self  string // this node's name
	Peers Peers
	Now   func() time.Time // cluster time
	// IsUp is Peers.Up for a node that gossip also takes to be alive.
	IsUp func(name string) bool
	// MayBeBypassed reports whether subscribers may have stopped waiting for this node, so that their filters are outdated.
	MayBeBypassed func() bool
	// IsEjected reports whether another node fails in part. No write waits for its answer to a report.
	IsEjected func(name string) bool
	// Owners returns the owners of a slot, not to be changed; nil while they change, or some are lost.
	Owners func(slot uint16) []string
	// Others returns the names of all other members, sorted.
	Others func() []string
	// SetHook sets the function that the replica calls with all that it stores
	// ([replica.Replica.OnChanges]). nil removes it.
	SetHook func(func(*wire.ChangeBatch) (announced <-chan struct{}))
	// Deliver is called with the changes and events of all nodes, this one included: once per
	// change, if nothing fails. It must not block, call the Feed, or retain its argument.
	Deliver func(*wire.ChangeBatch)
	// OnGap is called by Run after changes may have been missed. It may take its time, but has to wait by
	// calling pause, and return if that gives false: another call is then due, or Run ends.
	OnGap func(pause func() bool)
	// Wants returns the subscription that this node's clients need now.
	Wants func() wire.Subscription
}

// Feed is one node's end of the change feed, as subscriber (subscribe.go) and as publisher
// (publish.go). Its methods may be used concurrently.
type Feed struct {
	opts     Options
	inbox    *inbox
	reads    readLog
	stored   skipLog       // what this node has stored while some subscriber had a filter
	gap      chan struct{} // capacity 1; a token means that OnGap is due
	reminded chan struct{} // capacity 1; a token means that a publisher is due

	events       atomic.Uint32
	subscribers  atomic.Pointer[[]*subscriber]     // copy-on-write
	subscription atomic.Pointer[wire.Subscription] // what this node is subscribed to at all reachable members

	subscribing     chan struct{}     // a lock for the next fields: holds a token while subscriptions are sent
	recent, earlier wire.Subscription // all that clients have wanted in this period of idleHeartbeats, and in the last
	renewer         renewer

	mu         sync.Mutex
	publishers map[string]*publisher // by member; "" is this node
	reminders  map[string]bool       // the nodes that have yet to renew their subscriptions
}

// New returns a Feed. Its subscriptions are renewed only while Run runs.
func New(o Options) *Feed {
	f := &Feed{
		opts: o, publishers: map[string]*publisher{}, reminders: map[string]bool{},
		subscribing: make(chan struct{}, 1), gap: make(chan struct{}, 1), reminded: make(chan struct{}, 1),
	}
	f.inbox = newInbox(o.Deliver, o.Owners, o.Now, func(name string) bool { return name == o.Self || o.Peers.Up(name) })
	f.reads.start = time.Now()
	f.subscribers.Store(new([]*subscriber))
	f.subscription.Store(new(wire.Subscription))
	return f
}

// Subscribe returns when this node is subscribed to Options.Wants at all reachable members. Call it before a
// client reads what it may cache, and before a client's subscription to keyspace events is confirmed.
func (f *Feed) Subscribe() {
	wanted := f.opts.Wants()
	if f.subscription.Load().Covers(wanted) {
		return
	}
	f.subscribing <- struct{}{}
	defer func() { <-f.subscribing }()
	if !f.subscription.Load().Covers(wanted) {
		f.recent = f.recent.Union(wanted)
		f.renewSubscription(false)
	}
}

// HasSlot reports whether the read of a slot that Options.Wants includes needs no [Feed.Subscribe].
func (f *Feed) HasSlot(slot uint16) bool {
	now := f.subscription.Load()
	return now.Changes && (now.Filter == nil || now.Filter.Slots.Has(slot))
}

// Run renews this node's subscriptions for as long as its clients need them, and expires its
// subscribers.
func (f *Feed) Run(ctx context.Context) error {
	defer f.opts.SetHook(nil)
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { f.inbox.run(ctx) })
	workers.Go(func() { f.announceGaps(ctx) })
	workers.Go(func() { f.watchSubscribers(ctx) })
	ticker := time.NewTicker(heartbeat)
	defer ticker.Stop()
	for beats := 0; ; {
		select {
		case <-ticker.C:
			beats++
		case <-f.reminded:
		case <-ctx.Done():
			return nil
		}
		f.subscribing <- struct{}{}
		if beats == idleHeartbeats {
			beats, f.earlier, f.recent, f.renewer.owned = 0, f.recent, wire.Subscription{}, nil
		}
		f.renewSubscription(true)
		<-f.subscribing
	}
}

// watchSubscribers expires and reminds subscribers until ctx ends.
func (f *Feed) watchSubscribers(ctx context.Context) {
	for wakeup.Sleep(ctx, heartbeat) == nil {
		f.expireSubscribers()
		f.sendReminders()
	}
}

// gapPause is how long OnGap waits for clients to read.
const gapPause = 20 * time.Millisecond

// announceGaps calls OnGap until ctx ends. To invalidate a million keys must delay neither the
// heartbeat nor a member's replies.
func (f *Feed) announceGaps(ctx context.Context) {
	for {
		select {
		case <-f.gap:
			f.opts.OnGap(func() bool { return wakeup.Sleep(ctx, gapPause) == nil && len(f.gap) == 0 })
		case <-ctx.Done():
			return
		}
	}
}

// renewSubscription subscribes to what this node's clients have recently wanted, and to nothing else. The
// caller holds f.subscribing.
//
// Clients rely on f.subscription without the lock. So what is given up is first withdrawn there, and only then
// are the clients' wants final: a client that comes meanwhile is either among them, or waits for the lock.
func (f *Feed) renewSubscription(isHeartbeat bool) {
	before := *f.subscription.Load()
	f.recent = widened(f.recent.Union(f.opts.Wants()))
	wants := widened(f.recent.Union(f.earlier))
	if !wants.Covers(before) {
		f.subscription.Store(new(wire.Subscription))
		f.recent = f.recent.Union(f.opts.Wants())
		wants = wants.Union(f.recent)
	}
	f.sendSubscription(wants, before.Changes, isHeartbeat)
	f.inbox.setFilter(wants.Filter)
	f.subscription.Store(&wants)
}
