package resp

import (
	"maps"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/proto"
)

// letterOf begins the names of the commands on channels of a kind.
var letterOf = [channelKinds]string{plainChannel: "", channelPattern: "p", shardChannel: "s"}

// subscribe returns the command that subscribes the client to channels of a kind. The client gets
// the confirmation for each channel before any message of the channel.
func subscribe(kind channelKind) handler {
	return func(b *batch, args [][]byte) any {
		o := b.ss.Out
		o.HoldPushes()
		for _, name := range args[1:] {
			if o.Subscribe(kind, string(name)) {
				b.s.Hub.add(kind, string(name), o)
				if hearsEvents(kind, string(name)) {
					b.s.opts.News.Begin(wire.Subscription{Events: b.s.wantedEvents()})
				}
			}
			b.subscription("subscribe", name, kind)
		}
		b.sendNow()
		o.ReleasePushes()
		b.modeChanged()
		return done{}
	}
}

// unsubscribe returns the command that ends subscriptions: to the named channels, or to all of the
// kind if none is named.
func unsubscribe(kind channelKind) handler {
	return func(b *batch, args [][]byte) any {
		o, names := b.ss.Out, args[1:]
		if len(names) == 0 {
			for _, name := range o.Subscriptions(kind) {
				names = append(names, []byte(name))
			}
		}
		for _, name := range names {
			if o.Unsubscribe(kind, string(name)) {
				b.s.Hub.remove(kind, string(name), o)
			}
			b.subscription("unsubscribe", name, kind)
		}
		if len(names) == 0 {
			b.subscription("unsubscribe", nil, kind)
		}
		b.sendNow()
		b.modeChanged()
		return done{}
	}
}

// subscription appends the confirmation that the client has subscribed to a channel or left
// it. It ends with how many subscriptions the client has now: to shard channels, or to
// channels and patterns. It is a push, which CLIENT REPLY does not turn off.
func (b *batch) subscription(verb string, name []byte, kind channelKind) {
	var channel any
	if name != nil {
		channel = name
	}
	n := b.ss.client.subscriptions()
	count := n[plainChannel] + n[channelPattern]
	if kind == shardChannel {
		count = n[shardChannel]
	}
	b.value(proto.Push{letterOf[kind] + verb, channel, count})
}

// silence ends MONITOR and all subscriptions, without confirmations.
func (s *Server) silence(o *outbox) {
	if o.SetMonitor(false) {
		s.Monitors.remove(o)
	}
	for kind := range channelKinds {
		for _, name := range o.Subscriptions(kind) {
			if o.Unsubscribe(kind, name) {
				s.Hub.remove(kind, name, o)
			}
		}
	}
}

// publish sends a message to all nodes, first to the others, so that they deliver it while
// this node does. It answers how many subscriptions received the message: on the cluster
// view those of this node, on the plain view also those of the nodes that answer in time.
// It waits for their answers on both views, so that nobody can publish faster than the
// nodes deliver.
func publish(op byte) func(*batch, [][]byte) func(*batch) {
	return func(b *batch, args [][]byte) func(*batch) {
		answers := b.s.opts.Cluster.Broadcast(appendParts([]byte{op}, args[1], args[2]))
		n := b.s.Hub.publishLocally(kindOf(op), args[1], args[2])
		return func(b *batch) {
			others := answers()
			if b.ss.View == ClusterView {
				others = nil
			}
			for _, answer := range others {
				if parts, ok := splitParts(answer); ok && len(parts) == 1 {
					n += number(parts[0])
				}
			}
			b.buf = proto.AppendInt(b.buf, n)
		}
	}
}

// pubsubChannels returns the command that lists the channels of a kind which have subscribers.
func pubsubChannels(op byte) handler {
	return func(b *batch, args [][]byte) any {
		if len(args) > 3 {
			return ErrSubcommand(args)
		}
		return b.subscribedNames(op, args[2:])
	}
}

// subscribedNames returns the names that the nodes answer to a question, sorted and each
// only once.
func (b *batch) subscribedNames(op byte, parts [][]byte) []string {
	seen := map[string]struct{}{}
	b.askSubscriptions(op, parts, func(names [][]byte) {
		for _, name := range names {
			seen[string(name)] = struct{}{}
		}
	})
	return slices.Sorted(maps.Keys(seen))
}

// pubsubNumSub returns the command that counts the subscribers of channels of a kind.
func pubsubNumSub(op byte) handler {
	return func(b *batch, args [][]byte) any {
		channels := args[2:]
		reply := make([]any, 2*len(channels))
		sums := make([]int64, len(channels))
		if len(channels) > 0 {
			b.askSubscriptions(op, channels, func(counts [][]byte) {
				for i := range min(len(counts), len(sums)) {
					sums[i] += number(counts[i])
				}
			})
		}
		for i, c := range channels {
			reply[2*i], reply[2*i+1] = c, sums[i]
		}
		return reply
	}
}

func pubsubNumPat(b *batch, _ [][]byte) any { return len(b.subscribedNames(tellPatterns, nil)) }

var pubsubHelp = Help("PUBSUB",
	"CHANNELS [<pattern>]",
	"    Return the currently active channels matching a <pattern> (default: '*').",
	"NUMPAT",
	"    Return number of subscriptions to patterns.",
	"NUMSUB [<channel> ...]",
	"    Return the number of subscribers for the specified channels, excluding",
	"    pattern subscriptions(default: no channels).",
	"SHARDCHANNELS [<pattern>]",
	"    Return the currently active shard level channels matching a <pattern> (default: '*').",
	"SHARDNUMSUB [<shardchannel> ...]",
	"    Return the number of subscribers for the specified shard level channel(s)")
