package pubsub

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// Publish delivers a message to the subscribers on all nodes, and returns how many subscriptions of
// this node got it. It sends to the other nodes first, so that they deliver while this node does.
// remote waits for their answers, and returns the sum of those that come in time. The messages for
// the publisher's own subscriptions are not delivered but returned, as they have to follow its reply.
func (h *Hub) Publish(from *output.Outbox, kind output.ChannelKind, channel, message []byte) (local int64, own []*output.Message, remote func() int64) {
	op := broadcast.Publish
	if kind == output.ShardChannel {
		op = broadcast.ShardPublish
	}
	published := broadcast.Message(op, channel, message)
	answers := h.peers.Broadcast(published)
	h.peers.TellOtherSites(published)
	local = h.publishTo(func(s Subscriber, m *output.Message, f match) bool {
		if s.Out != from {
			return f.deliver(s, m)
		}
		own = append(own, m)
		return true
	}, kind, channel, message)
	return local, own, func() int64 { return broadcast.Sum(answers()) }
}

// EstimateSubscribers returns how many clients have subscribed to a channel by its name: on the
// cluster view those of this node, on the plain view also those of the other nodes. The count of the
// other nodes may be up to countLifetime old.
func (h *Hub) EstimateSubscribers(kind output.ChannelKind, channel []byte, view topology.View) int64 {
	local := int64(h.count(kind, channel))
	if view == topology.ClusterView {
		return local
	}
	op := broadcast.Subscribers
	if kind == output.ShardChannel {
		op = broadcast.ShardSubscribers
	}
	question := broadcast.Message(op, channel)
	remote, ok := h.counts.get(string(question))
	if !ok {
		remote = broadcast.Sum(h.peers.Broadcast(question)())
		h.counts.put(string(question), remote)
	}
	return local + remote
}

// Respond implements [broadcast.Responder]: it delivers a message that was published on another
// node, or answers a question about this node's subscriptions.
func (h *Hub) Respond(op broadcast.Op, parts [][]byte) (answer []byte) {
	switch op {
	case broadcast.Publish, broadcast.ShardPublish:
		if len(parts) == 2 {
			answer = broadcast.AppendNumber(nil, h.publishLocally(kindOf(op), parts[0], parts[1]))
		}
	case broadcast.Channels, broadcast.ShardChannels, broadcast.Patterns:
		for _, name := range h.names(kindOf(op)) {
			if len(parts) == 0 || command.Glob(parts[0], []byte(name)) {
				answer = broadcast.AppendParts(answer, []byte(name))
			}
		}
	case broadcast.Subscribers, broadcast.ShardSubscribers:
		for _, channel := range parts {
			answer = broadcast.AppendNumber(answer, int64(h.count(kindOf(op), channel)))
		}
	}
	return answer
}

// kindOf returns the kind of channels that a message is about.
func kindOf(op byte) output.ChannelKind {
	switch op {
	case broadcast.ShardPublish, broadcast.ShardChannels, broadcast.ShardSubscribers:
		return output.ShardChannel
	case broadcast.Patterns:
		return output.Pattern
	}
	return output.Channel
}
