package output

import (
	"maps"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// Pushes are what other goroutines send to a client: published messages, invalidations, and
// lines of MONITOR. The outbox keeps the client's subscriptions under its own lock, so that no
// message is queued after its subscription has ended.

// ChannelKind is one of the three namespaces of subscriptions.
type ChannelKind uint8

// The kinds of subscriptions.
const (
	Channel ChannelKind = iota
	Pattern
	ShardChannel
	ChannelKinds
)

// Deliver queues a message for a subscription, and reports whether the client has that
// subscription. As in Redis, the result is true even if this message exceeds a limit, so that
// the client is evicted.
func (o *Outbox) Deliver(p *Message, kind ChannelKind, name string) bool {
	o.mu.Lock()
	_, has := o.mu.subs[kind][name]
	has = has && !o.mu.broken && !o.mu.ending
	over, limit := 0, ""
	if has {
		over, limit = o.push(p)
	}
	o.mu.Unlock()
	if over > 0 {
		o.evicted(over, limit)
	}
	return has
}

// DeliverToMonitor queues a line of MONITOR, if the client is still a monitor.
func (o *Outbox) DeliverToMonitor(m *Message) { o.pushIf(m, func() bool { return o.mu.monitor }) }

// push queues a message, and returns the result of enforceLimits. The lock is held.
func (o *Outbox) push(p *Message) (over int, limit string) {
	if o.mu.broken || o.mu.ending {
		return 0, ""
	}
	piece := p.Bytes(o.mu.protocol)
	if o.mu.held {
		o.mu.behind = append(o.mu.behind, piece)
		o.addWaiting(len(piece))
	} else {
		o.enqueue(piece)
	}
	return o.enforceLimits(true)
}

// HoldPushes keeps pushes back until ReleasePushes, so that the replies that are sent meanwhile
// come before them.
func (o *Outbox) HoldPushes() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.held = true
}

// ReleasePushes queues the pushes that HoldPushes has kept back.
func (o *Outbox) ReleasePushes() {
	o.mu.Lock()
	defer o.mu.Unlock()
	behind := o.mu.behind
	o.mu.held, o.mu.behind = false, nil
	for _, piece := range behind {
		o.addWaiting(-len(piece))
		o.enqueue(piece)
	}
}

// AppendHeld appends the pushes that are held to replies, so that the client gets both in one write.
func (o *Outbox) AppendHeld(replies []byte) []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, piece := range o.mu.behind {
		o.addWaiting(-len(piece))
		replies = append(replies, piece...)
	}
	o.mu.behind = nil
	return replies
}

// EndPushes refuses further pushes and drops those that are held, so that none follows the last reply.
func (o *Outbox) EndPushes() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, piece := range o.mu.behind {
		o.addWaiting(-len(piece))
	}
	o.mu.ending, o.mu.behind = true, nil
}

// RefusesPushes reports whether the connection is ending. Any goroutine may call it.
func (o *Outbox) RefusesPushes() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.ending || o.mu.broken
}

// SetProtocol sets the protocol of later pushes.
func (o *Outbox) SetProtocol(protocol int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.protocol = protocol
}

// Subscribe makes the outbox take the messages of a channel or pattern, and reports whether
// that is new. It is for the hub, which has to know of the subscription too.
func (o *Outbox) Subscribe(kind ChannelKind, name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	subs := o.mu.subs[kind]
	if _, has := subs[name]; has {
		return false
	}
	if subs == nil {
		subs = map[string]struct{}{}
		o.mu.subs[kind] = subs
	}
	subs[name] = struct{}{}
	return true
}

// Unsubscribe undoes Subscribe, and reports whether the client had the subscription.
func (o *Outbox) Unsubscribe(kind ChannelKind, name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, has := o.mu.subs[kind][name]
	delete(o.mu.subs[kind], name)
	return has
}

// Subscriptions returns the names of one kind, in no order.
func (o *Outbox) Subscriptions(kind ChannelKind) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.mu.subs[kind]))
}

// subscribed reports whether there is any subscription. The lock is held.
func (o *Outbox) subscribed() bool {
	return len(o.mu.subs[Channel])+len(o.mu.subs[Pattern])+len(o.mu.subs[ShardChannel]) > 0
}

// SubscriptionCounts returns how many subscriptions of each kind there are.
func (o *Outbox) SubscriptionCounts() (n [ChannelKinds]int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for kind, subs := range o.mu.subs {
		n[kind] = len(subs)
	}
	return n
}

// SetMonitor sets whether the outbox takes lines of MONITOR, and returns whether it did before.
func (o *Outbox) SetMonitor(on bool) (was bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	was, o.mu.monitor = o.mu.monitor, on
	return was
}

// Message is a push for one or more clients, who may speak different protocols. One goroutine uses
// it at a time.
type Message struct {
	parts [][]byte                // bulk strings
	made  [proto.RESP3 + 1][]byte // the encoded message, by protocol
}

// NewMessage returns a push of bulk strings. It is encoded once for each protocol that needs it.
func NewMessage(parts ...[]byte) *Message { return &Message{parts: parts} }

// EncodedMessage returns a push that is already encoded.
func EncodedMessage(resp2, resp3 []byte) *Message {
	return &Message{made: [...][]byte{proto.RESP2: resp2, proto.RESP3: resp3}}
}

// Bytes returns the push as encoded for a protocol. It encodes the push only once.
func (p *Message) Bytes(protocol int) []byte {
	if p.made[protocol] == nil {
		size := 16
		for _, part := range p.parts {
			size += len(part) + 16
		}
		buf := proto.AppendPush(make([]byte, 0, size), len(p.parts), protocol)
		for _, part := range p.parts {
			buf = proto.AppendBulk(buf, part)
		}
		p.made[protocol] = buf
	}
	return p.made[protocol]
}

// pushIf queues p if takes returns true. takes is called with the lock held.
func (o *Outbox) pushIf(p *Message, takes func() bool) {
	o.mu.Lock()
	over, limit := 0, ""
	if takes() {
		over, limit = o.push(p)
	}
	o.mu.Unlock()
	if over > 0 {
		o.evicted(over, limit)
	}
}

// Push queues a message that needs no subscription, if the client's protocol has pushes. With
// orSubscribed, a RESP2 client gets the message too while it has any subscription.
func (o *Outbox) Push(m *Message, orSubscribed bool) {
	o.pushIf(m, func() bool { return o.mu.protocol == proto.RESP3 || orSubscribed && o.subscribed() })
}
