package antientropy

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

func TestSources(t *testing.T) {
	for _, tc := range []struct{ width, present, w, want int }{
		{3, 3, 2, 2},
		{3, 3, 3, 1},
		{3, 3, 1, 3},
		{3, 2, 2, 2}, // one lost its data: some acknowledged writes have one copy left
		{3, 2, 3, 1},
		{3, 1, 2, 1},
		{1, 1, 2, 1},
		{5, 4, 3, 3},
		{0, 0, 2, 0},
	} {
		p := &ring.Preference{Owners: make([]string, tc.present), Width: tc.width}
		if got := sourcesNeeded(p, tc.w); got != tc.want {
			t.Errorf("%d of %d owners present, W=%d: %d sources, want %d", tc.present, tc.width, tc.w, got, tc.want)
		}
	}
}

// During a handover, the Rebalancer needs enough owners of each group, and no more than that.
func TestSourcesInEachGroup(t *testing.T) {
	p := &ring.Preference{Owners: []string{"a", "b", "c", "d", "e"}, Width: 3, Groups: []ring.Group{
		{Owners: []string{"a", "b", "c"}, Width: 3}, {Owners: []string{"a", "d", "e"}, Width: 3},
	}}
	for _, tc := range []struct {
		owners []string
		w      int
		want   bool
	}{
		{[]string{"a", "b", "d"}, 2, true},
		{[]string{"b", "c", "d", "e"}, 2, true},
		{[]string{"a", "b", "c"}, 2, false},
		{[]string{"b", "d"}, 2, false},
		{[]string{"a"}, 3, false}, // a strict write takes only a majority, at a node with another W
		{[]string{"a", "b", "c", "d"}, 1, false},
	} {
		if got := enoughSources(p, tc.w, tc.owners); got != tc.want {
			t.Errorf("%v at W=%d: %v, want %v", tc.owners, tc.w, got, tc.want)
		}
	}
}

// scanHookPeers wraps Peers, and calls scan before it sends a scan. An error fails the scan.
type scanHookPeers struct {
	Peers
	scan func(to string) error
}

func (w scanHookPeers) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	if kind == peer.KindScan || kind == peer.KindRows {
		if err := w.scan(to); err != nil {
			done(peer.Reply{Err: err})
			return
		}
	}
	w.Peers.Call(to, class, kind, body, deadline, done)
}

// rebalance runs a node's Rebalancer until it owns all its pending slots.
func (m *testNode) rebalance(t *testing.T, scan func(to string) error) *Rebalancer {
	take := NewRebalancer(RebalancerOptions{Self: m.name, W: 2, MaxRequestTime: time.Second}, m.Replica, scanHookPeers{m.peers, scan}, m.all, m.exchange)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var run sync.WaitGroup
	run.Go(func() {
		if err := take.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	for len(m.all.View().Ring.PendingOf(m.name)) > 0 && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	if ctx.Err() != nil {
		t.Errorf("%s has not taken over its pending slots: %+v", m.name, take.Progress())
	}
	cancel()
	run.Wait()
	return take
}

// A joiner ends up with every cell that any owner holds, although it pulls each range from one
// owner only, and although some cells change after they were pulled.
func TestRebalancerPullsEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		o.scatter(rand.New(rand.NewPCG(1, 1)), 500)
		n4 := o.join()
		n4.start()
		var once sync.Once
		minter := newMinter(103)
		var late []wire.KeyedCell
		take := n4.rebalance(t, func(string) error {
			once.Do(func() {
				for i := range 200 { // on any owner, before or after their page was pulled
					late = append(late, wire.KeyedCell{Key: testKey(i), Cell: minter.write(t, nil, version.Write{Value: []byte("late")})})
					o.nodes[i%3].put(late[i])
				}
			})
			return nil
		})
		for _, kc := range late {
			got, err := n4.Get(kc.Key)
			if err != nil {
				t.Fatal(err)
			}
			if o.View().Ring.Lookup(kc.Key.Slot).Role(n4.name) == ring.Owner && celltest.Merge(got, kc.Cell) != got {
				t.Errorf("n4 owns %s, and lacks what one of its owners had", kc.Key.Key)
			}
		}
		owned := 0
		for slot := range uint16(16384) {
			if o.View().Ring.Lookup(slot).Role(n4.name) == ring.Owner {
				owned++
			}
		}
		if p := take.Progress(); owned == 0 || p.Slots != owned || p.Pulled != owned || p.Cells == 0 {
			t.Errorf("owns %d slots, its progress is %+v", owned, p)
		}
		o.awaitInSync(30 * time.Second)
		o.checkConverged()
	})
}

