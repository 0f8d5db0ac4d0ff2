package plan

import (
	"slices"

	"github.com/dynaring/dynaring/storage/rowkey"
)

// Join says whether a pipeline is to run as one transaction. If that is refused, the waves run.
type Join uint8

// The values of Join.
const (
	Never         Join = iota
	IfUncontended      // only if no other transaction wants its slots
	Always
)

// These are numbers of waves, as measured with 1 to 4 ms between the nodes.
const (
	// minWaves take longer than a two-phase commit.
	minWaves = 5
	// minContended take longer than a two-phase commit for whose locks all nodes contend.
	minContended = 16
	// minContendedWithScripts is lower, because each script would contend for locks too.
	minContendedWithScripts = 8
)

func chooseJoin(waves int32, calls []Call, transactions []Transaction) Join {
	isScript := func(t Transaction) bool { return t.IsScript }
	switch {
	case waves < minWaves, slices.ContainsFunc(calls, func(c Call) bool { return c.Leaderless || c.Failed }):
		return Never
	case waves >= minContended, waves >= minContendedWithScripts && slices.ContainsFunc(transactions, isScript):
		return Always
	}
	return IfUncontended
}

// lockedSlots returns the slots of a joined pipeline. A read stays out if its slots have no other use, so that a hot key
// which many pipelines read makes none of them wait.
func lockedSlots(order Order, calls []Call, transactions []Transaction) (slots []uint16) {
	var locked rowkey.SlotSet
	lock := func(slot uint16) {
		if !locked.Has(slot) {
			locked.Add(slot)
			slots = append(slots, slot)
		}
	}
	for _, t := range transactions {
		for _, slot := range t.Slots {
			lock(slot)
		}
	}
	isLocked := func(c Call) bool { return locked.Has(c.Slot) }
	for before := -1; len(slots) > before; { // a read of several slots may draw in an earlier read
		before = len(slots)
		for own := range commands(calls) {
			if !own[0].Writes && order != Strict && !slices.ContainsFunc(own, isLocked) {
				continue
			}
			for i := range own {
				lock(own[i].Slot)
			}
		}
	}
	slices.Sort(slots)
	return slots
}
