package antientropy

import (
	"math"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// The rate of a steady transfer is right from its first seconds on, and progress is kept when
// the transfer begins again.
func TestProgress(t *testing.T) {
	var p progress
	assigned := []ring.Assignment{{Range: ring.Range{Lo: 0, Hi: 99}, Since: 1}, {Range: ring.Range{Lo: 200, Hi: 299}, Since: 1}}
	now := time.Unix(1_700_000_000, 0)
	if got := p.snapshot(now); got != (Progress{}) {
		t.Errorf("before anything: %+v", got)
	}
	p.begin(assigned)
	near := func(got, want float64) bool { return math.Abs(got-want) < want/5 }
	for i := 1; i <= 200; i++ { // 10 slots and 1000 bytes a second
		now = now.Add(100 * time.Millisecond)
		a := assigned[(i-1)/100]
		p.advanceTo(a, int(a.Range.Lo)+(i-1)%100+1, now)
		p.countPage(1, 100, now)
		got := p.snapshot(now)
		if got.Slots != 200 || got.Pulled != i || got.Cells != i || got.Bytes != int64(100*i) {
			t.Fatalf("after %d slots: %+v", i, got)
		}
		left := float64(200-i) / 10
		if i > 30 && (!near(got.Rate, 1000) || left > 1 && !near(got.Left.Seconds(), left)) {
			t.Fatalf("after %d slots: %+v, want 1000 bytes a second, and %v s left", i, got, left)
		}
		if i == 50 {
			p.advanceTo(a, 10, now) // another owner, from the beginning
			p.begin(assigned)
		}
	}
	p.begin(nil)
	if got := p.snapshot(now); got.Slots != 0 || got.Pulled != 0 {
		t.Errorf("at the end: %+v", got)
	}
}

// Slots that are no longer pending, because they were handed over or reassigned, do not count
// as progress.
func TestProgressCountsOnlyPendingSlots(t *testing.T) {
	var p progress
	now := time.Unix(1_700_000_000, 0)
	at := func(lo, hi uint16, since ring.EventID) ring.Assignment {
		return ring.Assignment{Range: ring.Range{Lo: lo, Hi: hi}, Since: since}
	}
	a, b := at(0, 99, 1), at(100, 199, 1)
	p.begin([]ring.Assignment{a, b})
	p.advanceTo(a, 100, now)
	p.advanceTo(b, 150, now)
	for _, c := range []struct {
		assigned []ring.Assignment
		want     int
	}{
		{nil, 0},
		{[]ring.Assignment{a, b}, 150},
		{[]ring.Assignment{b}, 50},
		{[]ring.Assignment{at(50, 199, 1)}, 100},
		{[]ring.Assignment{at(50, 120, 1), at(121, 170, 1), at(300, 400, 1)}, 100},
		{[]ring.Assignment{at(0, 99, 2), b}, 50},
	} {
		if got := p.countPulled(c.assigned); got != c.want {
			t.Errorf("%v: %d slots are held, want %d", c.assigned, got, c.want)
		}
	}
}
