package changefeed

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// A reminder is an empty KindSubscribe request. A publisher sends it when its ack has changed, so subscribers
// need not poll. The subscriber renews its subscription at once, and answers with what it wants.

// Greet is part of the handshake with a member of the site. It subscribes that member, so that this node reports
// its first writes after a start.
func (f *Feed) Greet(name string, ask func(kind uint8, body []byte) ([]byte, error)) error {
	answer, err := ask(peer.KindSubscribe, nil)
	if err != nil {
		return err
	}
	wants, err := wire.DecodeSubscription(answer)
	if err != nil || wants.IsEmpty() {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if all := *f.subscribers.Load(); !slices.ContainsFunc(all, func(sub *subscriber) bool { return sub.name == name }) {
		next := &subscriber{name: name, epoch: rand.Uint64() | 1, wants: wants}
		next.renewed.Store(time.Now().UnixNano())
		f.setSubscribers(append(slices.Clip(all), next))
		f.reminders[name] = true // the end of the subscription may have overtaken the answer
	}
	return nil
}

// sendReminders reminds the subscribers that have not renewed since their ack has changed.
func (f *Feed) sendReminders() {
	f.mu.Lock()
	for _, sub := range *f.subscribers.Load() {
		if sub.name != "" && sub.wants.Changes && sub.toldStrict == f.reads.sloppy() {
			f.reminders[sub.name] = true
		}
	}
	names := slices.Sorted(maps.Keys(f.reminders))
	f.mu.Unlock()
	for _, name := range names {
		f.opts.Peers.Call(name, peer.Foreground, peer.KindSubscribe, nil, time.Now().Add(replyTimeout), func(peer.Reply) {})
	}
}
