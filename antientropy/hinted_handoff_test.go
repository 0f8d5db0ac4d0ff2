package antientropy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// background calls run in a goroutine, until the returned function is called.
func background(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	done.Go(func() { _ = run(ctx) })
	return func() { cancel(); done.Wait() }
}

// node returns the node of a name.
func (o *testCluster) node(name string) *testNode {
	return o.nodes[slices.IndexFunc(o.nodes, func(m *testNode) bool { return m.name == name })]
}

// keysOf returns n keys whose current preference lists satisfy is.
func (o *testCluster) keysOf(n int, is func(p *preference) bool) (keys []wire.Key) {
	for i := 0; len(keys) < n; i++ {
		k := testKey(i)
		if p := o.View().Ring.Lookup(k.Slot); is(&preference{p.Owners, p.Fallbacks()}) {
			keys = append(keys, k)
		}
	}
	return keys
}

type preference struct{ owners, fallbacks []string }

// storeHints stores cells on a node as hints for an owner.
func (m *testNode) storeHints(owner string, cells ...wire.KeyedCell) {
	done := make(chan error, 1)
	m.Apply(&replica.ApplyBatch{Cells: cells, For: owner, Done: func(err error) { done <- err }})
	if err := <-done; err != nil {
		m.all.t.Fatal(err)
	}
}

// numHints returns how many hints a node keeps.
func (m *testNode) numHints() (n int64) {
	for _, s := range m.HintAccounts().Stats() {
		n += s.Cells
	}
	return n
}

func (m *testNode) has(k wire.Key, want *version.Cell) bool {
	got, err := m.Get(k)
	if err != nil {
		m.all.t.Fatal(err)
	}
	return got.Digest() == want.Digest()
}

// tap wraps Peers so that a test can see and fail calls.
type tap struct {
	*peer.Peers
	mu   sync.Mutex
	call func(to string, kind uint8, body []byte) error // runs before each call; an error fails the call
	seen []uint8
}

func (p *tap) set(call func(to string, kind uint8, body []byte) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.call = call
}

func (p *tap) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	p.mu.Lock()
	call := p.call
	p.seen = append(p.seen, kind)
	p.mu.Unlock()
	if call != nil {
		if err := call(to, kind, body); err != nil {
			done(peer.Reply{Err: err})
			return
		}
	}
	p.Peers.Call(to, class, kind, body, deadline, done)
}

func (p *tap) count(kind uint8) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range p.seen {
		if k == kind {
			n++
		}
	}
	return n
}

// startHandoff starts a cluster in which n1 is down, and a Handoff on a node that does not own
// some of n1's keys.
func startHandoff(t *testing.T, test func(t *testing.T, o *testCluster, holder *testNode, keys []wire.Key, net *tap, h *Handoff)) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 4)
		defer o.close()
		holder := o.node("n4")
		keys := o.keysOf(600, func(p *preference) bool { // more than a page
			return slices.Contains(p.owners, "n1") && slices.Contains(p.fallbacks, "n4")
		})
		o.node("n1").halt()
		time.Sleep(time.Second)
		net := &tap{Peers: holder.peers}
		h := NewHandoff(HandoffOptions{Self: holder.name, SyncReceivers: true}, holder.Replica, net, o)
		defer background(h.Run)()
		test(t, o, holder, keys, net, h)
	})
}

