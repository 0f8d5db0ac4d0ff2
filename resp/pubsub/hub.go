package pubsub

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// Hub knows which clients of this node have subscribed to which channels. A message is
// delivered after the lock is released, so a subscriber may have unsubscribed meanwhile: its
// outbox then ignores the message.
type Hub struct {
	peers        broadcast.Peers
	directory    directory
	advertiser   advertiser
	listingBytes atomic.Int64 // what the subscriptions take in a directory

	mu     sync.RWMutex
	by     [output.ChannelKinds]map[string]audience
	events map[topic]bool // those that may match keyspace notifications
}

// audience is the subscribers of a channel or pattern.
type audience struct {
	subscribers []Subscriber // replaced, never changed
	since       time.Time    // it has had some
}

// Subscriber is a client of this node.
type Subscriber struct {
	Out  *output.Outbox
	View topology.View
	Port topology.Port // of the cluster view
}

// NewHub returns a hub without subscribers.
func NewHub(peers broadcast.Peers) *Hub {
	return &Hub{
		peers: peers, events: map[topic]bool{}, advertiser: advertiser{streams: map[string]*stream{}},
		directory: directory{peers: peers, start: time.Now(), members: map[string]*recipient{}},
	}
}

// Subscribe subscribes a client to a channel or pattern, and reports whether the subscription is new.
// [Hub.Advertise] has to follow.
func (h *Hub) Subscribe(s Subscriber, kind output.ChannelKind, name string) bool {
	isNew := s.Out.Subscribe(kind, name)
	if isNew {
		h.add(kind, name, s)
	}
	return isNew
}

// Unsubscribe ends a subscription, if the client has it. [Hub.Advertise] has to follow.
func (h *Hub) Unsubscribe(s Subscriber, kind output.ChannelKind, name string) {
	if s.Out.Unsubscribe(kind, name) {
		h.remove(kind, name, s)
	}
}

// UnsubscribeAll ends all subscriptions of a client, and advertises that without waiting.
func (h *Hub) UnsubscribeAll(s Subscriber) {
	for kind := range output.ChannelKinds {
		var names [][]byte
		for _, name := range s.Out.Subscriptions(kind) {
			h.Unsubscribe(s, kind, name)
			names = append(names, []byte(name))
		}
		h.Advertise(kind, names)
	}
}

func (h *Hub) add(kind output.ChannelKind, name string, o Subscriber) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.by[kind] == nil {
		h.by[kind] = map[string]audience{}
	}
	a, exists := h.by[kind][name]
	if !exists {
		a.since = time.Now()
		h.listingBytes.Add(int64(entryBytes + len(name)))
	}
	h.by[kind][name] = audience{append(slices.Clip(a.subscribers), o), a.since}
	if MatchesEvents(kind, name) {
		h.events[topic{kind, name}] = true
	}
}

func (h *Hub) remove(kind output.ChannelKind, name string, o Subscriber) {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := h.by[kind][name]
	switch at := slices.Index(a.subscribers, o); {
	case at < 0:
	case len(a.subscribers) == 1:
		delete(h.by[kind], name)
		delete(h.events, topic{kind, name})
		h.listingBytes.Add(-int64(entryBytes + len(name)))
	default:
		h.by[kind][name] = audience{slices.Concat(a.subscribers[:at], a.subscribers[at+1:]), a.since}
	}
}

// Sizes returns how many names of each kind have subscribers.
func (h *Hub) Sizes() (n [output.ChannelKinds]int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for kind := range n {
		n[kind] = len(h.by[kind])
	}
	return n
}

// match is the subscribers of one channel or pattern.
type match struct {
	kind output.ChannelKind
	name string
	audience
}

func (f match) deliver(s Subscriber, m *output.Message) bool { return s.Out.Deliver(m, f.kind, f.name) }

// find returns the subscribers of a channel: first those that named it, then those of
// patterns that match it.
func (h *Hub) find(kind output.ChannelKind, channel []byte) (all []match) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if out, ok := h.by[kind][string(channel)]; ok {
		all = append(all, match{kind, string(channel), out})
	}
	if kind == output.ShardChannel {
		return all
	}
	for pattern, out := range h.by[output.Pattern] {
		if command.Glob([]byte(pattern), channel) {
			all = append(all, match{output.Pattern, pattern, out})
		}
	}
	return all
}

// receivers returns how many subscriptions of this node match a channel.
func (h *Hub) receivers(kind output.ChannelKind, channel []byte) (n int64) {
	for _, found := range h.find(kind, channel) {
		n += int64(len(found.subscribers))
	}
	return n
}

// publishLocally delivers a message to this node's subscribers, and returns how many
// subscriptions got it. It never waits for a subscriber.
func (h *Hub) publishLocally(kind output.ChannelKind, channel, message []byte) (n int64) {
	return h.publishTo(func(s Subscriber, m *output.Message, f match) bool { return f.deliver(s, m) }, kind, channel, message)
}

// publishTo is publishLocally with a function that delivers to one subscription, and reports whether it has.
func (h *Hub) publishTo(deliver func(Subscriber, *output.Message, match) bool, kind output.ChannelKind, channel, message []byte) (n int64) {
	for _, f := range h.find(kind, channel) {
		var p *output.Message
		switch f.kind {
		case output.Channel:
			p = output.NewMessage([]byte("message"), channel, message)
		case output.ShardChannel:
			p = output.NewMessage([]byte("smessage"), channel, message)
		default:
			p = output.NewMessage([]byte("pmessage"), []byte(f.name), channel, message)
		}
		for _, o := range f.subscribers {
			if deliver(o, p, f) {
				n++
			}
		}
	}
	return n
}

// names returns the channels or patterns that have subscribers, in no order.
func (h *Hub) names(kind output.ChannelKind) []string {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.Collect(maps.Keys(h.by[kind]))
}

// count returns how many clients subscribed to a channel by its name.
func (h *Hub) count(kind output.ChannelKind, name []byte) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.by[kind][string(name)].subscribers)
}
