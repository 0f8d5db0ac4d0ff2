package gossip

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// Harmful or meaningless membership changes are refused, with the reason.
func TestChangesThatAreRefused(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1 := b.start(1, b.options(1))
		n1.mustJoin()
		within(t, 5*time.Second, "n1 runs", func() bool { return !errors.Is(n1.Change(Change{}), ErrNotRunning) })
		refused := func(why string, c Change) {
			t.Helper()
			var r *RefusedError
			if err := n1.Change(c); !errors.As(err, &r) || !strings.Contains(err.Error(), why) {
				t.Errorf("%+v: %v, want it refused as %q", c, err, why)
			}
		}
		n2, n3 := b.start(2, b.options(2, 1)), b.start(3, b.options(3, 1))
		n2.mustJoin()
		n3.mustJoin()
		within(t, 5*time.Second, "three nodes agree", func() bool { return agree(n1, n2, n3) })
		refused("these are n1, n2, n3", Change{Kind: ring.Leave, Name: "n7"})
		refused("keeps 3 copies", Change{Kind: ring.Leave, Name: "n2"})
		refused("is alive", Change{Kind: ring.Remove, Name: "n2"})
		refused("cannot remove itself", Change{Kind: ring.Remove, Name: "n1"})
		refused("no replacement of n2 is pending", Change{Kind: ring.Replace, Name: "n2", To: "n2"})
		refused("n3 is a member already", Change{Kind: ring.Replace, Name: "n2", To: "n3"})
		for _, to := range []string{"n9", "n2"} { // a replacement is planned, then cancelled
			if err := n1.Change(Change{Kind: ring.Replace, Name: "n2", To: to}); err != nil {
				t.Errorf("replace n2 by %s: %v", to, err)
			}
		}
		refused("no replacement of n2 is pending", Change{Kind: ring.Replace, Name: "n2", To: "n2"})
		refused("already", Change{Kind: ring.Set, Name: "n2", Weight: 1})
		if err := n1.Change(Change{Kind: ring.Leave, Name: "n2", Force: true}); err != nil {
			t.Error(err)
		}
		refused("is leaving already", Change{Kind: ring.Set, Name: "n2", Weight: 2})
		if err := n1.Change(Change{Kind: ring.Leave, Name: "n2"}); err != nil {
			t.Errorf("said once more: %v", err)
		}
		stopAll(n1, n2, n3)
	})
}

// If two nodes are dead, neither is removed unless some node can stand in for the other.
func TestRemoveWhereAnotherIsDown(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var nodes []*node
		for i := 1; i <= 4; i++ {
			o := b.options(i)
			if i > 1 {
				o = b.options(i, 1)
			}
			nodes = append(nodes, b.start(i, o))
			nodes[i-1].mustJoin()
		}
		n1 := nodes[0]
		within(t, 5*time.Second, "four nodes agree", func() bool { return agree(nodes...) })
		nodes[2].stop()
		nodes[3].stop()
		within(t, 30*time.Second, "two are dead", func() bool { return sees(n1, "n3", false)() && sees(n1, "n4", false)() })
		if err := n1.Change(Change{Kind: ring.Remove, Name: "n4", W: 2}); err == nil || !strings.Contains(err.Error(), "n3 is down as well") {
			t.Errorf("the first is removed: %v", err)
		}
		if err := n1.Change(Change{Kind: ring.Remove, Name: "n4", W: 2, Force: true}); err != nil {
			t.Errorf("with force: %v", err)
		}
		stopAll(n1, nodes[1])
	})
}

// The first member that a removed node meets tells it that it was removed. The node does
// not start a second time, but an empty data directory may have its name.
func TestARemovedNodeIsTold(t *testing.T) {
	inBubble(t, func(b *bubble) {
		n1, n2, n3 := b.three()
		n3.stop()
		within(t, 30*time.Second, "n3 is dead", sees(n1, "n3", false))
		if err := n1.Add(ring.Event{Kind: ring.Remove, Name: "n3", By: 1001}); err != nil {
			t.Fatal(err)
		}
		var gone *RemovedError
		if err := b.start(3, n3.opts).fails(); !errors.As(err, &gone) || gone.Left() || gone.By != "n1" {
			t.Errorf("n3 ended with %v", err)
		}
		if _, err := New(n3.opts); !errors.As(err, &gone) {
			t.Errorf("n3 starts again: %v", err)
		}
		o := b.options(3, 1)
		o.Self.Actor = 2003
		n3 = b.start(3, o)
		n3.mustJoin()
		within(t, 5*time.Second, "they agree", func() bool { return agree(n1, n2, n3) })
		stopAll(n1, n2, n3)
	})
}