func TestHintsAreDeliveredWhenTheirOwnerReturns(t *testing.T) {
	startHandoff(t, func(t *testing.T, o *testCluster, holder *testNode, keys []wire.Key, net *tap, h *Handoff) {
		w := newMinter(101)
		var cells []wire.KeyedCell
		for _, k := range keys {
			cells = append(cells, wire.KeyedCell{Key: k, Cell: w.write(o.t, nil, version.Write{Value: []byte("v")})})
		}
		holder.storeHints("n1", cells...)
		time.Sleep(time.Minute)
		if holder.numHints() != int64(len(keys)) || net.count(peer.KindApply) > 0 {
			t.Fatalf("%d of %d hints are left with their owner away", holder.numHints(), len(keys))
		}
		n1 := o.node("n1")
		n1.start()
		for !holder.peers.Up("n1") {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		if holder.numHints() > 0 {
			t.Errorf("a second after the owner's return %d hints are left", holder.numHints())
		}
		for _, c := range cells {
			if !n1.has(c.Key, c.Cell) {
				t.Fatalf("the owner does not have %s", c.Key.Key)
			}
		}
		s := h.Status()
		if s.Cells != uint64(len(keys)) || s.Owners["n1"].Rate <= 0 || s.Bytes == 0 {
			t.Errorf("the status says %+v", s)
		}
		if probes := net.count(peer.KindProbe); probes < 2 {
			t.Errorf("%d probes: the owner acknowledges before it syncs", probes)
		}
	})
}

// If a hint changes in flight, the owner has acknowledged an older version. So the hint stays,
// and is sent again.
func TestHintChangedInFlightIsResent(t *testing.T) {
	startHandoff(t, func(t *testing.T, o *testCluster, holder *testNode, keys []wire.Key, net *tap, _ *Handoff) {
		w := newMinter(101)
		old := w.write(o.t, nil, version.Write{Value: []byte("old")})
		next := w.write(o.t, old, version.Write{Value: []byte("new")})
		holder.storeHints("n1", wire.KeyedCell{Key: keys[0], Cell: old})
		changed := make(chan struct{})
		var once sync.Once
		net.set(func(_ string, kind uint8, _ []byte) error {
			if kind == peer.KindApply {
				once.Do(func() {
					holder.storeHints("n1", wire.KeyedCell{Key: keys[0], Cell: next})
					close(changed)
				})
			}
			return nil
		})
		n1 := o.node("n1")
		n1.start()
		<-changed
		time.Sleep(time.Second)
		if holder.numHints() > 0 || !n1.has(keys[0], next) {
			t.Errorf("%d hints are left, the owner has the newer write: %v", holder.numHints(), n1.has(keys[0], next))
		}
		if net.count(peer.KindApply) != 2 {
			t.Errorf("it was sent %d times", net.count(peer.KindApply))
		}
	})
}

// An owner that restarts before it is asked to sync may have lost the hint, and its new process syncs in vain.
func TestHintIsResentToAnOwnerThatRestartsBeforeItsSync(t *testing.T) {
	startHandoff(t, func(t *testing.T, o *testCluster, holder *testNode, keys []wire.Key, net *tap, _ *Handoff) {
		holder.storeHints("n1", wire.KeyedCell{Key: keys[0], Cell: newMinter(101).write(o.t, nil, version.Write{Value: []byte("v")})})
		applied, restarted := make(chan struct{}), make(chan struct{})
		pause := sync.OnceFunc(func() { close(applied); <-restarted })
		net.set(func(_ string, kind uint8, _ []byte) error {
			if kind == peer.KindProbe && net.count(peer.KindApply) > 0 {
				pause()
			}
			return nil
		})
		n1 := o.node("n1")
		n1.start()
		<-applied
		n1.halt()
		n1.start()
		time.Sleep(3 * time.Second) // until it is connected again
		close(restarted)
		time.Sleep(time.Minute)
		if sent := net.count(peer.KindApply); sent != 2 || holder.numHints() > 0 {
			t.Errorf("the hint was sent %d times, and %d are left", sent, holder.numHints())
		}
	})
}

// A hint is not dropped before the owner has acknowledged it, however many attempts that takes.
func TestHintsStayUntilTheyAreAcknowledged(t *testing.T) {
	startHandoff(t, func(t *testing.T, o *testCluster, holder *testNode, keys []wire.Key, net *tap, h *Handoff) {
		cell := newMinter(101).write(o.t, nil, version.Write{Value: []byte("v")})
		holder.storeHints("n1", wire.KeyedCell{Key: keys[0], Cell: cell})
		for _, failing := range []uint8{peer.KindApply, peer.KindProbe} {
			net.set(func(_ string, kind uint8, _ []byte) error {
				if kind == failing {
					return peer.ErrTimeout
				}
				return nil
			})
			o.node("n1").halt()
			o.node("n1").start()
			time.Sleep(30 * time.Second)
			if holder.numHints() != 1 {
				t.Fatalf("with failing calls of kind %d the hint is gone", failing)
			}
			if s := h.Status().Owners["n1"]; s.LastError == "" || s.LastErrorAt.IsZero() {
				t.Errorf("the status says %+v", s)
			}
		}
		if n := net.count(peer.KindApply); n < 6 || n > 40 {
			t.Errorf("in a minute it was sent %d times", n)
		}
		net.set(nil)
		time.Sleep(handoffBackoffMax + time.Second)
		if holder.numHints() > 0 || !o.node("n1").has(keys[0], cell) {
			t.Error("the hint did not get through in the end")
		}
	})
}

// If the node that keeps hints crashes, at any moment, no hint is lost: each is on its disk
// until the owner has it.
func TestHintsSurviveACrash(t *testing.T) {
	startHandoff(t, func(t *testing.T, o *testCluster, holder *testNode, keys []wire.Key, net *tap, _ *Handoff) {
		cell := newMinter(101).write(o.t, nil, version.Write{Value: []byte("v")})
		holder.storeHints("n1", wire.KeyedCell{Key: keys[0], Cell: cell})
		holder.halt()
		o.node("n1").start()
		time.Sleep(time.Second)
		holder.start()
		h := NewHandoff(HandoffOptions{Self: holder.name}, holder.Replica, holder.peers, o)
		defer background(h.Run)()
		time.Sleep(3 * time.Second)
		if holder.numHints() > 0 || !o.node("n1").has(keys[0], cell) {
			t.Errorf("after the holder's restart %d hints are left, and the owner has it: %v", holder.numHints(), o.node("n1").has(keys[0], cell))
		}
	})
}

// Hints for a node that does not own the slot, or is not a member, go to all current owners once
// these are all up. The named node gets nothing.
func TestHintsFollowTheRing(t *testing.T) {
	startHandoff(t, func(t *testing.T, o *testCluster, holder *testNode, keys []wire.Key, net *tap, _ *Handoff) {
		cell := newMinter(101).write(o.t, nil, version.Write{Value: []byte("v")})
		kc := wire.KeyedCell{Key: keys[0], Cell: cell}
		holder.storeHints("n4", kc) // itself, which is not an owner
		holder.storeHints("long-gone", kc)
		time.Sleep(30 * time.Second)
		if holder.numHints() != 2 {
			t.Fatalf("%d of 2 hints are left with one owner away", holder.numHints())
		}
		o.node("n1").start()
		time.Sleep(handoffBackoffMax + time.Second)
		if holder.numHints() > 0 {
			t.Errorf("%d hints are left", holder.numHints())
		}
		for _, name := range o.View().Ring.Lookup(kc.Key.Slot).Owners {
			if !o.node(name).has(kc.Key, cell) {
				t.Errorf("%s does not have the cell", name)
			}
		}
		if !holder.has(kc.Key, nil) {
			t.Error("who does not own the slot has taken the cell for its own")
		}
	})
}

// An owner whose hints were refused at the limit is asked for a full comparison, until one
// succeeds.
func TestOwnerOfTooManyHintsComparesEverything(t *testing.T) {
	startHandoff(t, func(t *testing.T, o *testCluster, holder *testNode, keys []wire.Key, _ *tap, _ *Handoff) {
		holder.halt()
		holder.limit = 1
		holder.start()
		net := &tap{Peers: holder.peers}
		full := func() bool {
			return slices.ContainsFunc(holder.HintAccounts().Stats(), func(h hint.Stats) bool { return h.Full })
		}
		w := newMinter(101)
		for _, k := range keys[:3] {
			refused := make(chan error, 1)
			cell := w.write(o.t, nil, version.Write{Value: []byte("v")})
			holder.Apply(&replica.ApplyBatch{For: "n1", Cells: []wire.KeyedCell{{Key: k, Cell: cell}}, Done: func(err error) { refused <- err }})
			<-refused
		}
		h := NewHandoff(HandoffOptions{Self: holder.name}, holder.Replica, net, o)
		defer background(h.Run)()
		time.Sleep(time.Minute)
		if net.count(peer.KindCompare) > 0 {
			t.Error("an owner that is away was asked")
		}
		failed := errors.New("not now")
		net.set(func(_ string, kind uint8, _ []byte) error {
			if kind == peer.KindCompare {
				return failed
			}
			return nil
		})
		o.node("n1").start()
		time.Sleep(5 * time.Second)
		if !full() || net.count(peer.KindCompare) != 1 {
			t.Errorf("the owner was asked %d times, and failed", net.count(peer.KindCompare))
		}
		net.set(nil)
		time.Sleep(handoffBackoffMax + 10*time.Second)
		if full() {
			t.Error("the owner has compared everything, and is marked still")
		}
	})
}
