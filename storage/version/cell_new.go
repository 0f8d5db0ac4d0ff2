package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file builds cells. A cell is encoded when it is built, and never changes afterwards.

// NewCell builds a cell, taking ownership of both slices. It sorts them but does not merge: the
// caller vouches that no version is in another's causal past. It returns nil if both are empty.
func NewCell(versions []Version, contributions []Contribution) *Cell {
	if len(versions) == 0 && len(contributions) == 0 {
		return nil
	}
	slices.SortFunc(versions, func(a, b Version) int { return a.Dot.Compare(b.Dot) })
	slices.SortFunc(contributions, func(a, b Contribution) int { return a.Actor.Compare(b.Actor) })
	c := &Cell{Versions: versions, Contributions: contributions}
	c.encode()
	return c
}

// newSingle returns the cell that holds v alone.
func newSingle(v Version) *Cell {
	c := &singleCell{one: [1]Version{v}}
	c.Versions = c.one[:]
	c.encode()
	return &c.Cell
}

// newSingleCounter returns the cell that holds t and a copy of v.
func newSingleCounter(v *Version, t Contribution) *Cell {
	c := new(struct {
		singleCounter
		buf [80]byte
	})
	c.one[0], c.contribution[0] = *v, t
	c.Versions, c.Contributions = c.one[:], c.contribution[:]
	c.encodeIn(c.buf[:0], false)
	return &c.Cell
}

// newIncrement returns the cell that holds t alone.
func newIncrement(t Contribution) *Cell {
	c := new(struct {
		increment
		buf [56]byte
	})
	c.contribution[0], c.Contributions = t, c.contribution[:]
	c.encodeIn(c.buf[:0], false)
	return &c.Cell
}

// withContribution returns the delta of a [Cell.Put], which has no contributions, with t.
func (m Mergeable) withContribution(t Contribution) Mergeable {
	if m.Collection == nil {
		return Mergeable{newSingleCounter(&m.Versions[0], t)}
	}
	return Mergeable{newCollectionCell(slices.Clone(m.Versions), []Contribution{t}, m.Fields, m.Missing)}
}

// newCollectionCell returns a cell with fields. The slices are sorted. It takes ownership of versions.
func newCollectionCell(versions []Version, contributions []Contribution, fields []Field, missing vclock.DotSet) *Cell {
	return newCollectionCellOwning(versions, contributions, slices.Clone(fields), missing)
}

// newCollectionCellOwning is newCollectionCell, and takes ownership of fields too.
func newCollectionCellOwning(versions []Version, contributions []Contribution, fields []Field, missing vclock.DotSet) *Cell {
	if len(versions)+len(contributions)+len(fields) == 0 {
		return nil
	}
	c := &Cell{Versions: versions, Contributions: contributions}
	if len(fields) > 0 || len(missing) > 0 || slices.ContainsFunc(versions, func(v Version) bool { return v.Kind() != String }) {
		c.Collection = &Collection{Fields: fields, Missing: missing}
	}
	c.encode()
	return c
}

// newCollectionCellOf returns a cell of one version that is not encoded yet. It copies coll's
// counts.
func newCollectionCellOf(v *Version, coll *Collection) *collectionCell {
	c := &collectionCell{one: [1]Version{*v}, collection: *coll}
	c.Versions, c.Collection, c.collection.kinds = c.one[:], &c.collection, cloneCounts(c.kinds[:0], coll.kinds)
	return c
}

// newEdited returns a cell of one version. It takes ownership of the collection's fields, which are sorted.
func newEdited(v Version, coll Collection) *Cell {
	c := newCollectionCellOf(&v, &coll)
	if len(coll.Fields)+len(coll.Missing) == 0 && v.Kind() == String {
		c.Collection = nil
	}
	c.encode()
	return &c.Cell
}

// newDelta is newCollectionCell for a delta. fields must name every field that the delta's
// writes have touched: each is live, or has a Past.
func newDelta(versions []Version, contributions []Contribution, fields []Field, missing vclock.DotSet) *Cell {
	if len(versions)+len(contributions)+len(fields) == 0 {
		return nil
	}
	c := &Cell{Versions: versions, Contributions: contributions, Collection: &Collection{Fields: slices.Clone(fields), Missing: missing, IsDelta: true}}
	c.encode()
	return c
}

// deltaOf returns a delta with c's state of the given fields.
func (c *Cell) deltaOf(fields []Field) Mergeable {
	observed := c.observed()
	for i := range fields {
		fields[i].Past = fields[i].observed(observed)
	}
	return Mergeable{newDelta(slices.Clone(c.Versions), c.Contributions, fields, c.clock())}
}

// withCollection returns a cell with c's versions and contributions. It takes ownership of coll and its Fields.
func (c *Cell) withCollection(coll *Collection) *Cell {
	next := &Cell{Versions: slices.Clone(c.Versions), Contributions: c.Contributions, Collection: coll}
	next.encode()
	return next
}
