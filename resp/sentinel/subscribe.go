package sentinel

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/proto"
)

// switchMaster is the channel of the only event. Its message is
// "name old-host old-port new-host new-port".
const switchMaster = "+switch-master"

var errSubscriptions = command.Fault(fmt.Sprintf("ERR a Sentinel takes at most %d subscriptions of %d bytes each", maxSubscriptions, maxChannel))

// subscriptionKind tells channels from patterns.
type subscriptionKind uint8

const (
	channel subscriptionKind = iota
	pattern
	subscriptionKinds
)

// prefix begins the names of the kind's commands and replies.
func (k subscriptionKind) prefix() string {
	if k == pattern {
		return "p"
	}
	return ""
}

func (k subscriptionKind) subscribe(c *conn, _ context.Context, args [][]byte) any {
	c.startEvents()
	var confirmations replies
	for _, arg := range args[1:] {
		if name := string(arg); !slices.Contains(c.mu.subscriptions[k], name) {
			if c.subscriptionCount() == maxSubscriptions || len(name) > maxChannel {
				return append(confirmations, errSubscriptions)
			}
			c.mu.subscriptions[k] = append(c.mu.subscriptions[k], name)
		}
		confirmations = append(confirmations, proto.Push{k.prefix() + "subscribe", arg, c.subscriptionCount()})
	}
	return confirmations
}

func (k subscriptionKind) unsubscribe(c *conn, _ context.Context, args [][]byte) any {
	var names []string
	for _, arg := range args[1:] {
		names = append(names, string(arg))
	}
	if names == nil {
		names = slices.Clone(c.mu.subscriptions[k])
	}
	if len(names) == 0 {
		return proto.Push{k.prefix() + "unsubscribe", nil, c.subscriptionCount()}
	}
	var confirmations replies
	for _, name := range names {
		c.mu.subscriptions[k] = slices.DeleteFunc(c.mu.subscriptions[k], func(s string) bool { return s == name })
		confirmations = append(confirmations, proto.Push{k.prefix() + "unsubscribe", name, c.subscriptionCount()})
	}
	return confirmations
}

// subscriptionCount counts channels and patterns. c.mu is held.
func (c *conn) subscriptionCount() int {
	return len(c.mu.subscriptions[channel]) + len(c.mu.subscriptions[pattern])
}

// onlyListens reports whether the client cannot tell replies from events. c.mu is held.
func (c *conn) onlyListens() bool { return c.mu.protocol == proto.RESP2 && c.subscriptionCount() > 0 }

// sendEvents follows the views from since on. It returns when ctx ends, or the connection has to.
//
// A node that becomes ready causes no event, because clients drop working connections on any. So
// the client may be using any node that was its master since it subscribed, and gets an event when
// one of those is no longer ready. If this Sentinel loses sight of all ready nodes, the connection
// ends: some libraries ask another Sentinel only then.
func (c *conn) sendEvents(ctx context.Context, since *snapshot) {
	var named []master
	for now := since; ; now = c.s.current.Load() {
		current, ok := now.masterFor(c.from)
		if !ok && len(named) > 0 {
			return
		}
		isGone := func(m master) bool { return !now.isReady(m.Node) }
		if i := slices.IndexFunc(named, isGone); i >= 0 && !c.sendSwitch(named[i], current) {
			return
		}
		if named = slices.DeleteFunc(named, isGone); ok && !slices.Contains(named, current) {
			named = append(named, current)
		}
		select {
		case <-now.replaced:
		case <-ctx.Done():
			return
		}
	}
}

// sendSwitch sends +switch-master under every name, and reports whether the client has taken it.
func (c *conn) sendSwitch(from, to master) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var events []any
	for _, name := range c.s.opts.Names {
		message := strings.Join([]string{name, from.host, from.port, to.host, to.port}, " ")
		if slices.Contains(c.mu.subscriptions[channel], switchMaster) {
			events = append(events, proto.Push{"message", switchMaster, message})
		}
		for _, p := range c.mu.subscriptions[pattern] {
			if command.Glob([]byte(p), []byte(switchMaster)) {
				events = append(events, proto.Push{"pmessage", p, switchMaster, message})
			}
		}
	}
	return c.send(events...)
}
