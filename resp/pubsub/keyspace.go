package pubsub

import (
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// Keyspace notifications. Each node publishes events to its own subscribers, as its
// notify-keyspace-events says. The node that has run a command sends its events through the
// change feed (package changefeed) to the nodes that have such subscribers, and to no others.

const (
	keyspaceChannel = "__keyspace@"
	keyeventChannel = "__keyevent@"
)

// MatchesEvents reports whether a channel or pattern may get keyspace notifications.
func MatchesEvents(kind output.ChannelKind, name string) bool {
	const common = "__key"
	if kind == output.ShardChannel {
		return false
	}
	if kind == output.Pattern {
		if at := strings.IndexAny(name, `*?[\`); at >= 0 {
			name = name[:min(at, len(common))]
			return strings.HasPrefix(common, name)
		}
	}
	return strings.HasPrefix(name, common)
}

// WantedEvents returns the classes of events that this node's subscribers get. classes is the
// setting notify-keyspace-events.
func (h *Hub) WantedEvents(classes wire.Events) wire.Events {
	if h.events.Load() == 0 || classes&(command.EventKeyspace|command.EventKeyevent) == 0 {
		return 0
	}
	return classes &^ (command.EventKeyspace | command.EventKeyevent)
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
	db := strconv.Itoa(int(e.Key.DB)) + "__:"
	if classes&command.EventKeyspace != 0 {
		h.publishTo(to, output.Channel, append([]byte(keyspaceChannel+db), e.Key.Key...), []byte(e.Name))
	}
	if classes&command.EventKeyevent != 0 {
		h.publishTo(to, output.Channel, []byte(keyeventChannel+db+e.Name), e.Key.Key)
	}
}
