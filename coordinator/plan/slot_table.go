package plan

// slotTable is a hash table with open addressing. It is cleared for each pipeline, which a map would make too slow.
type slotTable struct {
	entries []slotEntry
	used    int
	age     uint32 // entries of another age are free
}

// slotEntry describes the last call on a slot.
type slotEntry struct {
	age         uint32
	wave, group int32
	slot        uint16
	turns       uint8 // between reads and writes, within the wave
	isUsed      bool  // there was such a call
	wrote       bool
	isReread    bool // the wave may have to read the slot again
}

// A table begins with minEntries, and one that has grown beyond maxKeptEntries is not reused.
const minEntries, maxKeptEntries = 64, 1 << 14

func (t *slotTable) clear() {
	t.used = 0
	if t.age++; t.age == 0 || t.entries == nil || len(t.entries) > maxKeptEntries {
		t.entries, t.age = make([]slotEntry, minEntries), 1
	}
}

// entry returns a slot's entry, which is valid until the next call.
func (t *slotTable) entry(slot uint16) *slotEntry {
	if 2*t.used >= len(t.entries) {
		t.grow()
	}
	e := t.find(slot)
	if e.age != t.age {
		*e = slotEntry{age: t.age, slot: slot}
		t.used++
	}
	return e
}

// find returns the slot's entry, or a free one.
func (t *slotTable) find(slot uint16) *slotEntry {
	mask := len(t.entries) - 1
	for i := int(slot) & mask; ; i = (i + 1) & mask {
		if e := &t.entries[i]; e.age != t.age || e.slot == slot {
			return e
		}
	}
}

func (t *slotTable) grow() {
	old := t.entries
	t.entries = make([]slotEntry, 2*len(old))
	for i := range old {
		if old[i].age == t.age {
			*t.find(old[i].slot) = old[i]
		}
	}
}
