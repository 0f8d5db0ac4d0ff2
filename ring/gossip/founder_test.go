package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/paxos"
	"github.com/dynaring/dynaring/storage/testenv"
)

// all starts n new nodes that know of each other and of themselves.
func (b *bubble) all(n int) (nodes []*node) {
	b.t.Helper()
	var list []int
	for i := 1; i <= n; i++ {
		list = append(list, i)
	}
	for i := 1; i <= n; i++ {
		nodes = append(nodes, b.start(i, b.options(i, list...)))
	}
	return nodes
}

// init founds the cluster at a node.
func (n *node) init(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(n.t.Context(), limit)
	defer cancel()
	return n.Init(ctx)
}

// All nodes are told to found the cluster at the same time, and later again.
func TestInitEverywhere(t *testing.T) {
	inBubble(t, func(b *bubble) {
		nodes := b.all(5)
		time.Sleep(3 * time.Second)
		for _, n := range nodes {
			if text := n.Waiting(); !strings.Contains(text, "dynaring cluster init -a "+n.opts.Self.Addr) {
				t.Errorf("%s waits for %q", n.opts.Self.Name, text)
			}
		}
		var inits sync.WaitGroup
		for range 2 {
			for _, n := range nodes {
				inits.Go(func() {
					if err := n.init(time.Minute); err != nil {
						t.Errorf("%s: %v", n.opts.Self.Name, err)
					}
				})
			}
			inits.Wait()
		}
		within(t, 5*time.Second, "five agree", func() bool { return agree(nodes...) })
		stopAll(nodes...)
	})
}

// The founder's first ring has every new node of its site that answers as an owner, so that it never
// acknowledges a write alone.
func TestInitFoundsWithAllThatAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		change func(i int, o *Options)
		want   string
	}{
		"all are listed":       {func(int, *Options) {}, "n1 n2 n3"},
		"one is not started":   {func(_ int, o *Options) { o.Seeds = append(o.Seeds, gossipAddr(4)) }, "n1 n2 n3"},
		"only n1 is listed":    {func(_ int, o *Options) { o.Seeds = o.Seeds[:1] }, "n1 n2 n3"},
		"n1 is not listed":     {func(_ int, o *Options) { o.Seeds = o.Seeds[1:] }, "n1 n2 n3"},
		"n3 is of a next site": {func(i int, o *Options) { o.Site = []string{"east", "", "west"}[i-1] }, "n1 n2"},
		"n3 is a stale copy":   {func(i int, o *Options) { o.HasStaleData = i == 3 }, "n1 n2"},
		"all are stale copies": {func(_ int, o *Options) { o.HasStaleData = true }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				var nodes []*node
				for i := 1; i <= 3; i++ {
					o := b.options(i, 1, 2, 3)
					o.Weight, o.Zone = i, fmt.Sprint("zone", i)
					c.change(i, &o)
					nodes = append(nodes, b.start(i, o))
				}
				defer stopAll(nodes...)
				time.Sleep(3 * time.Second)
				if err := nodes[0].init(time.Minute); err != nil || !nodes[0].HasFounded() {
					t.Fatalf("n1 has not founded the cluster: %v", err)
				}
				within(t, 5*time.Second, "n2 joins", func() bool { return nodes[1].View().Ring != nil })
				first, err := ring.Replay(acceptedEvent(t, nodes))
				if err != nil {
					t.Fatal(err)
				}
				if got := strings.Join(first.Names(), " "); got != c.want || first.Changing() {
					t.Errorf("the first members are %q, want %q; slots change owners: %v", got, c.want, first.Changing())
				}
				for i, m := range first.Members() {
					if m.Weight != i+1 || m.Zone != fmt.Sprint("zone", i+1) {
						t.Errorf("%s has weight %d and zone %q", m.Name, m.Weight, m.Zone)
					}
				}
			})
		})
	}
}

// The first member is the founder, which loads Redis's files. It must be the node that the operator has chosen.
func TestInitMakesItsNodeTheFirstMember(t *testing.T) {
	inBubble(t, func(b *bubble) {
		nodes := b.all(3)
		defer stopAll(nodes...)
		time.Sleep(time.Second)
		if err := nodes[1].init(time.Minute); err != nil {
			t.Fatal(err)
		}
		if first := nodes[1].View().History.Events()[1]; first.Kind != ring.Join || first.Name != "n2" {
			t.Errorf("the first member's event is %v", first)
		}
	})
}

