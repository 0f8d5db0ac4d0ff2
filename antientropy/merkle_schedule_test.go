package antientropy

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/merkle"
)

// scheduleRig is a schedule with a fake clock and fake change times.
type scheduleRig struct {
	*schedule
	now     time.Duration
	changed map[uint16]time.Duration
}

func newScheduleRig(shared map[string][]uint16) *scheduleRig {
	d := &scheduleRig{schedule: newSchedule("n1"), now: time.Second, changed: map[uint16]time.Duration{}}
	d.setShared(d.now, shared)
	return d
}

func (d *scheduleRig) Slot(slot uint16) merkle.SlotState {
	return merkle.SlotState{Changed: d.changed[slot]}
}

func (d *scheduleRig) Changed(first, last uint16) (latest time.Duration) {
	for slot := first; slot <= last; slot++ {
		latest = max(latest, d.changed[slot])
	}
	return latest
}

func (d *scheduleRig) change(slots ...uint16) {
	for _, slot := range slots {
		d.changed[slot] = d.now
	}
}

// rounds runs what is due until nothing is, finding every slot in sync. It returns the compared
// slots by peer.
func (d *scheduleRig) rounds() map[string][]uint16 {
	out := map[string][]uint16{}
	for {
		d.findDueSlots(d.now, d)
		r, ok := d.nextRound(d.now)
		if !ok {
			for _, slots := range out {
				slices.Sort(slots)
			}
			return out
		}
		out[r.peer] = append(out[r.peer], r.slots...)
		d.markSynced(r, r.slots)
		d.finishRound(d.now, r, nil)
	}
}

func (d *scheduleRig) open() int {
	n, _ := d.countUnsynced(d.now, d)
	return n
}

func wantRounds(t *testing.T, got, want map[string][]uint16) {
	t.Helper()
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("compared %v, want %v", got, want)
	}
}

func TestScheduleComparesEverythingWithAPeerThatComesUp(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}, "n3": {2, 5}})
	wantRounds(t, d.rounds(), nil) // all peers are down
	if d.open() != 4 {
		t.Errorf("%d pairs open before anything was compared", d.open())
	}
	d.setPeerUp(d.now, "n2", true)
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {1, 2}})
	d.setPeerUp(d.now, "n3", true)
	wantRounds(t, d.rounds(), map[string][]uint16{"n3": {2, 5}})
	if d.open() != 0 || !d.fullySyncedSince(d.now) || !d.idle(d.now) {
		t.Errorf("%d pairs open, full %v, idle %v", d.open(), d.fullySyncedSince(d.now), d.idle(d.now))
	}
	d.now += time.Minute
	d.setPeerUp(d.now, "n2", false)
	if d.open() != 0 {
		t.Error("a peer that went away is out of step without a change")
	}
	d.setPeerUp(d.now, "n2", true)
	if n, lag := d.countUnsynced(d.now+time.Second, d); n != 2 || lag != time.Second {
		t.Errorf("after its return %d pairs are open, for %v", n, lag)
	}
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {1, 2}})
}

// A returning peer counts as resyncing until all slots have been compared with it, even if few
// of them have changed lately.
func TestScheduleReportsResyncs(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}})
	up := map[string]bool{} // as the node knows it
	want := func(when string, want map[string]Resync) {
		t.Helper()
		if got := d.resyncs(up); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", when, got, want)
		}
	}
	want("before it was ever up", nil)
	up["n2"] = true
	want("up, and the schedule has not heard of it", map[string]Resync{"n2": {Slots: 2}})
	d.setPeerUp(d.now, "n2", true)
	want("up for the first time", map[string]Resync{"n2": {Slots: 2}})
	d.rounds()
	want("all compared", nil)
	d.now += time.Minute
	d.change(1)
	want("up, and written to", nil)
	d.setPeerUp(d.now, "n2", false)
	up["n2"] = false
	want("down", nil)
	up["n2"] = true
	d.now += time.Minute
	d.setPeerUp(d.now, "n2", true)
	want("back", map[string]Resync{"n2": {Slots: 2}})
	d.markSynced(round{peer: "n2", start: d.now}, []uint16{2})
	want("half of it compared", map[string]Resync{"n2": {Slots: 2, Done: 1}})
	d.markSynced(round{peer: "n2", start: d.now}, []uint16{1})
	want("the rest compared, and not looked at yet", nil)
	d.rounds()
	want("all compared again", nil)
}

