package driver

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// rigNode is a Node with its [Host], its [route.Peers] and its [route.Views].
type rigNode struct {
	*Node
	name string
	all  map[string]*rigNode
	ring *ring.Ring
	jobs *sync.WaitGroup

	isDown       atomic.Bool
	isCommitting atomic.Bool   // it holds up each barrier
	revoked      atomic.Uint64 // as the host has been told
	revocations  atomic.Int32
}

// withThreeNodes runs a test on nodes that own all slots, with virtual time.
func withThreeNodes(t *testing.T, test func(t *testing.T, a, b, c *rigNode)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		all, r, jobs := map[string]*rigNode{}, foundedRing(t, "A", "B", "C"), new(sync.WaitGroup)
		for _, name := range r.Names() {
			store, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem()})
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			n, local := &rigNode{name: name, all: all, ring: r, jobs: jobs}, replica.New(replica.Options{Store: store, CacheBytes: 1 << 20})
			n.Node, all[name] = New(n, route.New(route.Options{Self: name}, local, n, n), local, slog.New(slog.DiscardHandler)), n
		}
		defer jobs.Wait()
		test(t, all["A"], all["B"], all["C"])
	})
}

func foundedRing(t *testing.T, names ...string) *ring.Ring {
	t.Helper()
	events := []ring.Event{{Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: 16}}}
	for i, name := range names {
		events = append(events, ring.Event{Kind: ring.Join, Name: name, Actor: uint64(100 + i), Weight: 1})
	}
	for {
		for i := range events {
			events[i].ID, events[i].Time = ring.EventID(i+1), hlc.Timestamp(i+1)
		}
		history, err := ring.NewHistory(events...)
		if err != nil {
			t.Fatal(err)
		}
		r, err := ring.Replay(history)
		if err != nil {
			t.Fatal(err)
		}
		if !r.Changing() {
			return r
		}
		for _, name := range names {
			for _, a := range r.PendingOf(name) {
				events = append(events, ring.Event{Kind: ring.Ready, Name: name, Since: a.Since, Slots: []ring.Range{a.Range}})
			}
		}
	}
}

// lead returns the epoch in which the node runs a command on slot 0.
func (n *rigNode) lead(t *testing.T) leadership.Epoch {
	t.Helper()
	n.Epoch() // every command begins so, which tells the machine of the ring
	tenure, err := n.Lead([]uint16{0}, Patience)
	if err != nil {
		t.Fatal(err)
	}
	n.Release([]uint16{0})
	return tenure.Epoch
}

func (n *rigNode) AwaitCommits(time.Duration) leadership.Slots {
	for n.isCommitting.Load() {
		time.Sleep(time.Millisecond)
	}
	return nil
}

func (n *rigNode) RecoverRecords(time.Duration) leadership.Slots { return nil }
func (n *rigNode) CatchUpClock()                                 {}
func (n *rigNode) Spawn(job func())                              { n.jobs.Go(job) }

func (n *rigNode) Revoked(epoch leadership.Epoch) {
	n.Step() // the host may call back
	n.revoked.Store(uint64(epoch))
	n.revocations.Add(1)
}

func (n *rigNode) View() route.View { return route.View{Ring: n.ring} }
func (n *rigNode) Up(name string) bool {
	return name != n.name && !n.isDown.Load() && !n.all[name].isDown.Load()
}
func (n *rigNode) SuspectUntilPong(string)          {}
func (n *rigNode) Speaks(string, peer.Version) bool { return true }
func (n *rigNode) Presence(string) peer.Presence    { return peer.Silent }
func (n *rigNode) MayBePaused(string) bool          { return false }
func (n *rigNode) IsReconnecting() bool             { return false }
func (n *rigNode) ContactEpoch() int64              { return 0 }

func (n *rigNode) Call(to string, _ peer.Class, _ uint8, body []byte, _ time.Time, done func(peer.Reply)) {
	n.jobs.Go(func() {
		if n.Up(to) {
			n.all[to].Serve(n.name, body, answerer(done))
		} else {
			answerer(done).Fail(peer.CodeClosed, "it is down")
		}
	})
}

type answerer func(peer.Reply)

func (a answerer) Reply(body []byte)  { a(peer.Reply{Body: body}) }
func (a answerer) Delayed(peer.Delay) {}

func (a answerer) Fail(code peer.Code, text string) {
	a(peer.Reply{Err: &peer.RemoteError{Code: code, Text: text}})
}
