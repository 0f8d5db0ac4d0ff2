package rowkey

// SlotSet is a set of slots.
type SlotSet [numSlots / 64]uint64

// Add adds a slot.
func (s *SlotSet) Add(slot uint16) { s[slot/64] |= 1 << (slot % 64) }

// Remove removes a slot.
func (s *SlotSet) Remove(slot uint16) { s[slot/64] &^= 1 << (slot % 64) }

// Has reports whether a slot is in the set.
func (s *SlotSet) Has(slot uint16) bool { return s[slot/64]&(1<<(slot%64)) != 0 }

// HasRow reports whether a row holds a cell or a field in one of the slots.
func (s *SlotSet) HasRow(row []byte) bool {
	slot, ok := SlotOfRow(row)
	return ok && s.Has(slot%numSlots)
}
