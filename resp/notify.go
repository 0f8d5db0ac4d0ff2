package resp

import (
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file publishes events of keys to this node's subscribers, as its parameter notify-keyspace-events says. The node that has
// carried a command out tells all nodes with such subscribers (package changefeed), so nothing is told where nobody listens.

const (
	keyspaceChannel = "__keyspace@"
	keyeventChannel = "__keyevent@"
)

// hearsEvents reports whether a channel, or a channel that matches a pattern, may be one of events.
func hearsEvents(kind channelKind, name string) bool {
	const common = "__key"
	if kind == shardChannel {
		return false
	}
	if kind == channelPattern {
		if at := strings.IndexAny(name, `*?[\`); at >= 0 {
			name = name[:min(at, len(common))]
			return strings.HasPrefix(common, name)
		}
	}
	return strings.HasPrefix(name, common)
}

// wantedEvents returns the classes of events that this node's subscribers get.
func (s *Server) wantedEvents() wire.Events {
	classes := s.Settings().Events
	if s.Hub.events.Load() == 0 || classes&(command.EventKeyspace|command.EventKeyevent) == 0 {
		return 0
	}
	return classes &^ (command.EventKeyspace | command.EventKeyevent)
}

// publishEvent delivers an event to this node's subscribers. Those of the cluster view get it only if this node leads the key, as in a
// Redis Cluster, where each node publishes the events of its own keys.
func (s *Server) publishEvent(e *wire.Event) {
	classes := s.Settings().Events
	if classes&e.Class == 0 {
		return
	}
	leads := s.leads(e.Key.Slot)
	to := func(o *outbox) bool { return leads || o.client.View == PlainView }
	db := strconv.Itoa(int(e.Key.DB)) + "__:"
	if classes&command.EventKeyspace != 0 {
		s.Hub.publishTo(to, plainChannel, append([]byte(keyspaceChannel+db), e.Key.Key...), []byte(e.Name))
	}
	if classes&command.EventKeyevent != 0 {
		s.Hub.publishTo(to, plainChannel, []byte(keyeventChannel+db+e.Name), e.Key.Key)
	}
}

// keyMissed tells that a read has found no key.
func (s *Server) keyMissed(k wire.Key) {
	if s.opts.News.Events()&command.EventMissed != 0 {
		s.opts.News.Report(&wire.ChangeBatch{Events: []wire.Event{{Class: command.EventMissed, Name: "keymiss", Key: k}}})
	}
}

// leads reports whether this node leads a slot.
func (s *Server) leads(slot uint16) bool {
	t := s.opts.Cluster.Slots()
	return t == nil || t.Leader(slot) == &t.Nodes[t.Self]
}

// SettingsChanged is called when an administrator has changed the settings.
func (s *Server) SettingsChanged() {
	s.evicted(s.tracked.Trim(int(s.Settings().TrackedKeys)))
	s.opts.News.Begin(s.Wants())
}
