package quorum

import (
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// ReadBudget is how many bytes a batch loads on one node before it defers reads.
const ReadBudget = knobs.DefaultReadBudget

// ErrDeferred is the outcome of a read or write that is put off because its batch has used up its
// budget. The caller repeats it once it has sent the earlier replies.
var ErrDeferred = replica.ErrDeferred

// footprint returns what a cell counts against the read budget.
func footprint(cell *version.Cell) int {
	if cell.IsOverLimit() {
		return ReadBudget / 8 // a snapshot takes no memory, but few should be open at a time
	}
	return cell.Footprint()
}

// SlotSet is a set of hash slots.
type SlotSet [ring.Slots / 64]uint64

// Add adds a slot to the set.
func (s *SlotSet) Add(slot uint16) { s[slot/64] |= 1 << (slot % 64) }

// Has reports whether the set contains a slot.
func (s *SlotSet) Has(slot uint16) bool { return s[slot/64]&(1<<(slot%64)) != 0 }
