package script

import "testing"

// A long pipeline on one slot is still worth shipping. One on many keys is not.
func TestOwnerShipsJobsOfFewSlots(t *testing.T) {
	t.Parallel()
	for slots, want := range map[int]bool{1: false, maxQuickSlots: false, maxQuickSlots + 1: true} {
		var jobs []*Job
		for i := range 16 {
			jobs = append(jobs, &Job{slots: []uint16{uint16(i % slots)}})
		}
		if got := spanManySlots(jobs); got != want {
			t.Errorf("%d slots are many: %t, want %t", slots, got, want)
		}
	}
}
