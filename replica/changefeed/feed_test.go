package changefeed

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// network is nodes that reach each other, unless one is lost.
type network struct {
	mu    sync.Mutex
	nodes map[string]*node
	lost  map[string]bool
	calls int
}

type node struct {
	*Feed
	net   *network
	name  string
	wants wire.Subscription
	heard []string // keys, names of events, and "all"
	fn    func(*wire.ChangeBatch) (heard <-chan struct{})
}

func (n *node) Up(string) bool { return true }

func (n *node) Call(to string, _ peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	n.net.mu.Lock()
	n.net.calls++
	lost, other := n.net.lost[to] || n.net.lost[n.name], n.net.nodes[to]
	n.net.mu.Unlock()
	go func() {
		if lost {
			time.Sleep(time.Until(deadline))
			done(peer.Reply{Err: peer.ErrTimeout})
			return
		}
		time.Sleep(time.Millisecond)
		other.serve(n.name, func() bool { return false }, kind, body, &answer{done})
	}()
}

type answer struct {
	done func(peer.Reply)
}

func (a *answer) Reply(body []byte)      { a.done(peer.Reply{Body: body}) }
func (a *answer) Fail(peer.Code, string) { a.done(peer.Reply{Err: peer.ErrUnreachable}) }

// start returns running nodes, and a function that stops them.
func start(names ...string) (*network, func()) {
	net := &network{nodes: map[string]*node{}, lost: map[string]bool{}}
	ctx, stop := context.WithCancel(context.Background())
	for _, name := range names {
		n := &node{net: net, name: name}
		n.Feed = New(Options{
			Self: name, Peers: n, Now: time.Now, Owners: func(uint16) []string { return names[:min(3, len(names))] },
			IsEjected: func(string) bool { return false }, IsUp: n.Up, MayBeBypassed: func() bool { return false },
			Others: func() []string {
				return slices.DeleteFunc(slices.Clone(names), func(o string) bool { return o == name })
			},
			SetHook: func(fn func(*wire.ChangeBatch) (heard <-chan struct{})) { n.set(func() { n.fn = fn }) },
			OnGap:   func(func() bool) { n.set(func() { n.heard = append(n.heard, "all") }) },
			Deliver: func(news *wire.ChangeBatch) {
				n.set(func() {
					if news.All != 0 {
						n.heard = append(n.heard, "all")
					}
					for _, c := range news.Changes {
						n.heard = append(n.heard, string(c.Key.Key))
					}
					for _, e := range news.Events {
						n.heard = append(n.heard, e.Name)
					}
				})
			},
			Wants: func() (w wire.Subscription) { n.set(func() { w = n.wants }); return w },
		})
		net.nodes[name] = n
		go n.Run(ctx)
	}
	return net, func() {
		stop()
		time.Sleep(time.Minute)
	}
}

func (n *node) set(do func()) {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	do()
}

// store stores a key, and returns how long its writer waits.
func (n *node) store(key string) time.Duration {
	return n.report(wire.Change{Key: wire.Key{Key: []byte(key)}})
}

// report reports a change, and returns how long it takes until all subscribers have answered.
func (n *node) report(c wire.Change) time.Duration {
	var fn func(*wire.ChangeBatch) (heard <-chan struct{})
	n.set(func() { fn = n.fn })
	began := time.Now()
	if fn != nil {
		if heard := fn(&wire.ChangeBatch{Changes: []wire.Change{c}}); heard != nil {
			<-heard
		}
	}
	return time.Since(began)
}

func (n *node) hears(t *testing.T, what string, want ...string) {
	t.Helper()
	n.set(func() {
		if !slices.Equal(n.heard, want) {
			t.Errorf("%s: %s has heard %q, not %q", what, n.name, n.heard, want)
		}
		n.heard = nil
	})
}

func TestSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, stop := start("a", "b", "c")
		defer stop()
		a, b, c := net.nodes["a"], net.nodes["b"], net.nodes["c"]
		if took := b.store("early"); took > 0 || b.fn != nil {
			t.Errorf("without followers a writer waits for %v", took)
		}
		a.set(func() { a.wants.Changes = true })
		a.Subscribe()
		b.store("k")
		a.store("own")
		a.hears(t, "changes", "k", "own")
		c.hears(t, "who does not follow")
		time.Sleep(time.Minute)
		a.hears(t, "nothing happens")

		a.set(func() { net.lost["a"] = true })
		if took := b.store("k"); took != replyTimeout {
			t.Errorf("a writer waits for %v for a node that does not answer", took)
		}
		if took := b.store("k"); took != 0 {
			t.Errorf("and once more for %v", took)
		}
		time.Sleep(heartbeat)
		a.hears(t, "lost", "all", "all")
		a.set(func() { net.lost["a"] = false })
		time.Sleep(heartbeat + replyTimeout)
		a.hears(t, "back", "all", "all")
		b.store("k")
		a.hears(t, "changes again", "k")

		a.set(func() { a.wants.Changes = false })
		time.Sleep(time.Minute)
		a.set(func() {
			if b.fn != nil || a.fn != nil {
				t.Error("nobody needs to hear of anything, and they go on telling")
			}
		})
		a.hears(t, "the end")
	})
}

