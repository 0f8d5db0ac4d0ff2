package resp

import (
	"maps"
	"slices"

	"github.com/dynaring/dynaring/resp/proto"
)

// This file is what others send to a client: messages of its subscriptions, and lines of MONITOR.

// channelKind tells the three namespaces of subscriptions.
type channelKind uint8

const (
	plainChannel channelKind = iota
	channelPattern
	shardChannel
	channelKinds
)

// Deliver queues a message for a subscription, and reports whether the client has
// that subscription. As in Redis, the result is true even if this message passes the
// limit, so that the client is cut off.
func (o *outbox) Deliver(p *push, kind channelKind, name string) bool {
	o.mu.Lock()
	_, has := o.mu.subs[kind][name]
	has = has && !o.mu.broken && !o.mu.ending
	over, limit := 0, ""
	if has {
		over, limit = o.push(p)
	}
	o.mu.Unlock()
	if over > 0 {
		o.evict(over, limit)
	}
	return has
}

// DeliverToMonitor queues a line of MONITOR, if the client is still a monitor.
func (o *outbox) DeliverToMonitor(p *push) {
	o.mu.Lock()
	over, limit := 0, ""
	if o.mu.monitor {
		over, limit = o.push(p)
	}
	o.mu.Unlock()
	if over > 0 {
		o.evict(over, limit)
	}
}

// push queues a message or a line of MONITOR, and returns what check does. The lock is held.
func (o *outbox) push(p *push) (over int, limit string) {
	if o.mu.broken || o.mu.ending {
		return 0, ""
	}
	piece := p.bytes(o.mu.proto)
	if o.mu.held {
		o.mu.behind = append(o.mu.behind, piece)
		o.addWaiting(len(piece))
	} else {
		o.enqueue(piece)
	}
	return o.enforceLimits(true)
}

// HoldPushes keeps pushes back until release, so that the replies of the meantime are sent
// before them.
func (o *outbox) HoldPushes() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.held = true
}

func (o *outbox) ReleasePushes() {
	o.mu.Lock()
	defer o.mu.Unlock()
	behind := o.mu.behind
	o.mu.held, o.mu.behind = false, nil
	for _, piece := range behind {
		o.addWaiting(-len(piece))
		o.enqueue(piece)
	}
}

// SetProtocol sets the protocol of later pushes.
func (o *outbox) SetProtocol(protocol int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.proto = protocol
}

// Subscribe and unsubscribe return whether they changed anything. They only decide which
// messages this outbox takes; the hub has to know of the subscription too.
func (o *outbox) Subscribe(kind channelKind, name string) bool {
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

func (o *outbox) Unsubscribe(kind channelKind, name string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, has := o.mu.subs[kind][name]
	delete(o.mu.subs[kind], name)
	return has
}

// Subscriptions returns the names of one kind, in no order.
func (o *outbox) Subscriptions(kind channelKind) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Collect(maps.Keys(o.mu.subs[kind]))
}

// subscribed reports whether there is any subscription. The lock is held.
func (o *outbox) subscribed() bool {
	return len(o.mu.subs[plainChannel])+len(o.mu.subs[channelPattern])+len(o.mu.subs[shardChannel]) > 0
}

// SubscriptionCounts returns how many subscriptions of each kind there are.
func (o *outbox) SubscriptionCounts() (n [channelKinds]int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for kind, subs := range o.mu.subs {
		n[kind] = len(subs)
	}
	return n
}

// SetMonitor sets whether the outbox takes lines of MONITOR, and returns whether it did before.
func (o *outbox) SetMonitor(on bool) (was bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	was, o.mu.monitor = o.mu.monitor, on
	return was
}

// push is a message for several clients, who may speak different protocols. It has
// either parts or a line.
type push struct {
	parts [][]byte                // bulk strings of one push
	made  [proto.RESP3 + 1][]byte // the encoded parts, by protocol
	line  []byte                  // a line of MONITOR, the same in both protocols
}

// bytes returns the push as encoded for a protocol. It encodes the push only once.
func (p *push) bytes(protocol int) []byte {
	if p.line != nil {
		return p.line
	}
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

// sayForget queues the message that the client has to forget keys; nil: all. In RESP2 that is a message of a channel, for a client that
// gets those of another one, and has subscribed to anything.
func (o *outbox) sayForget(keys []string, ofOther bool) {
	var p push
	var which any
	if keys != nil {
		which = keys
	}
	p.made[proto.RESP2] = proto.AppendValue(nil, proto.Push{"message", "__redis__:invalidate", which}, proto.RESP2)
	p.made[proto.RESP3] = proto.AppendValue(nil, proto.Push{"invalidate", which}, proto.RESP3)
	o.pushIf(&p, func() bool { return o.mu.proto == proto.RESP3 || ofOther && o.subscribed() })
}

// sayBroken queues the message that the client which was to get this one's messages has gone.
func (o *outbox) sayBroken(redirect int64) {
	line := proto.AppendValue(nil, proto.Push{"tracking-redir-broken", redirect}, proto.RESP3)
	o.pushIf(&push{line: line}, func() bool { return o.mu.proto == proto.RESP3 })
}

// pushIf queues p if the client takes it, which takes is asked while the lock is held.
func (o *outbox) pushIf(p *push, takes func() bool) {
	o.mu.Lock()
	over, limit := 0, ""
	if takes() {
		over, limit = o.push(p)
	}
	o.mu.Unlock()
	if over > 0 {
		o.evict(over, limit)
	}
}
