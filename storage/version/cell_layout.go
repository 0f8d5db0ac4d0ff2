package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Nearly all cells have one of a few layouts. This file puts the parts of such a cell into one allocation. Any other
// cell begins with one of these too, and allocates the parts that do not fit.
//
// A cell that is derived from another one may alias its clock or its contributions, and then retains their whole
// allocation, with the encoding. So these parts stay apart in a long cell, whose outline may be cached, and in the
// delta of a collection, whose clock lives on in a head.

// singleCell is a cell with one version.
type singleCell struct {
	Cell
	one [1]Version
}

// singleString is a string that one node writes.
type singleString struct {
	singleCell
	past [1]vclock.Pair
}

// singleCounter is a counter with one contribution: that of its slot's leader.
type singleCounter struct {
	singleCell
	contribution [1]Contribution
}

// increment is the delta of an INCR.
type increment struct {
	Cell
	contribution [1]Contribution
}

// collectionCell is a collection with one version, and fields of one kind.
type collectionCell struct {
	Cell
	one        [1]Version
	collection Collection
	kinds      [1]kindCount
}

// smallCollection is a collection that is its own delta, and that one node writes.
type smallCollection struct {
	collectionCell
	past [1]vclock.Pair
}

// singleField holds a field and its only version. It is not part of a collection's allocation, which would then
// exceed the 512 bytes up to which Go's garbage collector is fastest.
type singleField struct {
	fields [1]Field
	live   [1]FieldVersion
}

// spare is the unused memory in the allocation of a cell that is being decoded.
type spare struct {
	versions      []Version
	pairs         []vclock.Pair
	contributions []Contribution
	live          []FieldVersion
}

// take returns n items for the caller to overwrite, from spare if that has them; nil if n is 0.
func take[T any](spare *[]T, n int) (items []T) {
	if n > len(*spare) {
		return make([]T, n)
	}
	if n > 0 {
		items, *spare = (*spare)[:n:n], (*spare)[n:]
	}
	return items
}

// emptyString returns the cell into which a string or a counter with n versions is decoded from enc.
func emptyString(n int, enc, meta []byte) (*Cell, spare) {
	switch {
	case len(enc) > maxFullStateBytes:
		c := new(singleCell)
		return &c.Cell, spare{versions: c.one[:]}
	case n == 0:
		c := new(increment)
		return &c.Cell, spare{contributions: c.contribution[:]}
	case meta[len(meta)-1] != 0: // else that is most likely the number of contributions
		c := new(singleCounter)
		return &c.Cell, spare{versions: c.one[:], contributions: c.contribution[:]}
	}
	c := new(singleString)
	return &c.Cell, spare{versions: c.one[:], pairs: c.past[:]}
}

// emptyCollection returns the cell into which a collection with n versions is decoded from enc.
func emptyCollection(n int, enc []byte) (_ *Cell, s spare) {
	var c *collectionCell
	if n == 1 && len(enc) <= maxFullStateBytes && enc[0] != formatDelta {
		small := new(smallCollection)
		c, s.pairs = &small.collectionCell, small.past[:]
	} else {
		c = new(collectionCell)
	}
	c.Collection, c.collection.kinds, s.versions = &c.collection, c.kinds[:0], c.one[:]
	return &c.Cell, s
}

// takeFields returns n fields for the caller to overwrite. A single one comes with the memory for its version.
func (s *spare) takeFields(n int) []Field {
	if n == 1 {
		f := new(singleField)
		s.live = f.live[:]
		return f.fields[:]
	}
	return slices.Grow([]Field(nil), n)[:n]
}
