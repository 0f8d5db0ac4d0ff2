package changefeed

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// heartbeat is how often a node renews its subscriptions.
	heartbeat = 250 * time.Millisecond
	// replyTimeout bounds the wait for an answer, and so the delay that a frozen subscriber
	// causes writers.
	replyTimeout = 500 * time.Millisecond
	// lease is how long a subscription lasts without renewal.
	lease = 4 * (heartbeat + replyTimeout)
	// idleHeartbeats is how long a node stays subscribed to changes that no client needs:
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
	// IsEjected reports whether another node fails in part. No write waits for its answer to a report.
	IsEjected func(name string) bool
	// Owners returns the owners of a slot, not to be changed; nil while they change, or some are lost.
	Owners func(slot uint16) []string
	// Others returns the names of all other members.
	Others func() []string
	// SetHook sets the function that the replica calls with all that it stores
	// ([replica.Replica.OnChanges]). nil removes it.
	SetHook func(func(*wire.ChangeBatch) (announced <-chan struct{}))
	// Deliver is called with the changes and events of all nodes, this one included: once per
	// change, if nothing fails. It must not block, call the Feed, or retain its argument.
	Deliver func(*wire.ChangeBatch)
	// OnGap is called by Run after changes may have been missed. It may take its time.
	OnGap func()
	// Wants returns the subscription that this node's clients need now.
	Wants func() wire.Subscription
}

// Feed is one node's end of the change feed, as subscriber (subscribe.go) and as publisher
// (publish.go). Its methods may be used concurrently.
type Feed struct {
	opts  Options
	inbox *inbox
	reads readLog
	gap   chan struct{} // capacity 1; a token means that OnGap is due

	events       atomic.Uint32
	subscribers  atomic.Pointer[[]*subscriber]     // copy-on-write
	subscription atomic.Pointer[wire.Subscription] // what this node is subscribed to at all reachable members
	subscribing  chan struct{}                     // a lock: holds a token while subscriptions are sent

	mu     sync.Mutex
	rounds uint64               // how often subscriptions were sent
	acks   map[string]memberAck // each member's last ack; "" is this node
}

// memberAck is an ack, and the round that it answers.
type memberAck struct {
	wire.SubscriptionAck
	round uint64
}

// noAck stands in for a member that does not answer. Such a member serves no reads for this
// node's clients.
var noAck = wire.SubscriptionAck{Strict: true}

// New returns a Feed. Its subscriptions are renewed only while Run runs.
func New(o Options) *Feed {
	f := &Feed{opts: o, acks: map[string]memberAck{}, subscribing: make(chan struct{}, 1), gap: make(chan struct{}, 1)}
	f.inbox = newInbox(o.Deliver, o.Owners, o.Now, func(name string) bool { return name == o.Self || o.Peers.Up(name) })
	f.reads.start = time.Now()
	f.subscribers.Store(new([]*subscriber))
	f.subscription.Store(new(wire.Subscription))
	return f
}

// Subscribe returns when this node is subscribed to wanted at all reachable members.
// Options.Wants must already include wanted. Call it before a client reads what it may cache,
// and before a client's subscription to keyspace events is confirmed.
func (f *Feed) Subscribe(wanted wire.Subscription) {
	if f.isSubscribed(wanted) {
		return
	}
	f.subscribing <- struct{}{}
	defer func() { <-f.subscribing }()
	if !f.isSubscribed(wanted) {
		f.renewSubscription(true) // only Run unsubscribes from changes
	}
}

func (f *Feed) isSubscribed(wanted wire.Subscription) bool {
	now := f.subscription.Load()
	return (now.Changes || !wanted.Changes) && now.Events&wanted.Events == wanted.Events
}

