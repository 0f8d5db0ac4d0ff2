package sentinel

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// event is a message of a Redis Sentinel.
type event struct{ channel, message string }

// eventsBetween returns what a client is told of a change of the view, under one name.
//
// Each node that drops out is announced as a master that has failed over to the client's present
// one: the client may be using any node, as its master of long ago or as a replica. A node that
// becomes ready causes no event, because some clients drop working connections on any, unless it is
// the first replica.
func eventsBetween(before, after *View, from origin, name string) (events []event) {
	now, ok := after.masterFor(from)
	if !ok {
		return nil
	}
	replica := func(channel string, r instance) event {
		return event{channel, fmt.Sprintf("slave %s %s %s @ %s %s %s", net.JoinHostPort(r.host, r.port), r.host, r.port, name, now.host, now.port)}
	}
	gone := slices.DeleteFunc(before.readyFor(from), func(m instance) bool { return after.isReady(m.Node) })
	for _, m := range gone {
		down := fmt.Sprintf("master %s %s %s", name, m.host, m.port)
		events = append(events, event{"+sdown", down}, event{"+odown", down + " #quorum 1/1"},
			event{"+switch-master", fmt.Sprintf("%s %s %s %s %s", name, m.host, m.port, now.host, now.port)})
	}
	if len(gone) > 0 || len(before.replicasFor(from)) == 0 {
		for _, r := range after.replicasFor(from) {
			events = append(events, replica("+slave", r))
		}
	}
	for _, m := range gone {
		if r, ok := m.asReplica(); ok {
			m = r
		}
		events = append(events, replica("+slave", m), replica("+sdown", m))
	}
	return events
}

// sendEvents follows every view from since on. It returns when ctx ends, or the connection has to.
// That includes this Sentinel losing sight of all ready nodes: some libraries ask another only then.
func (c *conn) sendEvents(ctx context.Context, since *snapshot) {
	for before := since; ; before = before.next {
		select {
		case <-before.replaced:
		case <-ctx.Done():
			return
		}
		after := before.next
		if len(after.readyFor(c.from)) == 0 && len(before.readyFor(c.from)) > 0 {
			return
		}
		for _, name := range c.s.eventNames() {
			if events := eventsBetween(&before.View, &after.View, c.from, name); len(events) > 0 && !c.publish(events) {
				return
			}
		}
	}
}

// publish sends the events that the client has subscribed to, and reports whether it has taken them.
func (c *conn) publish(events []event) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var pushes []any
	for _, e := range events {
		if slices.Contains(c.mu.subscriptions[channel], e.channel) {
			pushes = append(pushes, proto.Push{"message", e.channel, e.message})
		}
		for _, p := range c.mu.subscriptions[pattern] {
			if command.Glob([]byte(p), []byte(e.channel)) {
				pushes = append(pushes, proto.Push{"pmessage", p, e.channel, e.message})
			}
		}
	}
	return len(pushes) == 0 || c.send(pushes...)
}
