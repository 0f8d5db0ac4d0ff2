package tombstone

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// Refusals are reported by member and reason once they have lasted long enough, and until the
// slot's next confirmation or scan says otherwise.
func TestRefusals(t *testing.T) {
	begun := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	var s refusals
	searched := map[uint16]time.Duration{}
	cells := func(slots ...uint16) (out []candidate) {
		for _, slot := range slots {
			out = append(out, candidate{Key: wire.Key{Slot: slot}})
		}
		return out
	}
	take := func(at time.Duration, slots []candidate, why ...refusal) {
		c := confirmation{cells: slots, tallies: make([]tally, len(slots))}
		for i, w := range why {
			if c.tallies[i] = (tally{worst: refused, refusal: w}); w.why == noRefusal {
				c.tallies[i].worst = certain
			}
		}
		s.record(&c, at, begun.Add(at))
	}
	want := func(at time.Duration, text string) {
		t.Helper()
		s.dropOutdated(func(slot uint16, then time.Duration) bool { return searched[slot] > then })
		if got := s.describe(begun.Add(at)); got != text {
			t.Errorf("after %v: %q, want %q", at, got, text)
		}
	}
	hint, other := refusal{"n4", hasHint}, refusal{"n2", hasOther}
	want(0, "")
	take(0, cells(1, 1, 2), hint, other, hint)
	want(refusalShown-1, "")
	want(refusalShown, "n2 differs from the other replicas in 1 dead cell (since 2026-01-02T03:04:05Z); "+
		"n4 keeps hints of 2 dead cells (since 2026-01-02T03:04:05Z)")
	take(30*time.Second, cells(1, 1), hint, refusal{})
	want(30*time.Second, "n4 keeps hints of 2 dead cells (since 2026-01-02T03:04:05Z)")
	searched[2] = 40 * time.Second
	want(40*time.Second, "n4 keeps hints of 1 dead cell (since 2026-01-02T03:04:05Z)")
	take(50*time.Second, cells(1, 1), refusal{}, refusal{})
	want(50*time.Second, "")
	take(60*time.Second, cells(1), hint)
	want(70*time.Second, "")
	want(80*time.Second, "n4 keeps hints of 1 dead cell (since 2026-01-02T03:05:05Z)")
}
