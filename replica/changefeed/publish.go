package changefeed

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// subscriber is a node that has subscribed to this node's changes.
type subscriber struct {
	name      string // "" is this node
	epoch     uint64 // sent in each ack; a new epoch means that reports may have been lost
	wants     wire.Subscription
	hasHungUp func() bool  // the connection that brought the filter has ended
	renewed   atomic.Int64 // when the subscription was last renewed, Unix ns

	toldStrict bool // in its last ack; Feed.mu guards it
}

// Report sends each subscriber the part of n that it has subscribed to. announced is closed
// when all subscribers that were sent changes have acknowledged them or timed out; it is nil if
// there is none. Keyspace events are fire-and-forget. Report does not block and does not retain
// n. It fills in WeakRead of the changes.
func (f *Feed) Report(n *wire.ChangeBatch) (announced <-chan struct{}) {
	f.reads.markWeakReads(n.Changes)
	if slices.ContainsFunc(*f.subscribers.Load(), func(sub *subscriber) bool { return sub.wants.Changes && sub.wants.Filter != nil }) {
		for i := range n.Changes {
			f.stored.record(f.opts.Self, &n.Changes[i])
		}
	}
	w := &pendingReport{}
	for _, to := range *f.subscribers.Load() {
		some := *n
		if !to.wants.Changes {
			some.All, some.Changes = 0, nil
		}
		some.Changes = passing(some.Changes, to.wants.Filter.PassesChange)
		some.Events = passing(n.Events, func(e *wire.Event) bool {
			return e.Class&to.wants.Events != 0 && (to.wants.Filter.PassesEvent(e) || f.mayLackFilter(to))
		})
		relies := some.All != 0 || len(some.Changes) > 0
		switch {
		case !relies && len(some.Events) == 0:
		case to.name == "":
			w.expectAck()
			f.inbox.receive(f.opts.Self, &some, w.ack)
		case relies:
			ack := func() {}
			if !f.opts.IsEjected(to.name) {
				w.expectAck()
				ack = w.ack
			}
			f.send(to.name, &some, replyTimeout, func(r peer.Reply) {
				if r.Err != nil { // the changes may be lost: the subscriber learns that from the new epoch
					f.dropChanges(to)
				}
				ack()
			})
		default: // nobody waits for events, so they may be late
			f.send(to.name, &some, lease, func(peer.Reply) {})
		}
	}
	if w.done == nil || w.open.Add(-1) == 0 {
		return nil
	}
	return w.done
}

// mayLackFilter reports whether a subscriber may have widened its filter without this node's ack. It then
// gets all events: no invalidation makes up for those.
func (f *Feed) mayLackFilter(sub *subscriber) bool {
	return f.opts.MayBeBypassed() || !f.opts.Peers.Up(sub.name) || sub.hasHungUp()
}

// passing returns the elements that pass a test, which it calls once for each. It does not change all.
func passing[T any](all []T, passes func(*T) bool) []T {
	some := all[:0:0]
	for i := range all {
		switch {
		case !passes(&all[i]):
		case len(some) == i:
			some = all[: i+1 : i+1]
		default:
			some = append(some, all[i])
		}
	}
	return some
}

// send sends n to another node.
func (f *Feed) send(to string, n *wire.ChangeBatch, within time.Duration, done func(peer.Reply)) {
	f.opts.Peers.Call(to, peer.Foreground, peer.KindReport, wire.AppendReport(nil, n), time.Now().Add(within), done)
}

// dropChanges moves a subscriber to a new epoch, and sends it only events until it renews its
// subscription.
func (f *Feed) dropChanges(on *subscriber) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Clone(*f.subscribers.Load())
	if at := slices.IndexFunc(all, func(sub *subscriber) bool { return sub.epoch == on.epoch }); at >= 0 {
		next := &subscriber{name: on.name, epoch: rand.Uint64() | 1, wants: wire.Subscription{Events: all[at].wants.Events}}
		next.renewed.Store(all[at].renewed.Load())
		all[at], f.reminders[on.name] = next, true
		f.setSubscribers(all)
	}
}

// pendingReport counts the acknowledgements that a report still waits for.
type pendingReport struct {
	open atomic.Int32
	done chan struct{}
}

// expectAck adds one subscriber to wait for.
func (w *pendingReport) expectAck() {
	if w.done == nil {
		w.done = make(chan struct{})
		w.open.Store(1) // until Report has sent to all
	}
	w.open.Add(1)
}

