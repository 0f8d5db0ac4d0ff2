package driver

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// No term has both kinds of write.
func TestUpgradeEndsTheTermOfALeader(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, _, _ *rigNode) {
		old := a.lead(t)
		if a.CheckUpgrade(); a.HoldsWrites() || a.HoldsWritesIn(old) || a.Term() != old {
			t.Fatal("it has changed over beside a member of the previous release")
		}
		a.isUpgraded.Store(true)
		var all sync.WaitGroup
		for range 4 {
			all.Go(a.CheckUpgrade)
		}
		all.Wait()
		if next := a.lead(t); next != old+1 || !a.HoldsWrites() || a.HoldsWritesIn(old) || !a.HoldsWritesIn(next) {
			t.Fatalf("it leads in term %d after %d, and holds writes from %d on", next, old, a.holdsFrom.Load())
		}
		a.isUpgraded.Store(false)
		if a.CheckUpgrade(); a.HoldsWrites() || a.HoldsWritesIn(old+1) || a.Term() != old+2 {
			t.Errorf("beside an older member, it holds writes from %d on, in term %d", a.holdsFrom.Load(), a.Term())
		}
	})
}

func TestFirstClaimUpgradesWithoutANewTerm(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, _, _ *rigNode) {
		a.FinishTakeover() // this opens no slot
		a.isUpgraded.Store(true)
		if term := a.lead(t); term != 1 || !a.HoldsWritesIn(term) || a.HoldsWritesIn(0) {
			t.Errorf("it leads in term %d, and holds writes from %d on", term, a.holdsFrom.Load())
		}
	})
}

// A node that has all its slots makes no claim.
func TestRunNoticesTheUpgrade(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, _, _ *rigNode) {
		a.lead(t)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		a.Spawn(func() { a.Run(ctx) })
		a.isUpgraded.Store(true)
		time.Sleep(watchInterval)
		if synctest.Wait(); !a.HoldsWrites() {
			t.Error("it has not changed over")
		}
	})
}

// Rule 8 of package commitpoint.
func TestReadsWaitForLeadershipOnceUpgraded(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, _ *rigNode) {
		a.lead(t)
		a.isDown.Store(true)
		if order := b.OrderOf(0); order != Unordered {
			t.Fatalf("before the upgrade, the order is %d", order)
		}
		b.isUpgraded.Store(true)
		if b.CheckUpgrade(); b.OrderOf(0) != MustWait {
			t.Fatalf("after the upgrade, the order is %d", b.OrderOf(0))
		}
		if tenure, err := b.EnterOrder([]uint16{0}, false); err != nil || tenure.Term == 0 || !b.Terms().IsRevoked("A", 1) {
			t.Errorf("it has read without a takeover: %v, %v", tenure, err)
		}
	})
}
