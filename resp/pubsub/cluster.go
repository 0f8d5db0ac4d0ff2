package pubsub

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// Publish delivers a message to the subscribers on all nodes, and returns how many subscriptions of
// this node got it. It sends to the other nodes first, so that they deliver while this node does.
// remote waits a short time for their answers, and returns their subscriptions. The messages for
// the publisher's own subscriptions are not delivered but returned, as they have to follow its reply.
func (h *Hub) Publish(from *output.Outbox, kind output.ChannelKind, channel, message []byte) (local int64, own []*output.Message, remote func() int64) {
	remote = h.publishRemotely(kind, channel, message)
	local = h.publishTo(func(s Subscriber, m *output.Message, f match) bool {
		if s.Out != from {
			return f.deliver(s, m)
		}
		own = append(own, m)
		return true
	}, kind, channel, message)
	return local, own, remote
}

// publishRemotely sends a message to the members that have subscribers. The result counts those of this site.
func (h *Hub) publishRemotely(kind output.ChannelKind, channel, message []byte) (count func() int64) {
	op, _ := opsOf(kind)
	published, question := broadcast.Message(op, channel, message), broadcast.Message(op, channel)
	members, inSite := h.members()
	to := h.directory.route(members, kind, channel, published)
	for len(to) > 0 && slices.Contains(members[inSite:], to[len(to)-1]) {
		h.peers.Send(to[len(to)-1], published)
		to = to[:len(to)-1]
	}
	var doubtful []string // they may have subscribers that will get the message from the backlog
	if h.peers.MayBeBypassed() {
		doubtful = slices.DeleteFunc(members[:inSite], func(member string) bool { return slices.Contains(to, member) })
	}
	now, later := h.multicast(to, published, question), h.multicast(doubtful, question, question)
	return func() int64 { return broadcast.Sum(now()) + broadcast.Sum(later()) }
}

// AskOthers returns the other members' answers to a question. If it is about subscriptions, the directory
// answers for those that are late.
func (h *Hub) AskOthers(question []byte) [][]byte {
	return h.multicast(h.peers.Others(), question, question)()
}

// multicast sends a message to some other members. For each that is late, the directory gets the question.
func (h *Hub) multicast(others []string, message, question []byte) (answers func() [][]byte) {
	pending := make([]broadcast.Answer, len(others))
	for i, member := range others {
		pending[i] = h.peers.Send(member, message)
	}
	return func() (all [][]byte) {
		for i, member := range others {
			answer, isLate := pending[i]()
			if isLate {
				answer, _ = h.directory.answerFor(member, question)
			}
			if len(answer) > 0 {
				all = append(all, answer)
			}
		}
		return all
	}
}

// CountsAllNodes reports whether a publisher's reply includes the subscriptions of other nodes. In Redis
// Cluster it does not, but there the subscribers of a shard channel move with its slot, and here they stay.
func CountsAllNodes(kind output.ChannelKind, view topology.View) bool {
	return view == topology.PlainView || kind == output.ShardChannel
}

// CountReceivers returns what a publisher on a channel would be answered now. It asks only the members
// that the directory lacks, whose patterns then do not count.
func (h *Hub) CountReceivers(kind output.ChannelKind, channel []byte, view topology.View) int64 {
	n := h.receivers(kind, channel)
	if !CountsAllNodes(kind, view) {
		return n
	}
	publish, count := opsOf(kind)
	question := broadcast.Message(publish, channel)
	var answers [][]byte
	var pending []broadcast.Answer
	for _, member := range h.peers.Others() {
		if !h.peers.Reaches(member) {
			continue
		}
		if answer, ok := h.directory.answerFor(member, question); ok {
			answers = append(answers, answer)
		} else {
			pending = append(pending, h.peers.Send(member, broadcast.Message(count, channel)))
		}
	}
	for _, await := range pending {
		answer, _ := await()
		answers = append(answers, answer)
	}
	return n + broadcast.Sum(answers)
}

// Respond implements [broadcast.Responder]: it delivers a message that was published on another
// node, or answers a question about this node's subscriptions.
func (h *Hub) Respond(op broadcast.Op, parts [][]byte) []byte {
	if (op == broadcast.Publish || op == broadcast.ShardPublish) && len(parts) == 2 {
		return broadcast.AppendNumber(nil, h.publishLocally(kindOf(op), parts[0], parts[1]))
	}
	return respond(h, op, parts)
}

// subscriptions are those of one node: its hub, or its listing in the directory.
type subscriptions interface {
	receivers(kind output.ChannelKind, channel []byte) int64
	names(kind output.ChannelKind) []string
	count(kind output.ChannelKind, name []byte) int
}

func respond(s subscriptions, op broadcast.Op, parts [][]byte) (answer []byte) {
	switch op {
	case broadcast.Publish, broadcast.ShardPublish:
		if len(parts) == 1 {
			answer = broadcast.AppendNumber(nil, s.receivers(kindOf(op), parts[0]))
		}
	case broadcast.Channels, broadcast.ShardChannels, broadcast.Patterns:
		for _, name := range s.names(kindOf(op)) {
			if len(parts) == 0 || command.Glob(parts[0], []byte(name)) {
				answer = broadcast.AppendParts(answer, []byte(name))
			}
		}
	case broadcast.Subscribers, broadcast.ShardSubscribers:
		for _, channel := range parts {
			answer = broadcast.AppendNumber(answer, int64(s.count(kindOf(op), channel)))
		}
	}
	return answer
}

// opsOf returns the operations that publish on a kind of channels, and that count their subscribers.
func opsOf(kind output.ChannelKind) (publish, count broadcast.Op) {
	if kind == output.ShardChannel {
		return broadcast.ShardPublish, broadcast.ShardSubscribers
	}
	return broadcast.Publish, broadcast.Subscribers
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
