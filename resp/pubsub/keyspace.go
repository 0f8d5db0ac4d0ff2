package pubsub

import (
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// This file publishes events of keys to this node's subscribers, as its parameter notify-keyspace-events says. The node that has
// carried a command out tells all nodes with such subscribers (package changefeed), so nothing is told where nobody listens.

const (
	keyspaceChannel = "__keyspace@"
	keyeventChannel = "__keyevent@"
)

// hearsEvents reports whether a channel, or a channel that matches a pattern, may be one of events.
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

// wantedEvents returns the classes of events that this node's subscribers get.
func (h *Hub) WantedEvents(classes wire.Events) wire.Events {
	if h.events.Load() == 0 || classes&(command.EventKeyspace|command.EventKeyevent) == 0 {
		return 0
	}
	return classes &^ (command.EventKeyspace | command.EventKeyevent)
}

// publishEvent delivers an event to this node's subscribers. Those of the cluster view get it only if this node leads the key, as in a
// Redis Cluster, where each node publishes the events of its own keys.
func (h *Hub) PublishEvent(e *wire.Event, classes wire.Events, leadsSlot func(uint16) bool) {
	if classes&e.Class == 0 {
		return
	}
	leads := leadsSlot(e.Key.Slot)
	to := func(s Subscriber) bool { return leads || s.View == topology.PlainView }
	db := strconv.Itoa(int(e.Key.DB)) + "__:"
	if classes&command.EventKeyspace != 0 {
		h.publishTo(to, output.Channel, append([]byte(keyspaceChannel+db), e.Key.Key...), []byte(e.Name))
	}
	if classes&command.EventKeyevent != 0 {
		h.publishTo(to, output.Channel, []byte(keyeventChannel+db+e.Name), e.Key.Key)
	}
}