// A transfer that fails resumes where it stopped.
func TestRebalancerResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 1)
		defer o.close()
		const cells = 20_000
		o.load(cells)
		n2 := o.join()
		n2.start()
		calls, fails := 0, 0
		var mu sync.Mutex
		take := n2.rebalance(t, func(string) error {
			mu.Lock()
			defer mu.Unlock()
			if calls++; calls%2 == 0 {
				fails++
				return errors.New("lost on the way")
			}
			return nil
		})
		if fails == 0 || take.Progress().Cells != cells {
			t.Errorf("%d of %d calls failed; %d cells were received, of %d", fails, calls, take.Progress().Cells, cells)
		}
		o.checkConverged()
	})
}

// A node that cannot reach as many owners as W demands takes over no slot.
func TestRebalancerWaitsForOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := startCluster(t, 3)
		defer o.close()
		o.scatter(rand.New(rand.NewPCG(1, 1)), 100)
		o.awaitInSync(30 * time.Second)
		n4 := o.join()
		n4.start()
		o.net.Cut("n4", "n1")
		o.net.Cut("n4", "n2")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		take := NewRebalancer(RebalancerOptions{Self: "n4", W: 2, MaxRequestTime: time.Second}, n4.Replica, n4.peers, allOthersDead{o}, n4.exchange)
		if err := take.Run(ctx); err != nil {
			t.Error(err)
		}
		for _, r := range o.View().Ring.Ranges() {
			if r.Preference.Role("n4") == ring.Owner {
				t.Fatalf("n4 owns %v, having reached n3 alone", r.Range)
			}
		}
		o.net.Heal()
		n4.rebalance(t, func(string) error { return nil })
		o.awaitInSync(30 * time.Second)
		o.checkConverged()
	})
}

// allOthersDead is a membership in which gossip considers all other members dead, so that they need not
// confirm anything.
type allOthersDead struct{ *testCluster }

func (a allOthersDead) View() *gossip.View {
	v := *a.testCluster.View()
	v.Alive = nil
	return &v
}

// returningPeers wraps Peers: one peer is down until another peer is called.
type returningPeers struct {
	Peers
	name string
	back atomic.Bool
}

func (p *returningPeers) Up(name string) bool { return name != p.name || p.back.Load() }

func (p *returningPeers) Call(_ string, _ peer.Class, _ uint8, _ []byte, _ time.Time, done func(peer.Reply)) {
	p.back.Store(true)
	done(peer.Reply{})
}

// A member that comes back during broadcastHistory has not confirmed that its older writes have
// ended. The caller has to wait as if the member was down.
func TestBarrierWaitsForMissedMember(t *testing.T) {
	o := newCluster(t, 4)
	v := &gossip.View{Ring: o.View().Ring, Alive: map[string]bool{"n1": true, "n3": true, "n4": true}}
	peers := &returningPeers{name: "n2"} // checked first, before any call
	if all, err := broadcastHistory(t.Context(), peers, v, "n1", v.Ring.Members(), nil); all || err != nil {
		t.Errorf("n2 was away when all were told: everybody %v, %v", all, err)
	}
	if all, err := broadcastHistory(t.Context(), peers, v, "n1", v.Ring.Members(), nil); !all || err != nil {
		t.Errorf("n2 is back: everybody %v, %v", all, err)
	}
}
