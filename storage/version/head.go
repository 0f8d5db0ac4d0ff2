package version

import (
	"encoding/binary"
	"slices"
)

// This file is about collections that are too large to be written as a whole whenever a field
// changes. A replica stores their fields in rows of their own, and in the key's row the head: all
// that a cell has, but for the fields. A head has the same digest as the whole cell. It never leaves
// the replica. To merge a write into it takes only the fields that the write names.
//
// A replica cuts cells, and joins them again, as it likes.

// summaryRowSet is the number of rows of a cell that says how many fields there are, and has none.
const summaryRowSet = 1

// IsCollection reports whether the cell has more than versions and totals.
func (c *Cell) IsCollection() bool { return c != nil && c.Collection != nil }

// Kind returns what the newest version makes the key.
func (c *Cell) Kind() Kind {
	if c == nil {
		return String
	}
	return c.newest().Kind()
}

// NumFields returns how many fields the cell itself has.
func (c *Cell) NumFields() int { return len(c.fields()) }

// Size returns about how many bytes the cell takes, with all of its fields.
func (c *Cell) Size() int {
	if c != nil && c.Collection != nil && c.RowSet > 0 {
		return len(c.enc) + c.bytes
	}
	_, length := c.Extent()
	return len(c.Bytes()) + length
}

// IsLarge reports whether the cell is a head. Of its fields it has only those that were given to it.
func (c *Cell) IsLarge() bool { return c != nil && c.Collection != nil && c.RowSet > summaryRowSet }

// IsHead reports whether bytes that DecodeCell reads are those of a head.
func IsHead(encoded []byte) bool {
	return len(encoded) > 0 && (encoded[0] == formatHead || encoded[0] == formatCounted)
}

// AppendPosition appends to dst what the field's row ends with. Rows are in the order of fields.
func (f *Field) AppendPosition(dst []byte) []byte {
	if Kind(f.Name[0]).isOrdered() {
		return append(dst, f.Name...)
	}
	return append(binary.BigEndian.AppendUint64(append(dst, f.Name[0]), f.hash), f.Name[1:]...)
}

// IsElement reports whether the field is an element of a list, or an entry of a stream: these are found by where they are.
func (f *Field) IsElement() bool { return IsElement(f.Name) }

// IsElement reports that of what the field's row ends with.
func IsElement(position []byte) bool {
	k := Kind(position[0])
	return k == List || k == Stream && position[1] == EntryName
}

// EntryName is what the names of a stream's entries begin with. Behind them come the fields of its groups, and others that are
// no entries. So a stream is one kind of key, and one kind of fields, whatever it has.
const EntryName = 0

// isStreamMetadata returns 1 if the field is one of these others.
func (f *Field) isStreamMetadata() int32 {
	if Kind(f.Name[0]) == Stream && f.Name[1] != EntryName {
		return 1
	}
	return 0
}

// AppendStart appends to dst the least place of a field of a kind from a cursor on. After the last cursor
// that is the next kind's.
func AppendStart(dst []byte, k Kind, cursor uint64) []byte {
	if cursor > LastCursor {
		return append(dst, byte(k)+1)
	}
	return binary.BigEndian.AppendUint64(append(dst, byte(k)), cursor<<(64-cursorBits))
}

// Whole returns the whole cell of a head that was given all of its fields.
func (c *Cell) Whole() *Cell {
	if !c.IsLarge() {
		return c
	}
	return c.Join(c.Loaded())
}

// FieldDelta returns what the cell says of these fields, which are sorted, and of those that it was given as a head.
// It says nothing of the rest, and can be merged.
func (c *Cell) FieldDelta(fields []Field) *Cell {
	for i, f := range fields {
		fields[i] = f.blank()
		if known := c.field(&f); known != nil {
			fields[i] = *known
		}
	}
	return c.deltaOf(union(append(c.expiries(), c.loaded...), fields, compareFields, func(f, _ Field) Field { return f }))
}

// LookupField returns what the cell has of a field, or was given as a head; nil: nothing.
func (c *Cell) LookupField(f *Field) *Field { return c.field(f) }

// WithoutLoaded returns the head without the fields that it was given.
func (c *Cell) WithoutLoaded() *Cell {
	if !c.IsLarge() || c.loaded == nil && c.intervals == nil && c.result == nil {
		return c
	}
	return c.cloneHead()
}

// NeedsAll reports whether the head has to be joined with its fields before an edit at the Unix time
// now, in ms, or, where e is nil, before a write that replaces all that its writer has seen (nil: everything
// here). Until then it has those fields that the edit changes.
func (c *Cell) NeedsAll(now int64, e *Edit, seen *Context) bool {
	return c.IsLarge() && (c.VisibleCountUnknown(now) || c.needsFieldNames() && c.replacedBy(now, e) ||
		seen != nil && !c.isCoveredBy(seen.Past.Without(seen.Missing)))
}

// needsFieldNames reports whether a write that replaces the head has to name fields: numbers, and those of which
// only they say what is settled.
func (c *Cell) needsFieldNames() bool {
	return c.counters > 0 || slices.ContainsFunc(c.Fields, func(f Field) bool { return len(f.Past) > 0 })
}

// replacedBy reports whether an edit leaves nothing of what the key is. nil: a write that always does.
func (c *Cell) replacedBy(now int64, e *Edit) bool {
	if e == nil || e.Replace {
		return true
	}
	was, alive := c.View(now)
	return !alive || was.Kind != e.Kind || was.emptiedBy(e.Changes)
}

// HasExpiredFields reports whether fields that expired with an earlier life are still here.
func (c *Cell) HasExpiredFields() bool {
	return slices.ContainsFunc(c.kinds, func(k kindCount) bool { return k.fields > k.visible })
}

