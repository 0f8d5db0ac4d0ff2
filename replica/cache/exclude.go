package cache

import "github.com/dynaring/dynaring/storage/rowkey"

// sweepRows is how many entries a sweep visits before it lets others lock the shard.
const sweepRows = 1024

// Exclude evicts the cells and fields of some slots, and keeps them out until end is called. Meanwhile the store may change these
// rows without their gates. It visits every entry, but holds up nobody for long. Calls must not overlap.
func (c *Cache) Exclude(slots *rowkey.SlotSet) (end func()) {
	for i := range c.shards {
		c.shards[i].setExcluded(slots)
		c.shards[i].sweep(slots.HasRow)
	}
	return func() {
		for i := range c.shards {
			c.shards[i].setExcluded(nil)
		}
	}
}

// setExcluded also moves all gates, so that no reader fills the shard with what it has read before.
func (s *shard) setExcluded(slots *rowkey.SlotSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.excluded = slots
	for i := range s.gates {
		s.gates[i].ticket++
	}
}

// sweep removes the entries that match, but maybe not those that are added meanwhile. It goes from the last entry
// of a class to the first, because a removal moves an entry only in that direction.
func (s *shard) sweep(match func(row []byte) bool) {
	for class := range uint8(len(s.slabs)) {
		for end := ^uint32(0); end > 0; {
			end = s.sweepBefore(class, end, match)
		}
	}
}

// sweepBefore visits up to sweepRows entries before a position, and returns where it has stopped.
func (s *shard) sweepBefore(class uint8, at uint32, match func(row []byte) bool) uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	entries := s.slabs[class].len
	if class == objectClass {
		entries = uint32(len(s.objects))
	}
	at = min(at, entries)
	for range min(at, sweepRows) {
		at--
		switch b := (&bucket{class: class, at: at}); {
		case !match(s.row(b)):
		case class == objectClass:
			s.remove(s.index.find(s.objects[at].tag))
		default:
			s.remove(s.index.find(s.record(b).tag()))
		}
	}
	return at
}
