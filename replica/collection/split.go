package collection

import (
	"sync/atomic"

	"github.com/dynaring/dynaring/storage/version"
)

// A collection is split once it has both a minimum size and a minimum number of fields.
const (
	splitBytes  = 8 << 10
	splitFields = 64
	// Few fields are enough in a hash or set that changes write by write.
	fewFields = 2
	// Sorted sets are split earlier: to read a few members in order from an unsplit cell, a
	// command has to sort all of them.
	sortedBytes = 4 << 10
	// A sorted set that grows write by write is split from where rewriting its cell costs more than
	// a member's rows. One that was written at once may never change, and is cheaper as one row.
	growingBytes  = 1 << 10
	growingFields = 32
	// Lists and streams are split from fewer elements, because their heads cache both ends.
	orderedBytes  = 2 << 10
	orderedFields = version.EndCacheLen
)

// splitThreshold returns the size and the number of fields from which a cell of c's kind is split.
func splitThreshold(c *version.Cell) (bytes, fields int) {
	switch c.Kind() {
	case version.SortedSet:
		if c.IsWrittenAtOnce() {
			return sortedBytes, splitFields
		}
		return growingBytes, growingFields
	case version.List, version.Stream:
		return orderedBytes, orderedFields
	}
	if c.IsCollection() && !c.IsWrittenAtOnce() {
		return splitBytes, fewFields
	}
	return splitBytes, splitFields
}

// ShouldSplit reports whether the fields of a whole cell should move to rows of their own. From
// wideBytes on, few fields are enough in any collection, and one in a hash. A bitmap is always split, because the load
// of a head knows how much of it a command reads.
func ShouldSplit(c *version.Cell, wideBytes int) bool {
	if c.IsPaged() {
		return c.CanSplit()
	}
	n := len(c.Bytes())
	bytes, fields := splitThreshold(c)
	if n >= wideBytes {
		bytes, fields = wideBytes, fewFields
		if c.Kind() == version.Hash && c.DataBytes() >= wideBytes { // a long vector clock would stay in the head
			fields = 1
		}
	}
	return n >= bytes && c.CanSplit() && len(c.Fields) >= fields
}

// NeedsFieldRows reports whether a cell is a head, or is about to be split.
func NeedsFieldRows(c *version.Cell, wideBytes int) bool {
	return c.IsCollection() && (c.IsHead() || ShouldSplit(c, wideBytes))
}

// RowSets allocates row set numbers. A key never gets the same number twice while the process
// runs, because the cache may still hold rows of a deleted row set.
type RowSets struct{ last atomic.Uint32 }

// Retire records that a row set, perhaps one from before this start, is being deleted.
func (n *RowSets) Retire(rowSet uint32) {
	for last := n.last.Load(); last < rowSet && !n.last.CompareAndSwap(last, rowSet); last = n.last.Load() {
	}
}

// Next returns a number for a key whose current cell is now.
func (n *RowSets) Next(now *version.Cell) uint32 {
	for {
		if rowSet := n.last.Add(1) + 1; rowSet > 1 && rowSet+1 > rowSet && !now.HasRowSet(rowSet) {
			return rowSet
		}
	}
}
