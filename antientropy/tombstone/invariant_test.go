package tombstone

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// This file runs random schedules on the model, and checks the invariant: no resurrection.

// step takes one random step of the model, and returns its description.
func (w *model) step() string {
	what := rapid.SampledFrom([]string{
		"repair", "hand off", "send", "deliver", "repeat", "lose", "wait", "restart", "inspect", "nothing", "nothing",
		"hand off twice", "hand off twice", "hand off twice", "send all", "deliver all", "deliver hints", "deliver hints", "deliver hints",
		"crash and restart", "put", "crash", "sync",
	}).Draw(w.t, "what")
	switch what {
	case "put":
		w.write(w.any("coordinator"), false, w.sometimes)
	case "repair":
		w.repair(w.any("reader"), w.any("from"), w.any("to"))
	case "hand off":
		w.handOff(w.any("keeper"))
	case "send":
		if len(w.ops) > 0 {
			w.send(rapid.SampledFrom(w.ops).Draw(w.t, "op"))
		}
	case "deliver", "repeat", "lose":
		if len(w.mail) == 0 {
			break
		}
		i := rapid.IntRange(0, len(w.mail)-1).Draw(w.t, "letter")
		if what != "lose" {
			w.deliver(w.mail[i])
		}
		if what != "repeat" {
			w.mail = slices.Delete(w.mail, i, i+1)
		}
	case "wait":
		w.now += time.Duration(rapid.IntRange(1, 3000).Draw(w.t, "ms")) * time.Millisecond
	case "hand off twice":
		w.handOffTwice(w.any("keeper"))
	case "sync":
		w.any("member").sync()
	case "crash":
		w.crash(w.any("victim"))
	case "crash and restart":
		n := w.any("victim")
		w.crash(n)
		w.restart(n)
	case "restart":
		w.restart(w.any("victim"))
	case "inspect":
		w.inspect(w.any("member"))
	default:
		w.stepAll(what)
	}
	return what
}

// runScenario writes a cell, deletes it everywhere and collects it, with random steps in between.
func (w *model) runScenario() {
	w.write(w.any("coordinator"), false, w.sometimes)
	w.randomSteps(6)
	w.stepAll("restart all")
	w.write(rapid.SampledFrom(w.owners()).Draw(w.t, "deleter"), true, w.sometimes)
	for _, from := range w.owners() {
		for _, to := range w.owners() {
			if rapid.IntRange(0, 9).Draw(w.t, "arrives") > 0 {
				to.own = celltest.Merge(to.own, from.own)
			}
		}
	}
	for range rapid.IntRange(2, 4).Draw(w.t, "confirmations") {
		if rapid.Bool().Draw(w.t, "all are up") {
			w.stepAll("restart all")
		}
		w.stepAll("confirm")
		for range rapid.IntRange(1, 2).Draw(w.t, "waits") {
			w.now += rapid.SampledFrom([]time.Duration{time.Second, 4900 * time.Millisecond, 5100 * time.Millisecond}).Draw(w.t, "wait")
			w.check("waiting")
			w.randomSteps(2)
		}
	}
	w.stepAll("deliver collects")
	w.randomSteps(6)
}

// randomSteps takes up to n random steps.
func (w *model) randomSteps(n int) {
	for range rapid.IntRange(0, n).Draw(w.t, "steps") {
		w.check(w.step())
	}
}

// stepAll applies one kind of step to all nodes or messages, without faults.
func (w *model) stepAll(what string) {
	switch what {
	case "restart all":
		for _, n := range w.nodes {
			w.restart(n)
		}
	case "send all":
		for _, o := range slices.Clone(w.ops) {
			w.send(o)
		}
	case "deliver all", "deliver hints", "deliver collects":
		w.mail = slices.DeleteFunc(w.mail, func(l *message) bool {
			if what == "deliver all" || what == "deliver hints" && l.hint != "" || what == "deliver collects" && l.cell == nil {
				w.deliver(l)
				return true
			}
			return false
		})
	case "hand all off":
		for _, n := range w.nodes {
			w.handOff(n)
		}
	case "confirm":
		w.collect()
		for _, n := range w.nodes {
			w.inspect(n)
		}
	}
}

// heal ends all faults and runs the model until it is quiet.
func (w *model) heal() {
	for range 12 {
		w.stepAll("restart all")
		w.stepAll("hand all off")
		for _, n := range w.nodes {
			for _, to := range w.owners() {
				if n.own.Digest() != to.own.Digest() {
					w.repair(n, n, to)
				}
			}
		}
		w.stepAll("send all")
		w.ops = nil
		w.stepAll("deliver all")
		w.stepAll("confirm")
		w.check("healing")
		w.now += SafetyDelay / 2
	}
}

// Deleted data stays deleted under any order of messages, crashes, late hints and repairs. Once
// faults end, dead cells are collected.
func TestNoResurrection(t *testing.T) {
	gone := 0
	for range 10 { // a short run may collect nothing
		rapid.Check(t, func(t *rapid.T) {
			w := newWorld(t)
			for range rapid.IntRange(1, 3).Draw(t, "scenes") {
				w.runScenario()
			}
			gone += w.gone
			w.heal()
			all := w.allVersions()
			if all != nil && dead(all, w.now) {
				t.Fatalf("%v is left, and dead", all.Versions[0].Dot)
			}
		})
		if gone > 0 {
			break
		}
	}
	t.Logf("%d cells were collected before faults ended", gone)
	if gone == 0 {
		t.Error("nothing was ever collected: the test shows nothing")
	}
}

