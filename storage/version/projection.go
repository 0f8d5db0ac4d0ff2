package version

import (
	"bytes"
	"slices"
)

// Projection says what a command needs to load of a collection: whatever else there is costs it nothing. The
// zero Part is the whole cell.
type Projection struct {
	Kind  Kind // String: the fields may be of any kind
	Names [][]byte
	// Head: no fields are needed, only what the key is, its string if it is one, how many fields there are,
	// and when they expire.
	Head bool
	// Lazy, with Head: the command decides from the head what else it loads. A collection without a head is needed whole.
	Lazy bool
	// Bytes: of a string, only these are needed, so the cell may be an excerpt; nil: all are.
	Bytes ByteRange
	// Count: so many fields are needed of those that come from the cursor From on, and then from
	// the first one on.
	From       uint64
	Count      int
	MinVisible int // and more, until so many of them are shown

	// Ranks: these elements of a list, or members of a sorted set, are needed; or, if Others is set and these are fewer,
	// all others of the list.
	Ranks      []Ranks
	Complement bool
	// Find: the elements of a list are needed that are equal to one; nil: none.
	Find *Find

	// Of a sorted set: the members between these bounds are needed,
	Among  []Among
	Around *Around
	// and the rank of one.
	RankOf []byte

	// DryRun: what it looks at is needed. It is called with a view of the collection that may change then.
	DryRun func(View)

	// Limit: the reader does not want more bytes than this loaded of a large collection; 0: no limit.
	Limit int
}

// Find is a search for elements of a list.
type Find struct {
	Value  []byte
	Back   bool // from the right end
	Most   int  // as many as are needed; 0: all
	Look   int  // as many as are looked at; 0: all
	Beside bool // their neighbours are needed, too
}

// SelectsElements reports whether the part is elements of a list.
func (p Projection) SelectsElements() bool { return len(p.Ranks) > 0 || p.Find != nil }

// SelectsMembers reports whether the part is members of a sorted set in their order.
func (p Projection) SelectsMembers() bool {
	return len(p.Ranks)+len(p.Among) > 0 || p.Around != nil || p.RankOf != nil
}

// IsWhole reports whether it is the whole cell.
func (p Projection) IsWhole() bool {
	return len(p.Names) == 0 && p.DryRun == nil && !p.SelectsElements() && !p.SelectsMembers() && !p.Head && p.Count == 0
}

// Meets reports whether writes may change what a command sees that needs the part.
func (p Projection) Meets(writes *Cell) bool {
	return len(p.Names) == 0 || !writes.isDelta() || slices.ContainsFunc(writes.Fields, func(f Field) bool {
		return f.Name[0] == 0 || slices.ContainsFunc(p.Names, func(name []byte) bool { return bytes.Equal(name, f.Name[1:]) })
	})
}

// This file supports readers that bound how much of a large collection they load (Projection.Limit).

// FieldOverhead is about what a loaded field and its part of a reply take in memory, beside
// the field's name and value.
const FieldOverhead = 256

// OverLimit returns the head, marked to say that the part that was asked for is not loaded
// because it is larger than its limit.
func (c *Cell) OverLimit() *Cell {
	next := c.cloneHead()
	next.overLimit = true
	return next
}

// IsOverLimit reports whether OverLimit has made the cell. No command may run on such a cell.
func (c *Cell) IsOverLimit() bool { return c != nil && c.Collection != nil && c.overLimit }

// Footprint returns about how much memory the cell takes, with the fields that a head was given.
func (c *Cell) Footprint() int {
	n := len(c.Bytes())
	if c.IsExcerpt() {
		n += len(c.Versions[0].Value)
	}
	if !c.IsLarge() {
		return n
	}
	for i := range c.loaded {
		n += FieldOverhead + c.loaded[i].size()
	}
	if c.result != nil {
		n += footprintOf(c.result.Members)
		for i := range c.result.Ranges {
			n += footprintOf(c.result.Ranges[i].Members)
		}
	}
	return n
}

func footprintOf(members []Member) (n int) {
	for i := range members {
		n += FieldOverhead + len(members[i].Name)
	}
	return n
}

// Fields returns the fields of a part, without their versions. They are sorted, and each comes once.
func (p Projection) Fields() []Field {
	kinds := []Kind{p.Kind}
	if p.Kind == String {
		kinds = []Kind{Hash, Set, SortedSet} // elements of other kinds have no names that clients give them
	}
	out := make([]Field, 0, len(p.Names)*len(kinds))
	for _, k := range kinds {
		for _, name := range p.Names {
			out = append(out, newField(k, name))
		}
	}
	return Sorted(out)
}
