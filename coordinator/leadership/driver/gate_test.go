package driver

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// The order of the calls decides whether a slot is open, even if the clock stands still or goes back.
func TestGateIgnoresTheClock(t *testing.T) {
	t.Parallel()
	g, slots := new(gate), []uint16{7}
	for i, step := range []struct {
		do   func()
		open bool
	}{
		{func() {}, false},
		{func() { g.open(slots, 100) }, true},
		{func() { g.closeAll(100) }, false},
		{func() { g.open(slots, 100) }, true},
		{func() { g.close([]uint16{8}, 100) }, true},
		{func() { g.closeAll(50) }, false},
		{func() { g.open(slots, 40) }, true},
		{func() { g.close(slots, 30) }, false},
	} {
		step.do()
		entered := g.enter(7)
		if entered != step.open || g.leads(8) {
			t.Errorf("after step %d: entered %t, and another slot is open: %t", i, entered, g.leads(8))
		}
	}
}

func TestClosedGateKeepsCommandsAndMarks(t *testing.T) {
	t.Parallel()
	g, slots := new(gate), []uint16{7, 8}
	g.enterAnyway(slots)
	g.markCommitted(slots)
	g.markUpdated(slots, 5)
	g.open(slots, 100)
	g.close(slots, 200)
	g.markUpdated(slots, 4)
	g.exit(slots[:1])
	if !g.isIdle(7) || g.isIdle(slots...) {
		t.Error("slot 8, and no other, should have a command under way")
	}
	first, second := g.takeCommitted(slots), g.takeCommitted(slots)
	if !first || second {
		t.Errorf("committed: %t, and then %t", first, second)
	}
	if revision := g.updated[7].Load(); revision != 5 {
		t.Errorf("the revision has gone back to %d", revision)
	}
}

// Once a closed slot is idle, a contender may lead it. So no command may be inside until it opens again.
func TestDrainedGateAdmitsNobody(t *testing.T) {
	t.Parallel()
	g, slots := new(gate), []uint16{7}
	var granted, over atomic.Bool
	var commands, intruders atomic.Int64
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			for ; !over.Load(); runtime.Gosched() {
				ok := g.enter(7)
				if !ok {
					continue
				}
				commands.Add(1)
				runtime.Gosched()
				if granted.Load() {
					intruders.Add(1)
				}
				g.exit(slots)
			}
		})
	}
	for commands.Load() < 2000 {
		g.open(slots, 1)
		runtime.Gosched()
		g.close(slots, 1)
		for !g.isIdle(7) {
			runtime.Gosched()
		}
		granted.Store(true)
		runtime.Gosched()
		granted.Store(false)
	}
	over.Store(true)
	clients.Wait()
	if intruders.Load() > 0 || !g.isIdle(7) {
		t.Errorf("%d commands have run on a drained slot; idle at the end: %t", intruders.Load(), g.isIdle(7))
	}
}
