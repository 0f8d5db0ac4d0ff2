package version

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// A summary is a collection without its fields, for readers that only ask whether a key exists.

// Stripped returns the cell without its values' bytes, under the same digest:
// enough to tell which keys are alive, and of which kind they are.
func (c *Cell) Stripped() *Cell {
	if c == nil {
		return nil
	}
	vs := slices.Clone(c.Versions)
	for i := range vs {
		vs[i].Value, vs[i].page, vs[i].length = nil, 0, 0
	}
	if c.Collection != nil {
		return c.strippedTo(vs)
	}
	return NewCell(vs, c.Contributions)
}

// strippedTo returns a summary of the collection with the given versions: it has no fields,
// only their counts and the expiry. The digest stays the same.
func (c *Cell) strippedTo(versions []Version) *Cell {
	coll := *c.Collection
	coll.rowSet, coll.Fields, coll.simple = summaryRowSet, c.headFields(), false
	s := &Cell{Versions: versions, Contributions: c.Contributions, Collection: &coll, digest: c.digest}
	meta := c.enc[:offsetMeta+int(binary.LittleEndian.Uint32(c.enc[offsetLength:]))]
	e := encoder{buf: slices.Clone(meta), compact: true}
	e.buf[0] = s.format()
	e.values(s.Versions)
	s.Collection.fields(&e)
	s.enc = e.buf
	return s
}

// mergeSummaries is Merge where one cell is a summary. If each has writes that the other lacks,
// the count of the fields that last longer wins, and then the higher count.
func mergeSummaries(a, b *Cell) *Cell {
	mine, theirs := a.observed(), b.observed()
	if len(theirs.Without(mine)) > 0 && len(mine.Without(theirs)) == 0 {
		a, b, mine, theirs = b, a, theirs, mine
	}
	all := mine.Union(theirs)
	c := &Cell{Versions: mergeVersions(a.Versions, b.Versions), Contributions: mergeContributions(a.Contributions, b.Contributions), Collection: &Collection{rowSet: summaryRowSet}}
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