func TestScheduleWaitsForQuiet(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}})
	d.setPeerUp(d.now, "n2", true)
	d.rounds()
	d.now += 10 * time.Second
	d.change(2)
	if d.open() != 1 {
		t.Fatalf("%d pairs open after a change", d.open())
	}
	d.now += quietPeriod - 1
	wantRounds(t, d.rounds(), nil)
	d.now++
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {2}})
	if d.open() != 0 {
		t.Error("still open")
	}
	// A slot that is never quiet is compared all the same.
	began := d.now
	for {
		d.now += quietPeriod / 2
		d.change(1)
		if got := d.rounds(); len(got) > 0 {
			wantRounds(t, got, map[string][]uint16{"n2": {1}})
			break
		}
	}
	if d.now-began > maxCompareDelay {
		t.Errorf("it took %v", d.now-began)
	}
	// A comparison does not cover a change made at the instant when it began.
	if d.open() != 1 {
		t.Error("in sync with a change as late as the compare")
	}
}

// While its neighbours are written, a quiet slot is compared less often. Once the writes end, it
// does not wait for that.
func TestScheduleSlowsDownUnderLoad(t *testing.T) {
	t.Parallel()
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}})
	d.setPeerUp(d.now, "n2", true)
	d.rounds()
	d.change(1)
	d.now += busyCompareEvery - 1
	d.change(2)
	wantRounds(t, d.rounds(), nil)
	d.now++
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {1}})
	d.change(1, 2)
	d.now += quietPeriod
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {1, 2}})
}

func TestScheduleComparesEverythingPeriodically(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}})
	d.setPeerUp(d.now, "n2", true)
	d.rounds()
	d.now += fullEvery - 1
	if !d.idle(d.now) {
		t.Error("not idle")
	}
	d.now++
	if d.idle(d.now) {
		t.Error("idle when everything is to be compared")
	}
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {1, 2}})
	if d.open() != 0 {
		t.Error("the periodic compare makes pairs count as out of step")
	}
	d.now += time.Minute
	d.requestFull(d.now)
	if d.fullySyncedSince(d.now) {
		t.Error("everything is compared before it is")
	}
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {1, 2}})
	if !d.fullySyncedSince(d.now) {
		t.Error("everything was compared, but not known to be")
	}
}

func TestScheduleMarksAreDueAtOnce(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}, "n3": {2}})
	d.setPeerUp(d.now, "n2", true)
	d.setPeerUp(d.now, "n3", true)
	d.rounds()
	d.now += time.Millisecond
	d.requestSlot(d.now, 2)
	if d.open() != 2 {
		t.Errorf("%d open", d.open())
	}
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {2}, "n3": {2}})
}

func TestScheduleBacksOff(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1}})
	d.setPeerUp(d.now, "n2", true)
	failed := errors.New("failed")
	var pauses []time.Duration
	for last := d.now; len(pauses) < 10; d.now += 50 * time.Millisecond {
		d.findDueSlots(d.now, d)
		if r, ok := d.nextRound(d.now); ok {
			pauses = append(pauses, d.now-last)
			last = d.now
			d.finishRound(d.now, r, failed)
		}
	}
	if !slices.IsSorted(pauses) || pauses[0] != 0 || pauses[1] < backoffMin || pauses[9] != backoffMax {
		t.Errorf("pauses %v", pauses)
	}
	if d.setPeerUp(d.now, "n2", false); len(d.rounds()) > 0 {
		t.Error("a round with nobody")
	}
	d.setPeerUp(d.now, "n2", true)
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {1}}) // it came back: no pause
}

func TestScheduleUnsureIsAskedAgain(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}})
	d.setPeerUp(d.now, "n2", true)
	d.findDueSlots(d.now, d)
	r, _ := d.nextRound(d.now)
	d.markSynced(r, []uint16{1})
	d.markUnsure(r, []uint16{2})
	d.finishRound(d.now, r, nil)
	if d.open() != 1 {
		t.Errorf("%d open", d.open())
	}
	d.now += retryPair - 1
	wantRounds(t, d.rounds(), nil)
	d.now++
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {2}})
}

// A ring change keeps the sync state of the slots that two nodes still share.
func TestScheduleFollowsTheRing(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1, 3, 5}, "n3": {1}})
	d.setPeerUp(d.now, "n2", true)
	d.rounds()
	d.now += time.Second
	d.setShared(d.now, map[string][]uint16{"n2": {0, 3, 4, 5}, "n4": {3}, "n3": nil})
	wantRounds(t, d.rounds(), map[string][]uint16{"n2": {0, 4}})
	if names := slices.Sorted(maps.Keys(d.plans)); !slices.Equal(names, []string{"n2", "n4"}) {
		t.Errorf("peers %v", names)
	}
}

