package version

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
)

// This file handles collections that are too large to rewrite whenever a field changes. A
// replica splits such a cell: each field gets a row of its own, and the key's row keeps the
// head, which is the cell without its fields. Merging a delta into a head needs only the fields
// that the delta names to be loaded into it.
//
// A head has the same digest as the whole cell (but see head_past.go), so each replica may split and
// join cells as it likes. A head never stands in for the cell on another replica.

// summaryRowSet is the RowSet of a summary: a cell that has the counts of its fields, but no
// rows.
const summaryRowSet = 1

// IsCollection reports whether the cell has a [Collection].
func (c *Cell) IsCollection() bool { return c != nil && c.Collection != nil }

// Kind returns the kind of the key's newest version, even if that is a collection without fields. It is
// String if the kind is unknown.
func (c *Cell) Kind() Kind {
	if c == nil {
		return String
	}
	return c.newest().Kind()
}

// NumFields returns how many fields the cell itself has.
func (c *Cell) NumFields() int { return len(c.fields()) }

// IsWrittenAtOnce reports whether all fields of a collection's kind have the same timestamp, and
// its expiry has not changed since.
func (c *Cell) IsWrittenAtOnce() bool {
	k := c.of(c.Kind())
	return k.oldest == k.latest && c.newest().Renewed <= k.latest
}

// Size returns about how many bytes the cell takes, with all of its fields.
func (c *Cell) Size() int {
	if c != nil && c.Collection != nil && c.RowSet > 0 {
		return len(c.enc) + c.bytes
	}
	_, length := c.Extent()
	return len(c.Bytes()) + length
}

// IsLarge reports whether the cell is a head. A head has only the fields that were loaded into
// it.
func (c *Cell) IsLarge() bool { return c != nil && c.Collection != nil && c.RowSet > summaryRowSet }

// IsHead reports whether an encoded cell is a head.
func IsHead(encoded []byte) bool {
	return len(encoded) > 0 && (encoded[0] == formatHead || encoded[0] == formatCounted || encoded[0] == formatExpiring)
}

// AppendPosition appends the field's position to dst: the suffix of its row. Positions sort
// like fields.
func (f *Field) AppendPosition(dst []byte) []byte {
	if Kind(f.Name[0]).isOrdered() {
		return append(dst, f.Name...)
	}
	return append(binary.BigEndian.AppendUint64(append(dst, f.Name[0]), f.hash), f.Name[1:]...)
}

// PositionLen returns the length of the field's position.
func (f *Field) PositionLen() int {
	if Kind(f.Name[0]).isOrdered() {
		return len(f.Name)
	}
	return len(f.Name) + 8
}

// IsElement reports whether the field is a list's element or a stream's entry. These are read
// by position, not by name.
func (f *Field) IsElement() bool { return IsElement(f.Name) }

// IsElement is [Field.IsElement] for a position.
func IsElement(position []byte) bool {
	k := Kind(position[0])
	return k == List || k == Stream && position[1] == EntryName
}

// EntryName is the first byte of the names of a stream's entries. The stream's metadata, such
// as its consumer groups, sorts after them. So all of a stream's fields are of one kind.
const EntryName = 0

// isStreamMetadata returns 1 if the field belongs to a stream and is not an entry, and else 0.
func (f *Field) isStreamMetadata() int32 {
	if Kind(f.Name[0]) == Stream && f.Name[1] != EntryName {
		return 1
	}
	return 0
}

// AppendStart appends to dst the lowest position of a kind's fields from a cursor on. Beyond
// the last cursor, that is the start of the next kind.
func AppendStart(dst []byte, k Kind, cursor uint64) []byte {
	if cursor > LastCursor {
		return append(dst, byte(k)+1)
	}
	return binary.BigEndian.AppendUint64(append(dst, byte(k)), cursor<<(64-cursorBits))
}

// Whole returns the whole cell of a head into which all fields were loaded.
func (c *Cell) Whole() *Cell {
	if !c.IsLarge() {
		return c
	}
	return c.Join(c.Loaded())
}

// FieldDelta returns a delta with the cell's state of the given sorted fields, and of the
// fields loaded into a head. Unlike a head, it can be merged.
func (c *Cell) FieldDelta(fields []Field) *Cell {
	for i, f := range fields {
		fields[i] = f.blank()
		if known := c.LookupField(&f); known != nil {
			fields[i] = *known
		}
	}
	return c.deltaOf(sorted.Union(append(c.expiries(), c.loaded...), fields, compareFields, func(f, _ Field) Field { return f }))
}