// HasInvisibleRows reports whether rows of fields that nobody sees are among those of the others: expired ones, or
// removed numbers. Whoever looks at a few fields may then meet none that is alive.
func (c *Cell) HasInvisibleRows() bool { return c.dead > 0 || c.HasExpiredFields() }

// VisibleCountUnknown reports whether some fields of a collection are shown and others are hidden, and it is not
// known how many. Then all of them have to be looked at.
func (c *Cell) VisibleCountUnknown(now int64) bool {
	gen, _ := GenerationOf(c.expiry(), now)
	if begin, agreed := c.begin(); gen.Begin == 0 || agreed && begin == gen.Begin {
		return false
	}
	_, shows := c.View(now)
	return shows
}

// Sorted sorts fields, and leaves each of them once.
func Sorted(fields []Field) []Field {
	slices.SortFunc(fields, func(f, g Field) int { return compareFields(&f, &g) })
	return slices.CompactFunc(fields, func(f, g Field) bool { return compareFields(&f, &g) == 0 })
}

// CanSplit reports whether Cut works on the cell.
func (c *Cell) CanSplit() bool {
	if c.Collection == nil || c.RowSet > 0 {
		return false
	}
	_, agreed := c.begin() // or else it would take all fields to know which ones are hidden
	return agreed
}

// Split returns the head of a cell, and the fields that are to be stored beside it, in the rows with
// the given number, which is above 1.
func (c *Cell) Split(rows uint32) (head *Cell, fields []Field) {
	coll := *c.Collection
	coll.RowSet, coll.Fields = rows, nil
	fields = make([]Field, 0, len(c.Fields))
	for _, f := range c.Fields {
		if f.Name[0] == 0 {
			coll.Fields = append(coll.Fields, f)
			continue
		}
		if len(f.Past) > 0 {
			coll.Fields = append(coll.Fields, Field{Name: f.Name, hash: f.hash, Past: f.Past})
		}
		if f.Past = nil; !f.empty() {
			fields = append(fields, f)
		}
	}
	head = &Cell{Versions: slices.Clone(c.Versions), Contributions: c.Contributions, Collection: &coll}
	head.encode()
	return head.withEndsFrom(fields), fields
}

// Join returns the whole cell. fields are all that are stored beside the head, sorted.
func (c *Cell) Join(fields []Field) *Cell {
	return newCollectionCell(slices.Clone(c.Versions), c.Contributions, withPasts(c.Fields, fields), c.Missing)
}

// With returns the head with some of the fields that are stored beside it, sorted. Whoever merges
// something into it, or runs a command on it, has to give it the fields that this names. A field
// that is not stored is left out, and one that comes twice counts once.
func (c *Cell) With(fields []Field) *Cell {
	next := c.cloneHead()
	fields = slices.CompactFunc(fields, func(f, g Field) bool { return compareFields(&f, &g) == 0 })
	var headFields []Field
	for _, f := range c.Fields {
		if _, given := search(fields, &f); given && f.Name[0] != 0 {
			headFields = append(headFields, f)
		}
	}
	next.loaded = withPasts(headFields, fields)
	return next
}

// cloneHead returns a copy of a head, without what it was given, to which something else can be given.
func (c *Cell) cloneHead() *Cell {
	next := &struct {
		Cell
		coll Collection
	}{*c, *c.Collection}
	next.Collection = &next.coll
	next.loaded, next.intervals, next.result = nil, nil, nil
	return &next.Cell
}

// withPasts joins what a head says of fields with what is stored of them, which has no past.
func withPasts(headFields, stored []Field) []Field {
	return union(headFields, stored, compareFields, func(f, g Field) Field {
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

// expiries returns the field that has the lifetime, if there is one.
func (c *Cell) expiries() []Field {
	if e := c.expiry(); !e.empty() {
		return []Field{*e}
	}
	return nil
}

// mergeSummaries is Merge where one of the cells only says how many fields there are. Where neither
// has all that the other one has, the higher number counts.
func mergeSummaries(a, b *Cell) *Cell {
	mine, theirs := a.observed(), b.observed()
	if len(theirs.Without(mine)) > 0 && len(mine.Without(theirs)) == 0 {
		a, b, mine, theirs = b, a, theirs, mine
	}
	all := mine.Union(theirs)
	c := &Cell{Versions: mergeVersions(a.Versions, b.Versions), Contributions: mergeContributions(a.Contributions, b.Contributions), Collection: &Collection{RowSet: summaryRowSet}}
	if a != nil && a.Collection != nil {
		c.kinds, c.dead, c.counters = slices.Clone(a.kinds), a.dead, a.counters
	}
	if len(theirs.Without(mine)) > 0 && b.Collection != nil {
		for _, k := range b.kinds {
			if mine := c.countOf(k.kind); k.fields > mine.fields {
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

// headFields returns the field that has the lifetime, and of the others only what is settled there.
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

// Loaded returns the fields that the head was given, as they are to be stored after what was merged
// into it. An empty one has no row any more.
func (c *Cell) Loaded() []Field { return withoutPasts(slices.Clone(c.loaded)) }

// Unload takes these fields from a head that nobody else has.
func (c *Cell) Unload() []Field {
	fields := c.loaded
	c.loaded, c.intervals, c.result = nil, nil, nil
	return withoutPasts(fields)
}

// withoutPasts leaves to the head what it says of fields.
func withoutPasts(fields []Field) []Field {
	for i := range fields {
		fields[i].Past = nil
	}
	return fields
}

// HasFields reports whether the key has fields of any kind, which may be hidden.
func (c *Cell) HasFields() bool {
	return c != nil && c.Collection != nil && c.hasFields()
}