func TestScheduleIsRoundRobin(t *testing.T) {
	shared := map[string][]uint16{"n2": nil, "n3": nil, "n4": nil}
	for name := range shared {
		for slot := range uint16(3 * maxRoundSlots) {
			shared[name] = append(shared[name], slot)
		}
	}
	d := newScheduleRig(shared)
	for name := range shared {
		d.setPeerUp(d.now, name, true)
	}
	var order []string
	for range 9 {
		d.now += time.Millisecond
		d.findDueSlots(d.now, d)
		r, ok := d.nextRound(d.now)
		if !ok || len(r.slots) != maxRoundSlots {
			t.Fatalf("a round of %d slots", len(r.slots))
		}
		order = append(order, r.peer)
		d.markSynced(r, r.slots)
		d.finishRound(d.now, r, nil)
	}
	if want := []string{"n2", "n3", "n4", "n2", "n3", "n4", "n2", "n3", "n4"}; !slices.Equal(order, want) {
		t.Errorf("order of peers %v", order)
	}
	if d.findDueSlots(d.now, d); d.open() != 0 {
		t.Errorf("%d pairs open after all rounds", d.open())
	}
}

// The schedule's invariants, under random events:
//   - A pair is in sync only if a comparison found it so, and that comparison began after
//     the slot's last change and after the peer's last return.
//   - A peer has one round at a time.
//   - Once writes stop and the peers are up, every pair is in sync within bounded time.
func TestScheduleInvariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shared := map[string][]uint16{"n2": {1, 2, 100}, "n3": {2, 100, 300}}
		some := rapid.SampledFrom([]uint16{1, 2, 3, 100, 300})
		d := newScheduleRig(shared)
		type key struct {
			peer string
			slot uint16
		}
		proven := map[key]time.Duration{} // start of the last comparison that found it in sync
		since := map[string]time.Duration{}
		up := map[string]bool{}
		running := map[string]round{}
		check := func() {
			n := 0
			for peer, slots := range shared {
				for _, slot := range slots {
					at, ok := proven[key{peer, slot}]
					if !ok || at < since[peer] || d.changed[slot] > 0 && at <= d.changed[slot] {
						n++
					}
				}
			}
			all := 0
			for _, p := range d.plans {
				for i := range p.pairs {
					if !p.isSynced(&p.pairs[i], d.changed[p.pairs[i].slot]) {
						all++
					}
				}
			}
			if got := d.open(); got < n || got != all {
				t.Fatalf("%d pairs open, %d by looking at each, %d at least are not in sync", got, all, n)
			}
		}
		finish := func(peer string, outcome int) {
			r, ok := running[peer]
			if !ok {
				return
			}
			delete(running, peer)
			if outcome == 0 {
				d.markSynced(r, r.slots)
				for _, slot := range r.slots {
					proven[key{peer, slot}] = r.start
				}
			} else {
				d.markUnsure(r, r.slots)
			}
			var err error
			if outcome == 2 {
				err = errors.New("failed")
			}
			d.finishRound(d.now, r, err)
		}
		begin := func() {
			d.findDueSlots(d.now, d)
			for r, ok := d.nextRound(d.now); ok; r, ok = d.nextRound(d.now) {
				if _, busy := running[r.peer]; busy || !up[r.peer] {
					t.Fatalf("a round with %s, which is busy or down", r.peer)
				}
				running[r.peer] = r
			}
		}
		peers := rapid.SampledFrom([]string{"n2", "n3"})
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			d.now += time.Duration(rapid.OneOf(rapid.IntRange(1, 3000), rapid.IntRange(1, 120)).Draw(t, "ms")) * time.Millisecond
			switch rapid.IntRange(0, 5).Draw(t, "what") {
			case 0:
				d.change(some.Draw(t, "slot"))
			case 1:
				name := peers.Draw(t, "peer")
				if up[name] = !up[name]; up[name] {
					since[name] = d.now
				}
				d.setPeerUp(d.now, name, up[name])
			case 2:
				d.requestSlot(d.now, some.Draw(t, "slot"))
			case 3:
				finish(peers.Draw(t, "peer"), rapid.IntRange(0, 2).Draw(t, "outcome"))
			case 4:
				d.requestFull(d.now)
			default:
				begin()
			}
			check()
		}
		for name := range shared {
			finish(name, 0)
			d.setPeerUp(d.now, name, true)
			up[name] = true
		}
		for end := d.now + backoffMax + 3*time.Second; d.now < end; d.now += 100 * time.Millisecond {
			begin()
			for name := range shared {
				finish(name, 0)
			}
		}
		if d.findDueSlots(d.now, d); d.open() != 0 || !d.idle(d.now) {
			t.Fatalf("%d pairs open when all was quiet", d.open())
		}
	})
}