// WithoutLoaded returns the head without its loaded fields.
func (c *Cell) WithoutLoaded() *Cell {
	if !c.IsLarge() || c.loaded == nil && c.intervals == nil && c.result == nil {
		return c
	}
	return c.cloneHead()
}

// NeedsAll reports whether the head must be joined with all of its fields before the edit e at
// the Unix time now, in ms. A nil e stands for a write that replaces what its context seen
// covers; a nil seen covers everything. The fields that e changes are already loaded.
func (c *Cell) NeedsAll(now int64, e *Edit, seen *Context) bool {
	return c.IsLarge() && (c.VisibleCountUnknown(now) || c.needsFieldNames() && c.replacedBy(now, e) ||
		seen != nil && !c.isCoveredBy(seen.Past.Without(seen.Missing)))
}

// needsFieldNames reports whether a write that replaces the head has to name single fields:
// counters, and fields with a Past of their own.
func (c *Cell) needsFieldNames() bool {
	return c.counters > 0 || slices.ContainsFunc(c.Fields, func(f Field) bool { return len(f.Past) > 0 })
}

// replacedBy reports whether an edit removes all that the key holds. A nil edit always does.
func (c *Cell) replacedBy(now int64, e *Edit) bool {
	if e == nil || e.Replace {
		return true
	}
	if e.OnlyExpired || e.Sweep != nil || c.keepsInvisible(e, now) {
		return false
	}
	was, alive := c.View(now)
	return !alive || was.Kind != e.Kind || was.emptiedBy(e.Changes)
}

// HasExpiredFields reports whether fields of an earlier generation are still stored.
func (c *Cell) HasExpiredFields() bool {
	return slices.ContainsFunc(c.kinds, func(k kindCount) bool { return k.fields > k.visible })
}

// HasInvisibleRows reports whether some field rows are invisible: expired fields, or removed
// counters. A sample of rows may then contain no visible field.
func (c *Cell) HasInvisibleRows() bool { return c.dead > 0 || c.HasExpiredFields() }

// VisibleCountUnknown reports whether some fields may be visible and others expired, and the
// counts do not tell how many. A command then has to load all fields.
func (c *Cell) VisibleCountUnknown(now int64) bool {
	gen, _ := GenerationOf(c.expiry(), now)
	if begin, agreed := c.begin(); gen.Begin == 0 || agreed && begin == gen.Begin {
		return false
	}
	_, shows := c.View(now)
	return shows
}

// Sorted sorts fields in place, and removes duplicates.
func Sorted(fields []Field) []Field {
	slices.SortFunc(fields, func(f, g Field) int { return compareFields(&f, &g) })
	return slices.CompactFunc(fields, func(f, g Field) bool { return compareFields(&f, &g) == 0 })
}

// CanSplit reports whether Split works on the cell.
func (c *Cell) CanSplit() bool {
	if c.Collection == nil || c.RowSet > 0 {
		return false
	}
	_, agreed := c.begin() // else it takes all fields to tell which are visible
	return agreed
}

// Split returns a cell's head, and the fields to store in the row set with the given number,
// which is above 1.
func (c *Cell) Split(rows uint32) (head *Cell, fields []Field) {
	coll := *c.Collection
	coll.RowSet, coll.Fields = rows, c.headFields()
	fields = make([]Field, 0, len(c.Fields))
	for _, f := range c.Fields {
		if f.Past = nil; f.Name[0] != 0 && !f.empty() {
			fields = append(fields, f)
		}
	}
	return c.withCollection(&coll).withEndsFrom(fields), fields
}

// withCollection returns a cell with c's versions and contributions. It takes ownership of coll and its Fields.
func (c *Cell) withCollection(coll *Collection) *Cell {
	next := &Cell{Versions: slices.Clone(c.Versions), Contributions: c.Contributions, Collection: coll}
	next.encode()
	return next
}

// Join returns the whole cell of a head. fields are all fields of its row set, sorted.
func (c *Cell) Join(fields []Field) *Cell {
	return newCollectionCell(slices.Clone(c.Versions), c.Contributions, withPasts(c.Fields, fields), c.Missing)
}

