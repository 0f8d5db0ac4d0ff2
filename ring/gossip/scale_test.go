package gossip

import (
	"flag"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// `make scale-ring` measures with these; docs/design/ring.md has the figures.
var (
	scaleMembers    = flag.Int("gossip.members", 40, "how many members TestScale has")
	scalePartitions = flag.Int("gossip.partitions", 256, "and into how many partitions their ring is divided")
)

// grownHistory returns the history of members that joined one after the other, each as soon as
// the one before it had its share.
func grownHistory(t *testing.T, members, partitions int) (h *ring.History, replayer ring.Replayer) {
	var r *ring.Ring
	last := uint64(0)
	add := func(e ring.Event) {
		last++
		e.ID, e.Time, e.Slots = ring.EventID(last), hlc.Timestamp(last), ring.JoinRanges(e.Slots)
		var err error
		if h, err = h.With(e); err == nil {
			r, err = replayer.Replay(h)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	add(ring.Event{Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: partitions, Layout: ring.LayoutEven}})
	ready := func(name string, of []ring.Assignment) {
		e := ring.Event{Kind: ring.Ready, Name: name}
		for _, a := range of {
			e.Since, e.Slots = a.Since, append(e.Slots, a.Range)
		}
		if len(of) > 0 {
			add(e)
		}
	}
	for i := 1; i <= members; i++ {
		o := new(bubble).options(i)
		add(ring.Event{Kind: ring.Join, Name: o.Self.Name, Actor: o.Self.Actor, Weight: 1})
		for r.Changing() {
			ready(o.Self.Name, r.PendingOf(o.Self.Name))
			if moves := r.Moves(); len(moves) > 0 {
				add(ring.Event{Kind: ring.Handover, Name: o.Self.Name, Moves: moves[:min(len(moves), ring.MaxMoves)]})
			}
			ready(o.Self.Name, r.Confirming(o.Self.Name))
		}
	}
	return h, replayer
}

// heap returns the bytes that are in use.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// cpuTime returns the CPU time that this process has used.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// The ring without gossip: the size of its history and slot table, and the time of a replay.
func TestScaleOfARing(t *testing.T) {
	members := *scaleMembers
	before, began := heap(), cpuTime()
	h, replayer := grownHistory(t, members, *scalePartitions)
	t.Logf("%d members that joined one after the other, %d partitions: %d events of %d kB, each replayed in %v",
		members, *scalePartitions, h.Len(), len(h.Encoded())>>10, ((cpuTime() - began) / time.Duration(h.Len())).Round(time.Microsecond))
	t.Logf("memory of the history, the slot table and the replayer: %d kB", (heap()-before)>>10)
	began = cpuTime()
	r, err := ring.Replay(h)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("all events replayed: %v", (cpuTime() - began).Round(time.Millisecond))
	before = heap()
	runtime.KeepAlive(r)
	r = nil
	t.Logf("memory of the slot table: %d kB", (before-heap())>>10)
	more, err := h.With(ring.Event{ID: 1 << 40, Time: 1 << 40, Kind: ring.Join, Name: "one more", Actor: 1, Weight: 1})
	if err != nil {
		t.Fatal(err)
	}
	began = cpuTime()
	if r, err = replayer.Replay(more); err != nil || len(r.PendingOf("one more")) == 0 {
		t.Fatalf("one more joins, and has nothing to get, or %v", err)
	}
	t.Logf("one more joins: %v", (cpuTime() - began).Round(10*time.Microsecond))
}

// A large cluster with real gossip and real rings, on an in-memory network. Time is virtual, so
// computation takes none. All members restart at once, one more joins, and the network is split
// in halves for a minute. After each step all members must soon agree.
func TestScale(t *testing.T) {
	testenv.Medium(t)
	members := *scaleMembers
	began := time.Now()
	history, replayed := grownHistory(t, members, *scalePartitions)
	t.Logf("history of %d members: %d events, %d bytes, made in %v", members, history.Len(), len(history.Encoded()), time.Since(began).Round(time.Millisecond))
	before := heap()
	inBubble(t, func(b *bubble) {
		metas := map[string]Meta{}
		for i := 1; i <= members; i++ {
			m := b.options(i, 1, 2, 3).Self
			m.Cluster, m.GossipAddr = history.Cluster(), gossipAddr(i)
			metas[m.Name] = m
		}
		known, err := encodeMembers(metas)
		if err != nil {
			t.Fatal(err)
		}
		var nodes []*node
		for i := 1; i <= members; i++ {
			o := b.options(i, 1, 2, 3)
			o.Store = &memStore{data: map[string][]byte{historyKey: history.Encoded(), membersKey: known}}
			o.replayed = replayed
			nodes = append(nodes, b.start(i, o))
		}
		b.report("all have started at once, and see each other", nodes, 5*time.Minute)
		t.Logf("memory: %d kB a member", (heap()-before)/int64(members)>>10)

		time.Sleep(time.Minute) // the traffic of the start is over
		sent := b.net.Sent()
		time.Sleep(time.Minute)
		t.Logf("at rest a member sends %d bytes a second", (b.net.Sent()-sent)/60/int64(members))

		nodes = append(nodes, b.start(members+1, b.options(members+1, 1, 2, 3)))
		b.report("one more has joined, and all know it", nodes, 5*time.Minute)

		var sides [2][]string
		for i := range nodes {
			sides[i%2] = append(sides[i%2], host(i+1))
		}
		b.net.Partition(sides[0], sides[1])
		within(t, time.Minute, "the cut is seen", func() bool { return nodes[0].View().NumAlive() == len(sides[0]) })
		for _, n := range nodes[:2] {
			if err := n.Add(ring.Event{Kind: 77}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		b.net.Heal()
		b.report("the halves have met again, and all agree", nodes, 5*time.Minute)

		var ends sync.WaitGroup
		for _, n := range nodes {
			ends.Go(n.stop)
		}
		ends.Wait()
	})
}

// report waits until all nodes agree, and prints how long that took and how much was sent.
func (b *bubble) report(what string, nodes []*node, limit time.Duration) {
	b.t.Helper()
	sent, began := b.net.Sent(), cpuTime()
	at := 0 // the first that may not agree yet
	took := within(b.t, limit, what, func() bool {
		want := nodes[len(nodes)-1].View().History.Digest()
		for range nodes {
			if v := nodes[at].View(); v.History.Digest() != want || v.NumAlive() != len(nodes) {
				return false
			}
			at = (at + 1) % len(nodes)
		}
		return true
	})
	b.t.Logf("%s: after %v; each has sent %d kB (%v of processor time)", what,
		took.Round(10*time.Millisecond), (b.net.Sent()-sent)/int64(len(nodes))>>10, (cpuTime() - began).Round(time.Millisecond))
}