// A hint arrives after the first confirmation and is delivered before the second. A second copy
// of it may still be on its way to the owner, so collection has to wait.
func TestCollectionWaitsForLateHints(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		w := newWorld(t)
		first, fallback := w.nodes[0], w.nodes[3]
		w.write(first, false, func(o *modelNode) bool { return o == w.nodes[1] })
		w.write(first, true, func(*modelNode) bool { return false })
		for _, n := range w.owners() {
			n.own = first.own
		}
		w.ops = nil
		confirm := func(gone int) {
			t.Helper()
			w.stepAll("confirm")
			w.stepAll("deliver collects")
			w.check("a confirmation")
			if w.gone != gone {
				t.Errorf("with a restart %v: %d cells collected, want %d", restarts, w.gone, gone)
			}
		}
		confirm(0)
		w.now += 4900 * time.Millisecond
		w.stepAll("deliver hints")
		w.now += 4900 * time.Millisecond
		w.handOffTwice(fallback)
		if restarts {
			fallback.sync()
			w.crash(fallback)
			w.restart(fallback)
		}
		w.now += time.Second
		confirm(0)
		w.now += 4 * time.Second
		w.stepAll("deliver all") // the hint's first message, which is young enough to be accepted
		w.now += SafetyDelay - 4*time.Second
		confirm(3)
	}
}

// An owner crashes just after its first confirmation, and is repaired just before the second. If the crash
// had uncovered the old version, the owner could have sent that meanwhile.
func TestCrashBetweenConfirmations(t *testing.T) {
	w := newWorld(t)
	first, crashes := w.nodes[0], w.nodes[1]
	for _, tombstone := range []bool{false, true} {
		crashes.sync()
		w.write(first, tombstone, func(*modelNode) bool { return false })
		w.stepAll("send all")
		w.stepAll("deliver all")
	}
	w.stepAll("confirm")
	w.crash(crashes)
	w.restart(crashes)
	w.now += SafetyDelay
	w.repair(crashes, crashes, first)
	crashes.own = first.own
	w.stepAll("confirm")
	w.stepAll("deliver collects")
	w.check("the collection")
	if w.gone == 0 {
		t.Error("nothing is collected")
	}
}

// A write that another site relays is under way for two safety delays. It is sent, delivered, sent on and
// delivered again as late as possible, while its tombstone is confirmed as early as possible.
func TestCollectionWaitsForRelayedWrites(t *testing.T) {
	w := newWorld(t)
	first, relay := w.nodes[0], w.nodes[3]
	w.state.twoHops = true
	w.write(first, false, func(*modelNode) bool { return false })
	late := &op{from: first, to: relay, cell: first.own, born: w.now, relayed: true}
	w.write(first, true, func(*modelNode) bool { return false })
	for _, n := range w.owners() {
		n.own = first.own
	}
	w.ops = []*op{late}
	for _, step := range []string{"send all", "deliver all", "send all", "deliver all", "deliver all"} {
		for range 2 {
			w.stepAll("confirm")
			w.stepAll("deliver collects")
			w.check("a confirmation")
			w.now += SafetyDelay/4 - time.Millisecond
		}
		w.stepAll(step)
	}
	w.heal()
	if w.gone == 0 {
		t.Error("nothing is collected")
	}
}

// The second confirmation also waits for the hybrid clock, by which old messages are refused.
func TestCollectionWaitsForTheClock(t *testing.T) {
	c := newWaitlist()
	cells := []candidate{{Key: wire.Key{Key: []byte("k")}, Digest: 7}}
	c.add(cells, owners, moment{up: time.Minute, clock: 1000})
	late := time.Minute + SafetyDelay
	for _, at := range []struct {
		moment
		ok bool
	}{
		{moment{late - 1, 1000 + SafetyDelay.Milliseconds()}, false},
		{moment{late, 999 + SafetyDelay.Milliseconds()}, false},
		{moment{late, 1000 + SafetyDelay.Milliseconds()}, true},
	} {
		if due, _ := c.due(at.moment); (due != nil) != at.ok {
			t.Errorf("at %v: due %v", at.moment, due)
		}
	}
}

// A candidate that is never quiet leaves the waitlist, so that its slot is scanned again (invariant:
// steady collection).
func TestBusyCandidateFreesItsSlot(t *testing.T) {
	c := newWaitlist()
	cells := []candidate{{Key: wire.Key{Slot: modelSlot, Key: []byte("k")}}}
	c.add(cells, owners, moment{})
	for _, waits := range []int{1, 0} {
		sure, busy := c.completeOldest(confirmation{cells: cells, tallies: []tally{{worst: notQuietYet}}}, moment{})
		if len(sure) != 0 || len(busy) != 1-waits || c.slots[modelSlot] != waits {
			t.Fatalf("%d are sure and %d busy; %d wait, want %d", len(sure), len(busy), c.slots[modelSlot], waits)
		}
	}
}