// With returns the head with the given sorted fields loaded. Before a merge or a command, the
// caller must load all stored fields that it names. Duplicates count once.
func (c *Cell) With(fields []Field) *Cell {
	next := c.cloneHead()
	fields = slices.CompactFunc(fields, func(f, g Field) bool { return compareFields(&f, &g) == 0 })
	var headFields []Field
	for i := range fields {
		if at, found := search(c.Fields, &fields[i]); found && fields[i].Name[0] != 0 {
			headFields = append(headFields, c.Fields[at])
		}
	}
	next.loaded = withPasts(headFields, fields)
	return next
}

// cloneHead returns a shallow copy of a head with nothing loaded.
func (c *Cell) cloneHead() *Cell {
	next := &struct {
		Cell
		coll Collection
	}{*c, *c.Collection}
	next.Collection = &next.coll
	next.loaded, next.intervals, next.result = nil, nil, nil
	return &next.Cell
}

// withPasts adds to stored fields their Field.Past: the extra dots that each has observed. The
// head records these, and the fields' rows do not.
func withPasts(headFields, stored []Field) []Field {
	return sorted.Union(headFields, stored, compareFields, func(f, g Field) Field {
		g.Past = f.Past
		return g
	})
}

// isEmpty reports whether no field is stored in a row of its own.
func (c *Collection) isEmpty() bool {
	return c.counters == 0 && !c.hasFields()
}

func (c *Collection) hasFields() bool {
	return slices.ContainsFunc(c.kinds, func(k kindCount) bool { return k.fields > 0 })
}

// expiries returns the expiry field as a list of at most one.
func (c *Cell) expiries() []Field {
	if e := c.expiry(); !e.empty() {
		return []Field{*e}
	}
	return nil
}

// mergeSummaries is Merge where one cell is a summary. If each has writes that the other lacks,
// the count of the fields that last longer wins, and then the higher count.
func mergeSummaries(a, b *Cell) *Cell {
	mine, theirs := a.observed(), b.observed()
	if len(theirs.Without(mine)) > 0 && len(mine.Without(theirs)) == 0 {
		a, b, mine, theirs = b, a, theirs, mine
	}
	all := mine.Union(theirs)
	c := &Cell{Versions: mergeVersions(a.Versions, b.Versions), Contributions: mergeContributions(a.Contributions, b.Contributions), Collection: &Collection{RowSet: summaryRowSet}}
	if a != nil && a.Collection != nil {
		c.kinds, c.dead, c.counters = cloneCounts(nil, a.kinds), a.dead, a.counters
	}
	if len(theirs.Without(mine)) > 0 && b.Collection != nil {
		for _, k := range cloneCounts(nil, b.kinds) {
			mine := c.countOf(k.kind)
			if k.fields > 0 && (mine.fields == 0 || cmp.Or(cmp.Compare(k.end(), mine.end()), cmp.Compare(k.fields, mine.fields)) > 0) {
				*mine = k
			}
		}
	}
	for _, d := range [...]*Cell{a, b} {
		if d.Collection != nil {
			c.bytes, c.counters = max(c.bytes, d.bytes), max(c.counters, d.counters)
		}
	}
	c.Fields = mergeFields(a.headFields(), b.headFields(), mine, theirs, all)
	c.Missing = c.clock().Without(all)
	c.encode()
	return c
}

// headFields returns the fields as a head keeps them: the expiry, and of the others only their
// Pasts.
func (c *Cell) headFields() (fields []Field) {
	for _, f := range c.fields() {
		switch {
		case f.Name[0] == 0:
			fields = append(fields, f)
		case len(f.Past) > 0:
			fields = append(fields, Field{Name: f.Name, hash: f.hash, Past: f.Past})
		}
	}
	return fields
}

// Loaded returns the head's loaded fields as they are to be stored after a merge. An empty
// field's row is to be deleted.
func (c *Cell) Loaded() []Field { return withoutPasts(slices.Clone(c.loaded)) }

// Unload is Loaded, but takes the fields out of the head. The caller must be the head's only
// user.
func (c *Cell) Unload() []Field {
	fields := c.loaded
	c.loaded, c.intervals, c.result = nil, nil, nil
	return withoutPasts(fields)
}

// withoutPasts clears the fields' Pasts, which the head stores.
func withoutPasts(fields []Field) []Field {
	for i := range fields {
		fields[i].Past = nil
	}
	return fields
}

// HasFields reports whether the key has live fields of any kind, including expired ones.
func (c *Cell) HasFields() bool {
	return c != nil && c.Collection != nil && c.hasFields()
}
