package handlers

import (
	"maps"
	"slices"

	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/pubsub"
	"github.com/dynaring/dynaring/resp/topology"
)

// publish returns the command that publishes on channels of a kind. It answers how many
// subscriptions get the message. It waits for the other nodes even if theirs do not count: that is the
// backpressure which keeps a client from publishing faster than the nodes deliver.
func publish(kind output.ChannelKind) func(*dispatch.Caller, [][]byte) func() any {
	return func(c *dispatch.Caller, args [][]byte) func() any {
		local, own, remote := c.Server.Hub.Publish(c.Session.Out, kind, args[1], args[2])
		c.OwnMessages = append(c.OwnMessages, own...)
		return func() any {
			if n := remote(); pubsub.CountsAllNodes(kind, c.Session.View) {
				return local + n
			}
			return local
		}
	}
}

// pubsubChannels returns the command that lists the channels of a kind which have subscribers.
func pubsubChannels(op byte) dispatch.Handler {
	return func(c *dispatch.Caller, args [][]byte) any {
		if len(args) > 3 {
			return dispatch.ErrSubcommand(args)
		}
		return subscribedNames(c, op, args[2:])
	}
}

// askSubscriptions asks the nodes that the client sees. Cluster clients add up the answers of all
// addresses, so only its master port answers for a node.
func askSubscriptions(c *dispatch.Caller, question []byte, each func(parts [][]byte)) {
	if c.Session.ReplicaPort == topology.MasterPort {
		c.AskNodes(c.Server.Hub, question, each)
	}
}

// subscribedNames asks the nodes for names of channels or patterns, and returns them sorted and
// without duplicates.
func subscribedNames(c *dispatch.Caller, op byte, parts [][]byte) []string {
	seen := map[string]struct{}{}
	askSubscriptions(c, broadcast.Message(op, parts...), func(names [][]byte) {
		for _, name := range names {
			seen[string(name)] = struct{}{}
		}
	})
	return slices.Sorted(maps.Keys(seen))
}

// pubsubNumSub returns the command that counts the subscribers of channels of a kind.
func pubsubNumSub(op byte) dispatch.Handler {
	return func(c *dispatch.Caller, args [][]byte) any {
		channels := args[2:]
		reply := make([]any, 2*len(channels))
		sums := make([]int64, len(channels))
		if len(channels) > 0 {
			askSubscriptions(c, broadcast.Message(op, channels...), func(counts [][]byte) {
				for i := range min(len(counts), len(sums)) {
					sums[i] += broadcast.Number(counts[i])
				}
			})
		}
		for i, c := range channels {
			reply[2*i], reply[2*i+1] = c, sums[i]
		}
		return reply
	}
}

func pubsubNumPat(c *dispatch.Caller, _ [][]byte) any {
	return len(subscribedNames(c, broadcast.Patterns, nil))
}
