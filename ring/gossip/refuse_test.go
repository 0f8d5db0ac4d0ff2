package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// A joiner that asked for settings that the cluster does not have is told so, and leaves no
// trace. Defaults do not count as asked for.
func TestMismatch(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1 := b.start(1, b.options(1))
		n1.mustJoin()
		o := b.options(2, 1)
		o.Want.N, o.Want.Partitions = 5, 64
		o.Explicit = Explicit{N: true, Placement: true}
		err := b.start(2, o).fails()
		var mismatch *MismatchError
		if !errors.As(err, &mismatch) || len(mismatch.Fields) != 1 {
			t.Fatalf("got %v", err)
		}
		const text = "the cluster was made with --n 3, this node was asked for --n 5: these are fixed when a cluster is made; start the node with --n 3, or without --n"
		if err.Error() != text {
			t.Errorf("got  %s\nwant %s", err, text)
		}
		o.Explicit = Explicit{N: true, Partitions: true}
		if err := b.start(2, o).fails(); !strings.Contains(err.Error(), "start the node with --n 3 --partitions 256, or without --n --partitions") {
			t.Errorf("got %s", err)
		}
		if n := n1.View().History.Len(); n != 2 {
			t.Errorf("the history has %d events", n)
		}
		o.Explicit = Explicit{}
		n2 := b.start(2, o)
		n2.mustJoin()
		within(t, 5*time.Second, "they agree", func() bool { return agree(n1, n2) })
		n2.stop()

		n2.opts.Explicit.N = true
		if _, err := New(n2.opts); !errors.As(err, &mismatch) {
			t.Errorf("restarted with another n: got %v", err)
		}
		n1.stop()
	})
}

// A joiner may give the cluster's --tokens without its --placement.
func TestTokensAlone(t *testing.T) {
	cluster := ring.Config{N: 3, Placement: ring.PlacementTokens, Partitions: ring.Slots, Tokens: 128}
	o := Options{Want: ring.Config{N: 3, Placement: ring.PlacementEqual, Partitions: 256}, Explicit: Explicit{Tokens: 128}}
	if err := o.checkSettings(cluster); err != nil {
		t.Errorf("as many as the cluster's: %v", err)
	}
	o.Explicit.Tokens = 16
	if err := o.checkSettings(cluster); err == nil || !strings.Contains(err.Error(), "asked for --tokens 16:") {
		t.Errorf("others than the cluster's: %v", err)
	}
	if err := o.checkSettings(o.Want); err != nil {
		t.Errorf("a cluster without tokens: %v", err)
	}
}

// A new node that is incompatible with a member exits, and leaves no trace. A compatible node
// joins, and then all members know which versions it speaks.
func TestIncompatibleJoiner(t *testing.T) {
	inBubble(t, func(b *bubble) {
		speaking := func(i int, oldest, newest uint8, seeds ...int) Options {
			o := b.options(i, seeds...)
			o.Self.Oldest, o.Self.Newest = oldest, newest
			o.CheckCompatible = func(m Meta) error {
				if m.Newest < oldest {
					return errors.New(m.Name + " is too old")
				}
				return nil
			}
			return o
		}
		n1 := b.start(1, speaking(1, 1, 2))
		n1.mustJoin()
		if err := b.start(2, speaking(2, 3, 4, 1)).fails(); err.Error() != "n1 is too old" {
			t.Errorf("got %v", err)
		}
		if n := n1.View().History.Len(); n != 2 {
			t.Errorf("the history has %d events", n)
		}
		n2 := b.start(2, speaking(2, 2, 3, 1))
		n2.mustJoin()
		within(t, 5*time.Second, "they agree", func() bool { return agree(n1, n2) && n1.View().Alive["n2"] })
		for _, n := range []*node{n1, n2} {
			if v := n.View(); !v.Speaks(2) || v.Speaks(3) {
				t.Errorf("%s: members speak %+v", n.opts.Self.Name, v.Members)
			}
		}
		stopAll(n1, n2)
	})
}

