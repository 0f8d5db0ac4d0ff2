package version

import (
	"iter"
	"slices"
)

// HashHead is a cell seen as the head of a large hash, which counts its expiring fields without
// holding them.
type HashHead struct{ cell *Cell }

// AsHash returns the head as a [HashHead]. It checks nothing.
func (c *Cell) AsHash() HashHead { return HashHead{c} }

// FieldExpiry returns the expiry with which [Cell.FieldExpiries] counts a field of the cell, or 0
// if it does not count the field.
func (h HashHead) FieldExpiry(f *Field) int64 {
	if !f.hasExpiries() {
		return 0
	}
	begin, _ := h.cell.begin()
	return f.expiry(begin)
}

// HasLooseExpiryBounds reports whether merges into a head may have removed the field with the
// earliest or the latest expiry. A head cannot know which field comes next, so the replica must
// tell it ([HashHead.WithExpiryBounds]) before it stores the head. Otherwise the key would outlive its
// last field.
func (c *Cell) HasLooseExpiryBounds() bool {
	x := c.expiryCount()
	return x != nil && x.loose
}

// WithExpiryBounds returns a head that has expiring fields with their exact earliest and latest
// expiry. The digest and the loaded fields stay the same.
func (h HashHead) WithExpiryBounds(earliest, latest int64) *Cell {
	coll := *h.cell.Collection
	coll.Fields, coll.kinds = slices.Clone(h.cell.Fields), cloneCounts(nil, h.cell.kinds)
	x := coll.countOf(Hash).expiring
	x.Earliest, x.Latest, x.loose = earliest, latest, false
	return h.cell.withCollection(&coll)
}

// ExpiredCountUnknown reports whether the cell is a head of which some fields, but not all, have
// expired at the Unix time now, in ms. [View.Len] is then an upper bound, unless all fields are
// loaded or [HashHead.WithExpiredCount] has given their number.
func (h HashHead) ExpiredCountUnknown(now int64) bool {
	x := h.cell.expiryCount()
	return x != nil && h.cell.RowSet > 0 && !x.counted && now >= x.Earliest && now < x.Latest
}

// WithExpiredCount returns a head that has expiring fields, for a reader that has counted n of
// them as expired. The loaded fields stay the same. A merge forgets the count.
func (h HashHead) WithExpiredCount(n int) *Cell {
	next := h.cell.cloneHead()
	next.loaded, next.kinds = h.cell.loaded, cloneCounts(nil, h.cell.kinds)
	x := next.countOf(Hash).expiring
	x.counted, x.expired = true, n
	return next
}

// NumPersistentFields returns how many fields of the hash's stored generation have no expiry.
func (h HashHead) NumPersistentFields() int {
	return int(h.cell.of(Hash).visible) - h.cell.FieldExpiries().Fields
}

// ExpiredFields yields the names of those of the hash's own or loaded fields that have expired at
// the Unix time now, in ms.
func (c *Cell) ExpiredFields(now int64) iter.Seq[[]byte] {
	return func(yield func(name []byte) bool) {
		if !c.expiryCount().hasExpired(now) {
			return
		}
		fields := c.Fields
		if c.RowSet > 0 {
			fields = c.loaded
		}
		for i := range fields {
			if f := &fields[i]; c.hasFieldExpired(f, now) && !yield(f.Name[1:]) {
				return
			}
		}
	}
}

func (c *Cell) hasFieldExpired(f *Field, now int64) bool {
	return visibility{now: now}.hasReached(c.AsHash().FieldExpiry(f))
}
