package changefeed

import (
	"maps"
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file decides which member is sent which subscription, and when.

const (
	// renewalsPerHeartbeat is how many members in turn get a renewal that nothing else calls for. These find
	// the members that are cut off, and so cannot send a reminder.
	renewalsPerHeartbeat = 2
	// maxSlots is how many slots a node subscribes to one by one, each for a round trip. Then it takes all.
	maxSlots = ring.Slots / 4
)

// publisher is a member, as its subscriber knows it.
type publisher struct {
	sent  wire.Subscription
	ack   wire.SubscriptionAck
	round uint64 // that ack answers
	isDue bool   // it has sent a reminder, or may lack what it was sent
}

// noAck stands in for a member that does not answer. Such a member serves no reads for this
// node's clients.
var noAck = wire.SubscriptionAck{Strict: true}

// renewer is the state of the rounds in which subscriptions are sent.
type renewer struct {
	rounds uint64
	turn   int                        // the first member that the next heartbeat renews
	owned  map[string]*rowkey.SlotSet // by member; it may be outdated, and nil
}

// widened returns a subscription to all slots in place of one to more than maxSlots.
func widened(s wire.Subscription) wire.Subscription {
	if s.Filter == nil {
		return s
	}
	all, n := *s.Filter, 0
	for i := range all.Slots {
		n, all.Slots[i] = n+bits.OnesCount64(all.Slots[i]), ^uint64(0)
	}
	if n > maxSlots {
		s.Filter = &all
	}
	return s
}

// subscriptionAt returns what a member is asked for. Only slots that it owns are left out, so a further slot
// concerns only its owners, and a fallback or a new owner reports without being asked. A member that clients
// should not wait for gets no filter.
func (f *Feed) subscriptionAt(name string, wants wire.Subscription) wire.Subscription {
	if wants.IsEmpty() || wants.Filter == nil || f.opts.IsEjected(name) {
		return wants.Unfiltered()
	}
	if f.renewer.owned == nil {
		f.renewer.owned = slotsByOwner(f.opts.Owners)
	}
	filter, owned := *wants.Filter, f.renewer.owned[name]
	if owned == nil || !wants.Changes {
		owned = new(rowkey.SlotSet)
	}
	for i := range filter.Slots {
		filter.Slots[i] |= ^owned[i]
	}
	wants.Filter = &filter
	return wants
}

func slotsByOwner(owners func(slot uint16) []string) map[string]*rowkey.SlotSet {
	owned := map[string]*rowkey.SlotSet{}
	for slot := range uint16(ring.Slots) {
		for _, name := range owners(slot) {
			if owned[name] == nil {
				owned[name] = new(rowkey.SlotSet)
			}
			owned[name].Add(slot)
		}
	}
	return owned
}

// sendSubscription is one round: it sends wants to the members that lack a part of it, and waits for their acks.
// A heartbeat also renews some others. relied says that clients may have cached keys. The caller holds f.subscribing.
func (f *Feed) sendSubscription(wants wire.Subscription, relied, isHeartbeat bool) {
	others := f.opts.Others()
	f.renewer.rounds++
	round := f.renewer.rounds
	if isHeartbeat {
		f.forgetFormerMembers(others)
		f.renewer.turn += renewalsPerHeartbeat
	}
	f.recordAck("", wire.SubscriptionAck{Number: 1, Strict: f.acceptSubscription("", wants.Unfiltered(), nil).Strict}, round, relied)
	var answers sync.WaitGroup
	defer answers.Wait()
	for i, name := range others {
		asked, isUp := f.subscriptionAt(name, wants), f.opts.IsUp(name)
		needsRenewal := (i+f.renewer.turn)%len(others) < renewalsPerHeartbeat || !isUp

		f.mu.Lock()
		p := f.publisher(name)
		lacks := !p.sent.Covers(asked)
		// A member that has failed is not awaited: its ack of this round invalidates all that it may have skipped.
		isAwaited := lacks && (isUp || p.ack.Number != 0)
		if lacks && !isAwaited {
			p.round = round - 1
		}
		sends := lacks || isHeartbeat && (p.isDue || p.sent.Unfiltered() != asked.Unfiltered() || needsRenewal && !wants.IsEmpty())
		if sends {
			p.sent, p.isDue = asked, false
		}
		f.mu.Unlock()
		if !sends {
			continue
		}
		if isAwaited {
			answers.Add(1)
		}
		f.opts.Peers.Call(name, peer.Foreground, peer.KindSubscribe, wire.AppendSubscription(nil, asked), time.Now().Add(replyTimeout), func(r peer.Reply) {
			ack, err := wire.DecodeSubscriptionAck(r.Body)
			if r.Err != nil || err != nil {
				ack = noAck
				f.markDue(name)
			} else if asked.IsEmpty() {
				ack = noAck
			}
			if f.recordAck(name, ack, round, wants.Changes && (relied || !isAwaited)); isAwaited {
				answers.Done()
			}
		})
	}
}

// publisher returns the record of a member; "" is this node. f.mu is held.
func (f *Feed) publisher(name string) *publisher {
	if f.publishers[name] == nil {
		f.publishers[name] = &publisher{ack: noAck}
	}
	return f.publishers[name]
}

// markDue has the next heartbeat renew the subscription at a member.
func (f *Feed) markDue(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.publisher(name).isDue = true
}

// recordAck records a member's ack, unless one of a later round has arrived. Clients that rely
// on the feed are fully invalidated if the member may have skipped reports, or has served a
// sloppy read, whose report may have been dropped as a duplicate.
func (f *Feed) recordAck(name string, ack wire.SubscriptionAck, round uint64, relied bool) {
	for _, state := range ack.Skipped {
		f.inbox.skipped.add(name, state)
	}
	f.mu.Lock()
	p := f.publisher(name)
	was := p.ack
	if round <= p.round {
		f.mu.Unlock()
		return
	}
	p.ack, p.round = ack, round
	strict := true
	for _, other := range f.publishers {
		strict = strict && other.ack.Strict
	}
	f.inbox.strict.Store(strict)
	f.mu.Unlock()
	if ack.Number != was.Number || was.Strict && !ack.Strict {
		f.inbox.reset()
		if relied {
			wakeup.Signal(f.gap)
		}
	}
}

func (f *Feed) forgetFormerMembers(others []string) {
	isMember := func(name string) bool { _, found := slices.BinarySearch(others, name); return found }
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.publishers, func(name string, _ *publisher) bool { return name != "" && !isMember(name) })
	maps.DeleteFunc(f.reminders, func(name string, _ bool) bool { return !isMember(name) })
}