// Run renews this node's subscriptions for as long as its clients need them, and expires its
// subscribers.
func (f *Feed) Run(ctx context.Context) error {
	defer f.opts.SetHook(nil)
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { f.inbox.run(ctx) })
	workers.Go(func() { f.announceGaps(ctx) })
	ticker := time.NewTicker(heartbeat)
	defer ticker.Stop()
	for idle := 0; ; {
		select {
		case <-ticker.C:
			f.expireSubscribers()
			idle++
		case <-ctx.Done():
			return nil
		}
		f.subscribing <- struct{}{}
		wants := f.opts.Wants()
		if wants.Changes {
			idle = 0
		}
		if wants != (wire.Subscription{}) || *f.subscription.Load() != wants {
			f.renewSubscription(idle < idleHeartbeats)
		}
		<-f.subscribing
	}
}

// announceGaps calls OnGap until ctx ends. To invalidate a million keys must delay neither the
// heartbeat nor a member's replies.
func (f *Feed) announceGaps(ctx context.Context) {
	for {
		select {
		case <-f.gap:
			f.opts.OnGap()
		case <-ctx.Done():
			return
		}
	}
}

// renewSubscription subscribes to what this node's clients want now, and to nothing else, except
// that keepChanges keeps a subscription to changes. The caller holds f.subscribing.
//
// Subscribe relies on f.subscription without the lock. So what is given up is first withdrawn
// there, and only then are the clients' wants final: a client that comes meanwhile is either
// among them, or waits for the lock.
func (f *Feed) renewSubscription(keepChanges bool) {
	before, wants := *f.subscription.Load(), f.opts.Wants()
	kept := wire.Subscription{
		Changes: before.Changes && (wants.Changes || keepChanges),
		Events:  before.Events & wants.Events,
	}
	f.subscription.Store(&kept)
	wants = f.opts.Wants()
	wants.Changes, wants.Events = wants.Changes || kept.Changes, wants.Events|kept.Events
	f.sendSubscription(before, wants)
	f.subscription.Store(&wants)
}

// sendSubscription sends wants to all members. If that changes the subscription, it waits for
// their acks.
func (f *Feed) sendSubscription(before, wants wire.Subscription) {
	others, relied := f.opts.Others(), before.Changes && wants.Changes
	round := f.nextRound(others)
	f.recordAck("", memberAck{wire.SubscriptionAck{Number: 1, Strict: f.acceptSubscription("", wants).Strict}, round}, relied)
	body, answered := wire.AppendSubscription(nil, wants), make(chan struct{}, len(others))
	for _, name := range others {
		f.opts.Peers.Call(name, peer.Foreground, peer.KindSubscribe, body, time.Now().Add(replyTimeout), func(r peer.Reply) {
			answer, err := wire.DecodeSubscriptionAck(r.Body)
			if r.Err != nil || err != nil {
				answer = noAck
			}
			f.recordAck(name, memberAck{answer, round}, relied)
			answered <- struct{}{}
		})
	}
	if wants != before {
		for range others {
			<-answered
		}
	}
}

// recordAck records a member's ack, unless one of a later round has arrived. Clients that rely
// on the feed are fully invalidated if the member may have skipped reports, or has served a
// sloppy read, whose report may have been dropped as a duplicate.
func (f *Feed) recordAck(name string, ack memberAck, relied bool) {
	f.mu.Lock()
	was := f.acks[name]
	if ack.round <= was.round {
		f.mu.Unlock()
		return
	}
	f.acks[name] = ack
	strict := true
	for _, sub := range f.acks {
		strict = strict && sub.Strict
	}
	f.inbox.strict.Store(strict)
	f.mu.Unlock()
	if ack.Number != was.Number || was.Strict && !ack.Strict {
		f.inbox.reset()
		if relied {
			wakeup.Signal(f.gap)
		}
	}
}

// nextRound numbers the next round, and forgets the nodes that are no longer members.
func (f *Feed) nextRound(others []string) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	for name := range f.acks {
		if name != "" && !slices.Contains(others, name) {
			delete(f.acks, name)
		}
	}
	f.rounds++
	return f.rounds
}
