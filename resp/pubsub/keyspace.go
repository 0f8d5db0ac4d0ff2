package pubsub

import (
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// Keyspace notifications. Each node publishes events to its own subscribers, as its
// notify-keyspace-events says. The node that has run a command sends its events through the
// change feed (package changefeed) to the nodes that have such subscribers, and to no others.

// MatchesEvents reports whether a channel or pattern may get keyspace notifications.
func MatchesEvents(kind output.ChannelKind, name string) bool {
	const common = "__key"
	prefix := topic{kind, name}.prefix()
	return kind != output.ShardChannel && (strings.HasPrefix(prefix, common) || prefix != name && strings.HasPrefix(common, prefix))
}

// prefix returns what all channels that match the topic begin with.
func (t topic) prefix() string {
	if at := strings.IndexAny(t.name, `*?[\`); at >= 0 && t.kind == output.Pattern {
		return t.name[:at]
	}
	return t.name
}

// WantedEvents returns the classes of events that this node's subscribers get, and their channels. classes
// is the setting notify-keyspace-events.
func (h *Hub) WantedEvents(classes wire.Events) (_ wire.Events, channels wire.Prefixes) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if len(h.events) == 0 || classes&(command.EventKeyspace|command.EventKeyevent) == 0 {
		return 0, nil
	}
	for t := range h.events {
		if channels = channels.With(t.prefix()); channels.Cover("") {
			break
		}
	}
	return classes &^ (command.EventKeyspace | command.EventKeyevent), channels
}

// PublishEvent delivers an event to this node's subscribers, if classes, the setting
// notify-keyspace-events, includes it. Subscribers on the cluster view get it only if the key
// is in their port's shard, as in a Redis Cluster, where each node publishes the events of its own
// keys.
func (h *Hub) PublishEvent(e *wire.Event, classes wire.Events, slots func() *topology.SlotTable) {
	if classes&e.Class == 0 {
		return
	}
	t := slots()
	to := func(s Subscriber, m *output.Message, f match) bool {
		return (s.View == topology.PlainView || t == nil || t.InShard(s.Port, e.Key.Slot)) && f.deliver(s, m)
	}
	if classes&command.EventKeyspace != 0 {
		h.publishTo(to, output.Channel, e.KeyspaceChannel(), []byte(e.Name))
	}
	if classes&command.EventKeyevent != 0 {
		h.publishTo(to, output.Channel, e.KeyeventChannel(), e.Key.Key)
	}
}
