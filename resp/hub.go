package resp

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/command"
)

// hub knows which clients of this node subscribed to which channels. A message is delivered
// after the lock is released, so a subscriber that was found may have left meanwhile: its
// outbox then ignores the message.
type hub struct {
	events atomic.Int32 // subscriptions that may be to events of keys

	mu sync.RWMutex
	by [channelKinds]map[string][]*outbox // the slices are replaced, never changed
}

func (h *hub) add(kind channelKind, name string, o *outbox) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.by[kind] == nil {
		h.by[kind] = map[string][]*outbox{}
	}
	old := h.by[kind][name]
	h.by[kind][name] = append(old[:len(old):len(old)], o)
	if hearsEvents(kind, name) {
		h.events.Add(1)
	}
}

func (h *hub) remove(kind channelKind, name string, o *outbox) {
	h.mu.Lock()
	defer h.mu.Unlock()
	old := h.by[kind][name]
	at := slices.Index(old, o)
	if at >= 0 && hearsEvents(kind, name) {
		h.events.Add(-1)
	}
	switch {
	case at < 0:
	case len(old) == 1:
		delete(h.by[kind], name)
	default:
		h.by[kind][name] = slices.Concat(old[:at], old[at+1:])
	}
}

// Sizes returns how many names of each kind have subscribers.
func (h *hub) Sizes() (n [channelKinds]int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for kind := range n {
		n[kind] = len(h.by[kind])
	}
	return n
}

// found is the subscribers of one channel or pattern.
type found struct {
	kind channelKind
	name string
	out  []*outbox
}

// find returns the subscribers of a channel: first those that named it, then those of
// patterns that match it.
func (h *hub) find(kind channelKind, channel []byte) (all []found) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if out := h.by[kind][string(channel)]; out != nil {
		all = append(all, found{kind, string(channel), out})
	}
	if kind == shardChannel {
		return all
	}
	for pattern, out := range h.by[channelPattern] {
		if command.Glob([]byte(pattern), channel) {
			all = append(all, found{channelPattern, pattern, out})
		}
	}
	return all
}

// publishLocally delivers a message to this node's subscribers, and returns for how many
// subscriptions. It never waits for a subscriber.
func (h *hub) publishLocally(kind channelKind, channel, message []byte) (n int64) {
	return h.publishTo(func(*outbox) bool { return true }, kind, channel, message)
}

// publishTo is publish for some of the subscribers.
func (h *hub) publishTo(to func(*outbox) bool, kind channelKind, channel, message []byte) (n int64) {
	for _, f := range h.find(kind, channel) {
		var p push
		switch f.kind {
		case plainChannel:
			p.parts = [][]byte{[]byte("message"), channel, message}
		case shardChannel:
			p.parts = [][]byte{[]byte("smessage"), channel, message}
		default:
			p.parts = [][]byte{[]byte("pmessage"), []byte(f.name), channel, message}
		}
		for _, o := range f.out {
			if to(o) && o.Deliver(&p, f.kind, f.name) {
				n++
			}
		}
	}
	return n
}

// names returns the channels or patterns that have subscribers, in no order.
func (h *hub) names(kind channelKind) []string {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.Collect(maps.Keys(h.by[kind]))
}

// count returns how many clients subscribed to a channel by its name.
func (h *hub) count(kind channelKind, name []byte) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.by[kind][string(name)])
}
