package changefeed

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

const (
	// heartbeat is how often a node says that it follows.
	heartbeat = 250 * time.Millisecond
	// replyTimeout bounds the wait for an answer, and so what a frozen node may cost those who write.
	replyTimeout = 500 * time.Millisecond
	// lease is how long a node counts as a follower that does not say so again.
	lease = 4 * (heartbeat + replyTimeout)
	// idleHeartbeats is how long a node goes on hearing of changes that nobody caches any more: clients come and go.
	idleHeartbeats = 40
)

// Peers are the other nodes ([peer.Peers]).
type Peers interface {
	Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply))
	Speaks(name string, v peer.Version) bool
	Up(name string) bool
}

// Options of a Follow. All are needed.
type Options struct {
	Self  string // this node's name
	Peers Peers
	// Owners returns the owners of a slot, not to be changed; nil while they change, or some are lost.
	Owners func(slot uint16) []string
	// Others returns the names of all other members.
	Others func() []string
	// SetHook has a function called with all that is stored here ([replica.Replica.OnChanges]); nil: with nothing.
	SetHook func(func(*wire.ChangeBatch) (announced <-chan struct{}))
	// Deliver is told what is new on any node, this one included: of each change once, if nothing fails. It must not block, call
	// the Follow, nor keep what it is given.
	Deliver func(*wire.ChangeBatch)
	// Wants says what this node's clients need to hear of now.
	Wants func() wire.Subscription
}

// Feed follows the other nodes, and tells those that follow this one. Its methods may be called from any goroutine.
type Feed struct {
	opts  Options
	inbox *inbox
	reads readLog

	events       atomic.Uint32
	subscribers  atomic.Pointer[[]*subscriber]     // replaced, never changed
	subscription atomic.Pointer[wire.Subscription] // what all others that can be reached tell this node
	subscribing  chan struct{}                     // holds a token while somebody asks them

	mu     sync.Mutex
	rounds uint64               // how often the others were asked
	acks   map[string]memberAck // what each has answered last; "" is this node
}

// memberAck is an answer, and to which question.
type memberAck struct {
	wire.SubscriptionAck
	round uint64
}

// noAck stands for the answer of a member that gives none. Such a member serves no reads for this node's clients.
var noAck = wire.SubscriptionAck{Strict: true}

// New returns a Follow. It goes on following only while Run runs.
func New(o Options) *Feed {
	f := &Feed{opts: o, acks: map[string]memberAck{}, subscribing: make(chan struct{}, 1)}
	f.inbox = newInbox(o.Deliver, o.Owners, func(name string) bool { return name == o.Self || o.Peers.Up(name) })
	f.reads.start = time.Now()
	f.subscribers.Store(new([]*subscriber))
	f.subscription.Store(new(wire.Subscription))
	return f
}

// Subscribe returns when this node hears of all that is wanted, on all nodes that can be reached. It is called when Wants already
// says so: before a client reads what it may cache, and before a subscriber is told that it has subscribed.
func (f *Feed) Subscribe(wanted wire.Subscription) {
	if f.isSubscribed(wanted) {
		return
	}
	f.subscribing <- struct{}{}
	defer func() { <-f.subscribing }()
	if now := f.subscription.Load(); !f.isSubscribed(wanted) {
		wants := f.opts.Wants()
		wants.Changes = wants.Changes || now.Changes // only Run ends that
		f.sendSubscription(wants)
	}
}

func (f *Feed) isSubscribed(wanted wire.Subscription) bool {
	now := f.subscription.Load()
	return (now.Changes || !wanted.Changes) && now.Events&wanted.Events == wanted.Events
}

// Run follows the others as long as this node's clients want it.
func (f *Feed) Run(ctx context.Context) error {
	defer f.opts.SetHook(nil)
	var timeouts sync.WaitGroup
	defer timeouts.Wait()
	timeouts.Go(func() { f.inbox.run(ctx) })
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
		wants := f.opts.Wants() // only now: else this might take back what Begin has just asked for
		if wants.Changes {
			idle = 0
		}
		if now := f.subscription.Load(); wants != (wire.Subscription{}) || *now != wants {
			wants.Changes = wants.Changes || now.Changes && (idle < idleHeartbeats || !f.stopChanges())
			f.sendSubscription(wants)
		}
		<-f.subscribing
	}
}

// stopChanges has later calls of Begin ask anew, and reports whether nobody has relied on the changes until now.
func (f *Feed) stopChanges() bool {
	now := f.subscription.Load()
	f.subscription.Store(&wire.Subscription{Events: now.Events})
	if !f.opts.Wants().Changes {
		return true
	}
	f.subscription.Store(now)
	return false
}

// sendSubscription tells the others what this node wants to hear of. If that is new to them, it waits for their answers. The caller has
// the turn.
func (f *Feed) sendSubscription(wants wire.Subscription) {
	before, others := *f.subscription.Load(), f.opts.Others()
	round := f.nextRound(others)
	f.recordAck("", memberAck{wire.SubscriptionAck{Number: 1, Strict: f.acceptSubscription("", wants).Strict}, round}, before.Changes)
	body, answered := wire.AppendSubscription(nil, wants), make(chan struct{}, len(others))
	for _, name := range others {
		f.opts.Peers.Call(name, peer.Foreground, wire.KindSubscribe, body, time.Now().Add(replyTimeout), func(r peer.Reply) {
			answer, err := wire.DecodeSubscriptionAck(r.Body)
			if r.Err != nil || err != nil {
				answer = noAck
			}
			f.recordAck(name, memberAck{answer, round}, before.Changes)
			answered <- struct{}{}
		})
	}
	if wants != before {
		for range others {
			<-answered
		}
		f.subscription.Store(&wants)
	}
}

// recordAck takes in what a node has said, unless it has answered a later question already. Clients that have relied on the reports
// forget everything if the node may have left some out, or has served a sloppy read, whose report may have been dropped as a duplicate.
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
			f.opts.Deliver(&wire.ChangeBatch{All: wire.AllClients})
		}
	}
}

// nextRound numbers the next question, and forgets the nodes that are no longer members.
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