// acceptedEvent returns the founding event that some of the nodes have voted for.
func acceptedEvent(t *testing.T, nodes []*node) (event *ring.History) {
	for _, n := range nodes {
		if err := n.onLoop(func(loop *stateLoop) error { event = cmp.Or(event, loop.voter.event); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	return event
}

// Nodes that were started with different settings found no cluster, until they are started
// with the same.
func TestInitWithOtherSettings(t *testing.T) {
	inBubble(t, func(b *bubble) {
		o := b.options(2, 1, 2)
		o.Want = ring.Config{N: 3, Placement: ring.PlacementTokens, Partitions: ring.Slots, Tokens: 64, Layout: ring.LayoutEven}
		o.Explicit.Placement = true
		n1, n2 := b.start(1, b.options(1, 1, 2)), b.start(2, o)
		const asks, objects = "it would have --n 3 --placement equal --partitions 256", "other settings were given to n2 at "
		for range 2 {
			if err := n1.init(time.Minute); err == nil || !strings.Contains(err.Error(), asks) || !strings.Contains(err.Error(), objects) {
				t.Fatalf("got %v, want %q and %q", err, asks, objects)
			}
		}
		if err := n2.init(time.Minute); err != nil { // n1 asked for no settings, so it joins
			t.Fatal(err)
		}
		within(t, 5*time.Second, "they agree", func() bool { return agree(n1, n2) })
		if got := n1.View().Ring.Config().Flags(); got != "--n 3 --placement tokens --partitions 16384 --tokens 64" {
			t.Errorf("the cluster has %s", got)
		}
		stopAll(n1, n2)
	})
}

// The proposal of an unfinished init may already have been chosen. Another init with different
// settings founds nothing, and tells the operator why. With the same settings it completes.
func TestInitAfterOneWithOtherSettings(t *testing.T) {
	inBubble(t, func(b *bubble) {
		nodes := b.all(3)
		time.Sleep(time.Second)
		own, err := nodes[0].Gossip.opts.foundingEvent()
		if err != nil {
			t.Fatal(err)
		}
		// The others died after their promise, before they were asked to accept.
		q := vote{kind: voteAccept, ballot: paxos.Ballot{Round: 1, Proposer: nodes[0].opts.Self.Actor}, voter: voter{proposal: proposal{own, nodes[0].opts.Self.Actor}}}
		if err := nodes[0].onLoop(func(k *stateLoop) error { _, err := k.vote(&q); return err }); err != nil {
			t.Fatal(err)
		}
		again := func(want ring.Config) {
			for i, n := range nodes {
				n.crash()
				n.opts.Want, n.opts.Explicit.Placement = want, true
				nodes[i] = b.start(i+1, n.opts)
			}
			time.Sleep(time.Second)
		}
		before := nodes[0].opts.Want
		again(ring.Config{N: 3, Placement: ring.PlacementTokens, Partitions: ring.Slots, Tokens: 64, Layout: ring.LayoutEven})
		for _, n := range nodes {
			if err := n.init(time.Minute); err == nil || !strings.Contains(err.Error(), "an earlier init has begun one with --n 3 --placement equal") {
				t.Errorf("%s: %v", n.opts.Self.Name, err)
			}
		}
		again(before)
		if err := nodes[1].init(time.Minute); err != nil {
			t.Error(err)
		}
		within(t, 5*time.Second, "they agree", func() bool { return agree(nodes...) })
		stopAll(nodes...)
	})
}

// Whatever links are cut, whichever nodes die and whichever get the init, exactly one cluster
// results.
func TestInitThroughFaults(t *testing.T) {
	testenv.Medium(t)
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				rng := rand.New(rand.NewPCG(seed, 0))
				nodes := b.all(2 + rng.IntN(4))
				var inits sync.WaitGroup
				for range 30 {
					i, j := rng.IntN(len(nodes)), rng.IntN(len(nodes))
					switch n := nodes[i]; rng.IntN(5) {
					case 0, 1:
						limit := time.Duration(1+rng.IntN(5000)) * time.Millisecond
						inits.Go(func() { _ = n.init(limit) })
					case 2:
						b.net.Cut(host(i+1), host(j+1))
					case 3:
						b.net.Heal()
					case 4:
						n.crash()
						nodes[i] = b.start(i+1, n.opts)
					}
					time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
				}
				inits.Wait()
				b.net.Heal()
				if err := nodes[0].init(time.Minute); err != nil {
					t.Error(err)
				}
				within(t, time.Minute, "all agree", func() bool { return agree(nodes...) })
				stopAll(nodes...)
			})
		})
	}
}