// Slots that a failed round did not reach come first in the next round.
func TestScheduleResumesAFailedRound(t *testing.T) {
	d := newScheduleRig(map[string][]uint16{"n2": {1, 100, 200, 201}})
	d.setPeerUp(d.now, "n2", true)
	d.findDueSlots(d.now, d)
	r, _ := d.nextRound(d.now)
	d.markSynced(r, []uint16{1})
	d.markUnsure(r, []uint16{100})
	d.finishRound(d.now, r, errors.New("failed"))
	d.now += retryPair
	d.findDueSlots(d.now, d)
	if r, _ := d.nextRound(d.now); !slices.Equal(r.slots, []uint16{200, 201, 100}) {
		t.Errorf("the next round is %v", r.slots)
	}
}

// When two nodes compare with each other, one starts in the middle of the slots, so that they
// do not duplicate work.
func TestScheduleStaggersPeers(t *testing.T) {
	for self, want := range map[string]uint16{"n1": 0, "n3": 300} {
		s := newSchedule(self)
		s.setShared(0, map[string][]uint16{"n2": {0, 1, 100, 300, 301, 400}})
		s.setPeerUp(0, "n2", true)
		s.findDueSlots(0, newScheduleRig(nil))
		if r, _ := s.nextRound(0); len(r.slots) != 6 || r.slots[0] != want {
			t.Errorf("%s begins with %v", self, r.slots)
		}
	}
}

// A peer lags from the first change that cannot reach it until that slot is in sync again. Changes
// that only wait for their comparison are no lag.
func TestScheduleKnowsWhatPeersHaveMissed(t *testing.T) {
	t.Parallel()
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}, "n3": {1, 2}})
	wantLag := func(when string, want map[string]time.Duration) {
		t.Helper()
		if got := d.missedFor(d.now); !maps.Equal(got, want) {
			t.Errorf("%s: lag %v, want %v", when, got, want)
		}
	}
	changeFor := func(seconds int, slot uint16) {
		for range seconds {
			d.change(slot)
			d.rounds()
			d.now += time.Second
		}
	}
	d.setPeerUp(d.now, "n2", true)
	d.setPeerUp(d.now, "n3", true)
	d.rounds()
	d.now += time.Minute
	changeFor(10, 1)
	wantLag("under load", nil)

	d.rounds()
	d.setPeerUp(d.now, "n3", false)
	d.rounds()
	d.now += time.Minute
	wantLag("down, without writes", nil)
	changeFor(10, 1)
	changeFor(5, 2)
	wantLag("down", map[string]time.Duration{"n3": 15 * time.Second})

	d.rounds()
	d.setPeerUp(d.now, "n3", true)
	wantLag("back", map[string]time.Duration{"n3": 15 * time.Second})
	d.markSynced(round{peer: "n3", start: d.now}, []uint16{1})
	wantLag("half repaired", map[string]time.Duration{"n3": 5 * time.Second})
	d.rounds()
	wantLag("repaired", nil)

	d.now += time.Second
	changeFor(1, 2)
	d.markFailed(round{peer: "n2", start: d.now}, []uint16{1, 2})
	d.now += 3 * time.Second
	wantLag("refusing repairs", map[string]time.Duration{"n2": 3 * time.Second})
	d.rounds()
	wantLag("repaired at last", nil)
}

// A node does not know what a peer has missed before the node's own start.
func TestAPeerThatIsDownSinceTheStartLags(t *testing.T) {
	t.Parallel()
	d := newScheduleRig(map[string][]uint16{"n2": {1, 2}, "n3": {1, 2}})
	d.setPeerUp(d.now, "n2", true)
	d.now += time.Minute
	if got, want := d.missedFor(d.now), (map[string]time.Duration{"n3": time.Minute}); !maps.Equal(got, want) {
		t.Errorf("lag %v, want %v", got, want)
	}
	d.setPeerUp(d.now, "n3", true)
	d.rounds()
	d.rounds()
	d.setPeerUp(d.now, "n3", false)
	if got := d.missedFor(d.now); len(got) > 0 {
		t.Errorf("lag %v after a full comparison", got)
	}
}