// A member that has dropped a subscriber, and acknowledged writes without it, says so at the
// next heartbeat.
func TestLostReportInvalidates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, stop := start("a", "b")
		defer stop()
		a, b := net.nodes["a"], net.nodes["b"]
		a.set(func() { a.wants.Changes = true })
		a.Subscribe()
		b.removeSubscribers(func(*subscriber) bool { return true }) // as if an answer had been lost
		time.Sleep(heartbeat)
		synctest.Wait()
		time.Sleep(10 * time.Millisecond)
		a.hears(t, "one lost message", "all")
	})
}

// A node that was late with one answer misses no later event.
func TestEventsAfterLateAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, stop := start("a", "b")
		defer stop()
		a, b := net.nodes["a"], net.nodes["b"]
		a.set(func() { a.wants = wire.Subscription{Changes: true, Events: 1} })
		a.Subscribe()
		a.set(func() { net.lost["a"] = true })
		b.store("k")
		a.set(func() { net.lost["a"] = false })
		b.Report(&wire.ChangeBatch{Events: []wire.Event{{Class: 1, Name: "set"}}})
		time.Sleep(10 * time.Millisecond)
		a.hears(t, "an event", "set")
	})
}

// A client that subscribes while its node is ending the subscription of an earlier client misses
// no event.
func TestSubscribeWhileUnsubscribing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, stop := start("a", "b")
		defer stop()
		a, b := net.nodes["a"], net.nodes["b"]
		events := wire.Subscription{Events: 1}
		a.set(func() { a.wants = events })
		a.Subscribe()
		a.set(func() { a.wants = wire.Subscription{} })
		time.Sleep(2*idleHeartbeats*heartbeat - time.Millisecond/2) // the heartbeat is on its way

		a.set(func() { a.wants = events })
		a.Subscribe()
		time.Sleep(10 * time.Millisecond)
		b.Report(&wire.ChangeBatch{Events: []wire.Event{{Class: 1, Name: "set"}}})
		time.Sleep(10 * time.Millisecond)
		a.hears(t, "an event", "set")
	})
}

// Among many members, a subscriber costs a few messages, and none for what its clients do not want.
func TestFilteredSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, stop := start(strings.Split("abcdefghijkl", "")...)
		defer stop()
		owner, fallback, l := net.nodes["a"], net.nodes["d"], net.nodes["l"]
		want := func(slots ...uint16) {
			filter := &wire.ChangeFilter{Keys: wire.Prefixes{"user:"}, Channels: wire.Prefixes{"__keyevent@0__:del"}}
			for _, slot := range slots {
				filter.Slots.Add(slot)
			}
			l.set(func() { l.wants = wire.Subscription{Changes: true, Events: 1, Filter: filter} })
			l.Subscribe()
		}
		costs := func(what string, calls int, do func()) {
			t.Helper()
			l.set(func() { net.calls = 0 })
			do()
			time.Sleep(5 * time.Millisecond)
			l.set(func() {
				if net.calls != calls {
					t.Errorf("%s takes %d calls, want %d", what, net.calls, calls)
				}
			})
		}
		event := func(name string) { owner.Report(&wire.ChangeBatch{Events: []wire.Event{{Class: 1, Name: name}}}) }
		want(1)
		costs("what nobody wants", 0, func() { owner.store("k"); event("set") })
		costs("a prefix and an event", 2, func() { owner.store("user:1"); event("del") })
		costs("a further slot", 3, func() { want(0, 1) })
		costs("its changes", 2, func() { owner.store("k"); fallback.store("hinted") })
		want(1)
		costs("an idle minute", 240*renewalsPerHeartbeat, func() { time.Sleep(time.Minute) })
		costs("a slot that is given up", 0, func() { owner.store("k") })
		l.hears(t, "in all", "user:1", "del", "k", "hinted")

		for _, name := range l.opts.Others() { // whether or not it is the member's turn
			n := net.nodes[name]
			for what, fault := range map[string]func(){"a lost report": func() { n.dropChanges((*n.subscribers.Load())[0]) }, "a sloppy read": n.SloppyRead} {
				fault()
				time.Sleep(heartbeat)
				l.hears(t, what, "all")
			}
		}
	})
}

// The last owner's report of a write is dropped exactly if a majority had it before the first read of the slot.
func TestLateOwnerOfAnAddedSlot(t *testing.T) {
	for _, subscriber := range []string{"a", "c", "d"} {
		synctest.Test(t, func(t *testing.T) {
			net, stop := start("a", "b", "c", "d")
			defer stop()
			n := net.nodes[subscriber]
			subscribe := func(slots uint64) {
				n.set(func() {
					n.wants = wire.Subscription{Changes: true, Filter: &wire.ChangeFilter{Slots: rowkey.SlotSet{slots}}}
				})
				n.Subscribe()
			}
			store := func(owner, key string, source wire.Source) {
				net.nodes[owner].report(wire.Change{Key: wire.Key{Key: []byte(key)}, To: 1, Source: source})
			}
			subscribe(0b10)
			store("a", "seen", wire.Origin)
			store("b", "seen", wire.Replicated)
			store("a", "unseen", wire.Origin)
			subscribe(0b11)
			store("c", "seen", wire.Replicated)
			store("c", "unseen", wire.Replicated)
			time.Sleep(time.Second)
			n.hears(t, "late reports", "unseen")
		})
	}
}