// No node votes for a cluster that it could not join.
func TestInvalidProposalGetsNoVote(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1 := b.start(1, b.options(1, 1))
		within(t, time.Second, "it runs", n1.running.Load)
		event := foundingEvent(t, 9)
		event.Events()[0].Config.Partitions = 7
		q := vote{kind: voteAccept, ballot: paxos.Ballot{Round: 9, Proposer: 9}}
		q.event = event
		if err := n1.onLoop(func(k *stateLoop) error { _, err := k.vote(&q); return err }); !errors.Is(err, ring.ErrBadConfig) {
			t.Errorf("got %v", err)
		}
		if err := n1.init(time.Minute); err != nil {
			t.Error(err)
		}
		n1.stop()
	})
}

// A minority founds no cluster, and says which nodes are missing.
func TestInitOfAMinority(t *testing.T) {
	inBubble(t, func(b *bubble) {
		nodes := b.all(3)
		b.net.Partition([]string{host(1)}, []string{host(2), host(3)})
		err := nodes[0].init(time.Minute)
		var few *NoMajorityError
		if !errors.As(err, &few) || few.Agreed != 1 || few.Enough != 2 || len(few.Silent) != 2 {
			t.Errorf("got %v", err)
		}
		if err := nodes[1].init(time.Minute); err != nil {
			t.Error(err)
		}
		within(t, 5*time.Second, "two agree", func() bool { return agree(nodes[1], nodes[2]) })
		if nodes[0].View().Ring != nil {
			t.Error("n1 has a cluster")
		}
		b.net.Heal()
		within(t, 5*time.Second, "three agree", func() bool { return agree(nodes...) })
		stopAll(nodes...)
	})
}

// The members contact a member that lost its disk, even if it does not know any of them. They
// do not take a new node at its old address for that member.
func TestWipedMemberIsContacted(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1, n2, n3 := b.three()
		n1.crash()
		o := b.options(1)
		o.Alone, o.Self.Actor = false, 2001
		wiped := b.start(1, o)
		within(t, 15*time.Second, "they agree", func() bool { return agree(wiped, n2, n3) })
		wiped.crash()

		o = b.options(1)
		o.Alone, o.Self.Actor, o.Self.Name = false, 3001, "x1"
		other := b.start(1, o)
		time.Sleep(time.Minute)
		if other.View().Ring != nil || len(n2.View().Ring.Members()) != 3 {
			t.Error("it joined a cluster that it was not told of")
		}
		if err := other.init(time.Minute); err != nil {
			t.Error(err)
		}
		within(t, time.Minute, "both clusters know", func() bool {
			return len(other.ForeignClusters()) == 1 && len(n2.ForeignClusters()) == 1 && len(n3.ForeignClusters()) == 1
		})
		if text := n2.ForeignClusters()[0].Describe(n2.View()); !strings.Contains(text, "(n1, n2, n3)") || !strings.Contains(text, "(x1 at "+gossipAddr(1)+")") {
			t.Error(text)
		}
		for range 45 {
			time.Sleep(time.Second)
			if len(n2.ForeignClusters()) != 1 || len(n3.ForeignClusters()) != 1 || len(other.ForeignClusters()) != 1 {
				t.Fatal("it is forgotten while it is there")
			}
		}
		other.stop()
		within(t, 15*time.Second, "it is forgotten", func() bool { return len(n2.ForeignClusters()) == 0 && len(n3.ForeignClusters()) == 0 })
		stopAll(n2, n3)
	})
}

// A node that starts without seeds founds a cluster at once. If another cluster has a member of
// its name, the node must have lost its disk, and it exits. Otherwise it continues.
func TestAloneAfterLosingTheDisk(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1, n2 := b.start(1, b.options(1)), b.start(2, b.options(2, 1))
		within(t, 5*time.Second, "two agree", func() bool { return agree(n1, n2) })
		n1.crash()
		o := b.options(1)
		o.Self.Actor = 2001
		wiped := b.start(1, o)
		wiped.mustJoin()
		var foreign *ForeignError
		if err := wiped.fails(); !errors.As(err, &foreign) {
			t.Errorf("got %v", err)
		}
		o = b.options(1)
		o.Self.Actor, o.Self.Name = 3001, "x1"
		other := b.start(1, o)
		within(t, time.Minute, "they have met", func() bool { return len(other.ForeignClusters()) == 1 })
		time.Sleep(time.Minute)
		stopAll(other, n2)
	})
}

func TestNodeWithoutPlainPortNamesItsTLSAddress(t *testing.T) {
	inBubble(t, func(b *bubble) {
		opts := b.options(1, 1, 2)
		opts.Self.Addr, opts.Self.TLSAddr = "", "n1:6380"
		n := b.start(1, opts)
		time.Sleep(3 * time.Second)
		if text := n.Waiting(); !strings.HasSuffix(text, "dynaring cluster init -a n1:6380 --tls") {
			t.Errorf("it waits for %q", text)
		}
	})
}
