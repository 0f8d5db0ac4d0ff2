package antientropy

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/storage"
)

// fakeSlots is a Scrubbable with a fixed number of cells in each slot, some of them damaged.
type fakeSlots struct {
	cells   uint32
	checked map[uint16]int
	wrong   map[uint16]replica.ScrubResult
	broken  map[uint16]bool
}

func (s *fakeSlots) Slot(uint16) merkle.SlotState { return merkle.SlotState{Cells: s.cells} }

func (s *fakeSlots) Scrub(_ context.Context, slot uint16) (replica.ScrubResult, error) {
	s.checked[slot]++
	if s.broken[slot] {
		return replica.ScrubResult{}, errors.New("cannot be read")
	}
	found := s.wrong[slot]
	found.Cells = int(s.cells)
	return found, nil
}

func runScrub(t *testing.T, s *fakeSlots, d time.Duration) (*Scrubber, []uint16) {
	var marked []uint16
	scrubber := NewScrubber(s, pace.Unlimited{}, func(slot uint16) { marked = append(marked, slot) }, nil)
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	if err := scrubber.Run(ctx); err != nil {
		t.Error(err)
	}
	slices.Sort(marked)
	return scrubber, marked
}

// Every slot is scrubbed within a day, and in a small store much sooner. Errors are counted,
// and their slots marked for comparison.
func TestScrubReachesEverySlot(t *testing.T) {
	for _, tc := range []struct {
		cells uint32
		takes time.Duration
	}{{1 << 20, 24*time.Hour + time.Minute}, {10, 70 * time.Minute}} {
		synctest.Test(t, func(t *testing.T) {
			s := &fakeSlots{
				cells: tc.cells, checked: map[uint16]int{}, broken: map[uint16]bool{3: true},
				wrong: map[uint16]replica.ScrubResult{7: {LeavesWrong: 2}, 12000: {RowsDamaged: 1, LeavesWrong: 1}},
			}
			scrubber, marked := runScrub(t, s, tc.takes)
			if len(s.checked) != storage.Slots {
				t.Errorf("%d slots of %d cells checked within %v", len(s.checked), tc.cells, tc.takes)
			}
			if !slices.Contains(marked, 7) || !slices.Contains(marked, 12000) || len(marked) > 4 {
				t.Errorf("marked %v", marked)
			}
			st := scrubber.Status()
			if st.LeavesWrong < 3 || st.RowsDamaged < 1 || st.Slots < storage.Slots-1 || st.Last.IsZero() {
				t.Errorf("counted %+v", st)
			}
		})
	}
}
