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
	// MinWaves take longer than a two-phase commit, which has three round trips. A wave that writes takes two through another node.
	MinWaves = 4
	// minContended take longer than a two-phase commit for whose locks all nodes contend.
	minContended = 16
	// minContendedWithScripts is lower, because each script would contend for locks too.
	minContendedWithScripts = 8
	// minContendedBlind is lower, because reads and blind writes meet by chance rather than at a hot key, whose writers would wait.
	minContendedBlind = 8
)

func chooseJoin(waves int32, calls []Call, transactions []Transaction) Join {
	isScript := func(t Transaction) bool { return t.Kind == Script }
	switch {
	case waves < MinWaves, slices.ContainsFunc(calls, func(c Call) bool { return c.Failed }):
		return Never
	case waves >= minContended, waves >= minContendedWithScripts && slices.ContainsFunc(transactions, isScript):
		return Always
	case waves >= minContendedBlind && len(transactions) == 0 && !slices.ContainsFunc(calls, func(c Call) bool { return c.Updates }):
		return Always
	}
	return IfUncontended
}

// divideSlots returns the slots that a joined pipeline has to lock, and those of the reads that have nothing to do with these.
func divideSlots(calls []Call, transactions []Transaction) (locked, onlyRead []uint16) {
	var listed rowkey.SlotSet
	list := func(slots []uint16, slot uint16) []uint16 {
		if listed.Has(slot) {
			return slots
		}
		listed.Add(slot)
		return append(slots, slot)
	}
	for _, t := range transactions {
		for _, slot := range t.Slots {
			locked = list(locked, slot)
		}
	}
	isLocked := func(c Call) bool { return listed.Has(c.Slot) }
	for before := -1; len(locked) > before; { // a read of several slots may draw in an earlier read
		before = len(locked)
		for own := range commands(calls) {
			if !own[0].Writes && !slices.ContainsFunc(own, isLocked) {
				continue
			}
			for i := range own {
				locked = list(locked, own[i].Slot)
			}
		}
	}
	for i := range calls {
		onlyRead = list(onlyRead, calls[i].Slot)
	}
	slices.Sort(locked)
	slices.Sort(onlyRead)
	return locked, onlyRead
}