// Once a member requires a version, a new node that speaks only older ones is refused, also
// after all members have restarted or that member has left. An older node that is a member
// already goes on, and may restart.
func TestRequiredVersion(t *testing.T) {
	inBubble(t, func(b *bubble) {
		speaking := func(i int, oldest, newest uint8, seeds ...int) Options {
			o := b.options(i, seeds...)
			o.Self.Oldest, o.Self.Newest = oldest, newest
			o.CheckCompatible = func(m Meta) error {
				if m.Oldest > newest {
					return fmt.Errorf("%s needs version %d", m.Name, m.Oldest)
				}
				return nil
			}
			return o
		}
		var needs atomic.Bool
		o := speaking(1, 2, 3)
		risen := make(chan struct{}, 1)
		o.RequiredVersionRaised = risen
		o.RequiredVersion = func() uint8 {
			if needs.Load() {
				return 3
			}
			return 0
		}
		n1, n2, old := b.start(1, o), b.start(2, speaking(2, 2, 3, 1)), b.start(3, speaking(3, 1, 2, 1))
		for _, n := range []*node{n1, n2, old} {
			n.mustJoin()
		}
		within(t, 5*time.Second, "they agree", func() bool { return agree(n1, n2, old) })
		needs.Store(true)
		risen <- struct{}{}
		synctest.Wait()
		if n1.View().Members["n1"].Oldest != 3 {
			t.Error("older nodes are not barred at once")
		}
		raised := func() bool { return old.View().Members["n1"].Oldest == 3 && old.View().Members["n2"].Oldest == 3 }
		within(t, 5*time.Second, "everybody knows", raised)

		stopAll(n1, n2, old)
		n1.opts.RequiredVersion = nil
		n1, n2, old = b.start(1, n1.opts), b.start(2, n2.opts), b.start(3, old.opts)
		within(t, 15*time.Second, "they agree again", func() bool { return agree(n1, n2, old) && raised() })
		n1.stop()
		if err := b.start(4, speaking(4, 1, 2, 2)).fails(); err.Error() != "n2 needs version 3" {
			t.Errorf("got %v", err)
		}
		n5 := b.start(5, speaking(5, 2, 3, 2))
		n5.mustJoin()
		within(t, 5*time.Second, "the new one says so too", func() bool { return old.View().Members["n5"].Oldest == 3 })
		stopAll(n2, old, n5)
	})
}

// Two clusters never merge: not if a seed belongs to the other one, and not if a node of
// one takes over an address that the other knows.
func TestTwoFounders(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1, n2 := b.start(1, b.options(1)), b.start(2, b.options(2))
		n1.mustJoin()
		n2.mustJoin()
		n2.stop()
		n2.opts.Seeds = []string{gossipAddr(1)}
		err := b.start(2, n2.opts).fails()
		var foreign *ForeignError
		if !errors.As(err, &foreign) || !errors.Is(err, ring.ErrForeignCluster) || !strings.Contains(err.Error(), "new --data-dir") {
			t.Errorf("got %v", err)
		}

		// In a cluster of two, the foreign seed is only reported.
		n2.opts.Seeds = nil
		n2 = b.start(2, n2.opts)
		n3 := b.start(3, b.options(3, 2))
		n3.mustJoin()
		within(t, 5*time.Second, "they agree", func() bool { return agree(n2, n3) })
		stopAll(n2, n3)
		n3.opts.Seeds = []string{gossipAddr(1)}
		n3 = b.start(3, n3.opts)
		time.Sleep(time.Minute)
		if v := n1.View(); len(v.Ring.Members()) != 1 || len(v.Members) != 1 {
			t.Errorf("the first cluster has grown: %v", v.Members)
		}
		if v := n3.View(); len(v.Ring.Members()) != 2 || v.Alive["n1"] || v.Alive["n2"] {
			t.Errorf("the second cluster has changed: %v", v.Alive)
		}

		// n1 moves to where n2 was: n3 tries that address, and is refused.
		n1.stop()
		n1 = b.start(2, n1.opts)
		time.Sleep(time.Minute)
		if v := n1.View(); len(v.Ring.Members()) != 1 || len(v.Alive) != 1 {
			t.Errorf("the first cluster has grown: %v", v.Alive)
		}
		if v := n3.View(); v.Alive["n2"] {
			t.Error("a node of another cluster is taken for n2")
		}
		stopAll(n1, n3)
	})
}

// A new node cannot take the name of a live member.
func TestNameTaken(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1, n2, n3 := b.three()
		o := b.options(2, 1)
		o.Self.Actor, o.Self.Addr = 77, host(4)+":7379"
		impostor := b.start(4, o)
		down := 0
		for range 200 {
			time.Sleep(50 * time.Millisecond)
			if text := impostor.Waiting(); strings.Contains(text, "cluster init") {
				t.Fatalf("there is a cluster, and the other n2 says %s", text)
			}
			if !agree(n1, n2, n3) {
				down++
			}
		}
		err := impostor.fails()
		var taken *NameTakenError
		if !errors.As(err, &taken) || taken.Actor != 1002 || taken.Addr != gossipAddr(2) {
			t.Errorf("got %v", err)
		}
		if down > 0 {
			t.Errorf("the other n2 disturbed the cluster at %d of 200 looks", down)
		}
		if n := n1.View().History.Len(); n != 4 {
			t.Errorf("the history has %d events", n)
		}
		stopAll(n1, n2, n3)
	})
}

// A member that comes back under its name with an empty data directory takes its place
// again, at its old address or at another one.
func TestWiped(t *testing.T) {
	for name, at := range map[string]int{"same address": 2, "other address": 9} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				n1, n2, n3 := b.three()
				n2.crash()
				o := b.options(2, 1)
				o.Self.Actor = 2002
				wiped := b.start(at, o)
				wiped.mustJoin()
				within(t, 15*time.Second, "they agree", func() bool { return agree(n1, wiped, n3) })
				m, _ := n1.View().Ring.Member("n2")
				if m.Actor != 2002 || len(n1.View().Ring.Members()) != 3 || n3.View().Members["n2"].Actor != 2002 {
					t.Errorf("n2 is %+v", m)
				}
				if len(n3.View().Ring.PendingOf("n2")) == 0 {
					t.Error("n2 does not come again to what it had")
				}
				// The old data directory turns up again: its place is taken.
				err := b.start(5, n2.opts).fails()
				var taken *NameTakenError
				if !errors.As(err, &taken) || taken.Actor != 2002 || !strings.Contains(err.Error(), "empty --data-dir") {
					t.Errorf("the old n2: got %v", err)
				}
				within(t, 15*time.Second, "they agree", func() bool { return agree(n1, wiped, n3) })
				stopAll(n1, wiped, n3)
			})
		})
	}
}

