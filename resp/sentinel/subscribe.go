package sentinel

import (
	"context"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
)

var errSubscriptions = command.Fault(fmt.Sprintf("ERR a Sentinel takes at most %d subscriptions of %d bytes in all", maxSubscriptions, maxSubscribedBytes))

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
			if c.subscriptionCount() == maxSubscriptions || c.subscribedBytes()+len(name) > maxSubscribedBytes {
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

// subscribedBytes adds up the lengths of channels and patterns. c.mu is held.
func (c *conn) subscribedBytes() (n int) {
	for _, names := range c.mu.subscriptions {
		for _, name := range names {
			n += len(name)
		}
	}
	return n
}

// onlyListens reports whether the client cannot tell replies from events. c.mu is held.
func (c *conn) onlyListens() bool { return c.mu.protocol == proto.RESP2 && c.subscriptionCount() > 0 }
