package changefeed

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// follower is a node that hears what is new here.
type follower struct {
	name   string // "" is this one
	number uint64 // of its answers
	wants  wire.Subscription
	last   atomic.Int64 // when it last said that it follows, Unix ns
}

// Report tells each follower what it wants to hear of. heard is closed when all have answered that were told of changes, or are
// given up; nil: there is nobody to wait for. Whoever does not hear of an event misses it. It does not block, and keeps nothing of n.
// It fills in WeakRead of the changes.
func (f *Feed) Report(n *wire.ChangeBatch) (heard <-chan struct{}) {
	f.reads.mark(n.Changes)
	w := &waiting{}
	for _, to := range *f.followers.Load() {
		some := *n
		if !to.wants.Changes {
			some.All, some.Changes = 0, nil
		}
		if n.Events != nil {
			some.Events = slices.DeleteFunc(slices.Clone(n.Events), func(e wire.Event) bool { return e.Class&to.wants.Events == 0 })
		}
		relies := some.All != 0 || len(some.Changes) > 0
		switch {
		case !relies && len(some.Events) == 0:
		case to.name == "":
			w.begin()
			f.inbox.receive(f.opts.Self, &some, w.answered)
		case relies:
			w.begin()
			f.send(to.name, &some, answerWithin, func(r peer.Reply) {
				if r.Err != nil { // the changes may be lost: the follower is told no further ones, and finds out
					f.giveUp(to)
				}
				w.answered()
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

// send sends news to another node, in the form that the node knows.
func (f *Feed) send(to string, n *wire.ChangeBatch, within time.Duration, done func(peer.Reply)) {
	kind, encode := wire.KindChanges, wire.AppendChanges
	if f.opts.Peers.Speaks(to, wire.VersionReport) {
		kind, encode = wire.KindReport, wire.AppendReport
	}
	f.opts.Peers.Call(to, peer.Foreground, kind, encode(nil, n), time.Now().Add(within), done)
}

// giveUp has a follower get only events from now on, under another number.
func (f *Feed) giveUp(on *follower) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Clone(*f.followers.Load())
	if at := slices.IndexFunc(all, func(one *follower) bool { return one.number == on.number }); at >= 0 {
		next := &follower{name: on.name, number: rand.Uint64() | 1, wants: wire.Subscription{Events: all[at].wants.Events}}
		next.last.Store(all[at].last.Load())
		all[at] = next
		f.replace(all)
	}
}

// waiting is a report that not all have answered.
type waiting struct {
	open atomic.Int32
	done chan struct{}
}

// begin notes that one more is told.
func (w *waiting) begin() {
	if w.done == nil {
		w.done = make(chan struct{})
		w.open.Store(1) // until all are told
	}
	w.open.Add(1)
}

func (w *waiting) answered() {
	if w.open.Add(-1) == 0 {
		close(w.done)
	}
}

// accept notes that a node follows, or no longer does, and returns the answer.
func (f *Feed) accept(name string, wants wire.Subscription) wire.SubscriptionAck {
	if wants.Changes {
		f.reads.watch()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	all := *f.followers.Load()
	next := &follower{name: name, number: rand.Uint64() | 1, wants: wants}
	next.last.Store(time.Now().UnixNano())
	at := slices.IndexFunc(all, func(one *follower) bool { return one.name == name })
	switch {
	case wants == (wire.Subscription{}):
		if at >= 0 {
			f.replace(slices.Delete(slices.Clone(all), at, at+1))
		}
	case at < 0:
		f.replace(append(all[:len(all):len(all)], next))
	case all[at].wants != wants:
		next.number = all[at].number
		all = slices.Clone(all)
		all[at] = next
		f.replace(all)
	default:
		next = all[at]
		next.last.Store(time.Now().UnixNano())
	}
	return wire.SubscriptionAck{Number: next.number, Strict: !f.reads.sloppy()}
}

// expire forgets the nodes that no longer say that they follow.
func (f *Feed) expire() {
	old := time.Now().Add(-lease).UnixNano()
	f.forget(func(one *follower) bool { return one.name != "" && one.last.Load() < old })
}

// forget ends what some nodes have asked for.
func (f *Feed) forget(which func(*follower) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if all := *f.followers.Load(); slices.ContainsFunc(all, which) {
		f.replace(slices.DeleteFunc(slices.Clone(all), which))
	}
}

// replace has others follow than before. f.mu is held.
func (f *Feed) replace(all []*follower) {
	f.followers.Store(&all)
	events := wire.Events(0)
	report := f.Report
	if len(all) == 0 {
		report = nil
	}
	for _, one := range all {
		events |= one.wants.Events
	}
	f.events.Store(uint32(events))
	f.opts.Report(report)
}

// Events returns the classes of events that anybody wants to hear of.
func (f *Feed) Events() wire.Events { return wire.Events(f.events.Load()) }

// Serve answers another node, if req is for this package, and reports whether it is. It never blocks.
func (f *Feed) Serve(req *peer.Request) bool {
	return f.serve(req.From.Name, req.Kind, req.Body, req)
}

// answerer is a *peer.Request.
type answerer interface {
	Reply(body []byte)
	Fail(code peer.Code, text string)
	Speaks(v peer.Version) bool
}

func (f *Feed) serve(from string, kind uint8, body []byte, a answerer) bool {
	switch kind {
	case wire.KindSubscribe:
		wants, err := wire.DecodeSubscription(body)
		if err != nil {
			a.Fail(wire.CodeMalformed, err.Error())
			break
		}
		answer := f.accept(from, wants)
		answer.Strict = answer.Strict && a.Speaks(wire.VersionReport)
		a.Reply(wire.AppendSubscriptionAck(nil, answer))
	case wire.KindReport, wire.KindChanges:
		decode := wire.DecodeReport
		if kind == wire.KindChanges {
			decode = wire.DecodeChanges
		}
		n, err := decode(body)
		if err != nil {
			a.Fail(wire.CodeMalformed, err.Error())
			break
		}
		f.inbox.receive(from, &n, func() { a.Reply(nil) })
	default:
		return false
	}
	return true
}
