package leadership

import "slices"

// Slots is a set of hash slots, in ascending order. It is never changed.
type Slots []uint16

// SlotsOf returns the set of the slots in some lists.
func SlotsOf(lists ...[]uint16) Slots {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// Has reports whether a slot is in the set.
func (s Slots) Has(slot uint16) bool {
	_, found := slices.BinarySearch(s, slot)
	return found
}

func (s Slots) overlaps(other Slots) bool {
	if len(other) < len(s) {
		s, other = other, s
	}
	return slices.ContainsFunc(s, other.Has)
}

// Where returns the slots for which keep is true.
func (s Slots) Where(keep func(slot uint16) bool) (some Slots) {
	for _, slot := range s {
		if keep(slot) {
			some = append(some, slot)
		}
	}
	return some
}