func (w *pendingReport) ack() {
	if w.open.Add(-1) == 0 {
		close(w.done)
	}
}

// acceptSubscription adds, renews, changes or ends a node's subscription, and returns the ack.
func (f *Feed) acceptSubscription(name string, wants wire.Subscription, hasHungUp func() bool) wire.SubscriptionAck {
	if wants.Changes {
		f.reads.enable()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	all := *f.subscribers.Load()
	next := &subscriber{name: name, epoch: rand.Uint64() | 1, wants: wants, hasHungUp: hasHungUp}
	next.renewed.Store(time.Now().UnixNano())
	at := slices.IndexFunc(all, func(sub *subscriber) bool { return sub.name == name })
	var before *wire.ChangeFilter
	switch {
	case wants.IsEmpty():
		if at >= 0 {
			f.setSubscribers(slices.Delete(slices.Clone(all), at, at+1))
		}
	case at < 0:
		f.setSubscribers(append(all[:len(all):len(all)], next))
	case all[at].wants != wants:
		next.epoch, before = all[at].epoch, all[at].wants.Filter
		all = slices.Clone(all)
		all[at] = next
		f.setSubscribers(all)
	default:
		next = all[at]
		next.renewed.Store(time.Now().UnixNano())
	}
	delete(f.reminders, name)
	next.toldStrict = !f.reads.sloppy()
	return wire.SubscriptionAck{Number: next.epoch, Strict: next.toldStrict, Skipped: slices.Collect(maps.Keys(f.stored.inAddedSlots(before, wants.Filter)))}
}

// expireSubscribers removes the subscribers whose lease has run out.
func (f *Feed) expireSubscribers() {
	for _, sub := range *f.subscribers.Load() {
		if sub.name != "" && f.opts.Peers.Up(sub.name) {
			sub.renewed.Store(time.Now().UnixNano())
		}
	}
	old := time.Now().Add(-lease).UnixNano()
	f.removeSubscribers(func(sub *subscriber) bool { return sub.name != "" && sub.renewed.Load() < old })
}

// removeSubscribers removes the subscribers that which selects.
func (f *Feed) removeSubscribers(which func(*subscriber) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if all := *f.subscribers.Load(); slices.ContainsFunc(all, which) {
		for _, sub := range all {
			if which(sub) {
				f.reminders[sub.name] = true
			}
		}
		f.setSubscribers(slices.DeleteFunc(slices.Clone(all), which))
	}
}

// setSubscribers replaces the subscribers, and sets or removes the replica's hook. f.mu is
// held.
func (f *Feed) setSubscribers(all []*subscriber) {
	f.subscribers.Store(&all)
	events := wire.Events(0)
	report := f.Report
	if len(all) == 0 {
		report = nil
	}
	for _, sub := range all {
		events |= sub.wants.Events
	}
	f.events.Store(uint32(events))
	f.opts.SetHook(report)
}

// Events returns the classes of keyspace events that any node has subscribed to.
func (f *Feed) Events() wire.Events { return wire.Events(f.events.Load()) }

// Serve handles req if it is for the change feed, and reports whether it is. It never blocks.
func (f *Feed) Serve(req *peer.Request) bool {
	return f.serve(req.From.Name, req.Origin().IsClosed, req.Kind, req.Body, req)
}

// responder is a *peer.Request.
type responder interface {
	Reply(body []byte)
	Fail(code peer.Code, text string)
}

func (f *Feed) serve(from string, hasHungUp func() bool, kind uint8, body []byte, a responder) bool {
	switch kind {
	case peer.KindSubscribe:
		if len(body) == 0 {
			f.markDue(from)
			wakeup.Signal(f.reminded)
			a.Reply(wire.AppendSubscription(nil, f.opts.Wants().Unfiltered()))
			break
		}
		wants, err := wire.DecodeSubscription(body)
		if err != nil {
			a.Fail(peer.CodeMalformed, err.Error())
			break
		}
		a.Reply(wire.AppendSubscriptionAck(nil, f.acceptSubscription(from, wants, hasHungUp)))
	case peer.KindReport:
		n, err := wire.DecodeReport(body)
		if err != nil {
			a.Fail(peer.CodeMalformed, err.Error())
			break
		}
		f.inbox.receive(from, &n, func() { a.Reply(nil) })
	default:
		return false
	}
	return true
}