// Two new nodes with the same name join at the same time, through different members that
// cannot talk to each other: one of the new nodes has to go.
func TestTwoJoinersOfOneName(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1, n2, n3 := b.three()
		b.net.Partition([]string{host(1), host(4)}, []string{host(2), host(3), host(5)})
		time.Sleep(5 * time.Second)
		o4, o5 := b.options(4, 1), b.options(4, 2)
		o5.Self.Actor, o5.Self.Addr = 77, host(5)+":7379"
		a := b.start(4, o4)
		a.mustJoin()
		time.Sleep(time.Second)
		c := b.start(5, o5)
		c.mustJoin()
		time.Sleep(30 * time.Second)
		b.net.Heal()
		err := a.fails()
		var taken *NameTakenError
		if !errors.As(err, &taken) || taken.Actor != 77 {
			t.Errorf("got %v", err)
		}
		within(t, 15*time.Second, "the others agree", func() bool { return agree(n1, n2, n3, c) })
		stopAll(n1, n2, n3, c)
	})
}

func TestRenamed(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1 := b.start(1, b.options(1))
		n1.mustJoin()
		n1.stop()
		n1.opts.Self.Name = "other"
		_, err := New(n1.opts)
		var renamed *RenamedError
		if !errors.As(err, &renamed) || !strings.Contains(err.Error(), "--name n1") {
			t.Errorf("got %v", err)
		}
	})
}

// A member that is started under the name of another one is told its own name, and not to give
// up its data.
func TestStartedUnderAnotherMembersName(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1 := b.start(1, b.options(1))
		n1.mustJoin()
		n2 := b.start(2, b.options(2, 1))
		n2.mustJoin()
		n2.stop()
		n1.stop()
		n2.opts.Self.Name = "n1"
		_, err := New(n2.opts)
		if want := `belongs to the member "n2", not to "n1": start it with --name n2`; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	})
}

// A copy of a data directory is refused under another name, even if its history was left
// out.
func TestSameActorTwice(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1 := b.start(1, b.options(1))
		o := b.options(2, 1)
		o.Self.Actor = 1001
		err := b.start(2, o).fails()
		var renamed *RenamedError
		if !errors.As(err, &renamed) || renamed.Was != "n1" {
			t.Errorf("got %v", err)
		}
		n1.stop()
	})
}

// Joiners wait for a member to answer, for as long as it takes; two joiners
// that only know each other make no cluster.
func TestJoinersWait(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n2, n3 := b.start(2, b.options(2, 3, 1)), b.start(3, b.options(3, 2, 1))
		time.Sleep(5 * time.Minute)
		for _, n := range []*node{n2, n3} {
			if v := n.View(); v.Ring != nil || v.History != nil || len(v.Alive) > 0 {
				t.Errorf("%s sees %+v", n.opts.Self.Name, v)
			}
			if err := n.Add(ring.Event{Kind: 77}); !errors.Is(err, ErrNotJoined) {
				t.Errorf("got %v before the join", err)
			}
			if _, err := n.Merge(nil); !errors.Is(err, ErrNotJoined) {
				t.Errorf("got %v before the join", err)
			}
		}
		n1 := b.start(1, b.options(1, 1)) // its only seed is itself
		if err := n1.Init(b.t.Context()); err != nil {
			t.Fatal(err)
		}
		within(t, 10*time.Second, "three agree", func() bool { return n1.View().Ring != nil && agree(n1, n2, n3) })
		stopAll(n1, n2, n3)
	})
}

// A joiner stops at once when told to.
func TestJoinerStops(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.net.Cut(host(1), host(2))
		n1, n2 := b.start(1, b.options(1)), b.start(2, b.options(2, 1))
		time.Sleep(time.Second)
		stopAll(n2, n1)
	})
}

// A member that is started with another weight keeps its own, and says so.
func TestWeightOfAMember(t *testing.T) {
	inBubble(t, func(b *bubble) {
		o := b.options(1)
		n := b.start(1, o)
		n.mustJoin()
		n.stop()
		for _, weight := range []int{1, 2} {
			var said bytes.Buffer
			o := n.opts
			o.Weight, o.Explicit.Weight, o.Logger = weight, true, slog.New(slog.NewTextHandler(&said, nil))
			if _, err := New(o); err != nil {
				t.Fatal(err)
			}
			if got := strings.Contains(said.String(), "dynaring cluster set"); got != (weight == 2) {
				t.Errorf("--weight %d: it says %q", weight, said.String())
			}
		}
	})
}
