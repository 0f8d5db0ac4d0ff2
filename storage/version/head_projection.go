package version

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/storage/version/zset"
)

// Projection selects what a command needs loaded of a large collection or a long string; the
// rest costs the command nothing. The zero Projection selects the whole cell.
type Projection struct {
	Kind  Kind // String: the fields may be of any kind
	Names [][]byte
	// Head selects no fields: only the key's kind, its value if it is a string, the number of
	// fields, and the expiry.
	Head bool
	// Counted, with Head, also counts a hash's expired fields, so that its length is exact. With the name of a
	// page, it selects the last page too.
	Counted bool
	// Expired, with Head, selects at most this many expired fields of a hash.
	Expired int
	// Lazy, with Head, means that the command decides from the head what else to load. A
	// collection that is not split is loaded whole.
	Lazy bool
	// Bytes selects bytes of a string, so the cell may be an excerpt, or a head with a [Substring]; nil: all bytes.
	Bytes ByteRange
	// Blind, with NoBytes, does not even select a string's length, which may depend on the values of its siblings.
	Blind bool
	// Count fields are selected from the cursor From on, wrapping around at the end.
	From       uint64
	Count      int
	MinVisible int // and more, until this many of them are visible
	AllUpTo    int // or all, if the collection has no more short fields than this

	// Ranks selects elements of a list, or members of a sorted set, by index. With Complement,
	// it selects all other elements of the list if those are fewer.
	Ranks      []Ranks
	Complement bool
	// Find selects the elements of a list that equal a value.
	Find *Find

	// These select members of a sorted set by score or name.
	Ranges []zset.Range
	Around *zset.RangesAround
	// MaxMatches ends the search once the ranges, in their order, have yielded so many members; 0: no limit.
	MaxMatches int
	// RankOf asks for the rank of a member.
	RankOf []byte

	// DryRun selects whatever it reads from the view. It may be called more than once, each
	// time with a later state of the collection.
	DryRun func(View)
	// IgnoresExpiry gives DryRun the view of a collection that has expired, too.
	IgnoresExpiry bool

	// Limit bounds the bytes that a reader loads of a large collection; 0: no limit.
	Limit int
	// MaxHeld is like Limit, but counts only what is selected, and allows one field of any size. It is for
	// commands that cannot read from a snapshot instead, and are refused.
	MaxHeld int
	// Defers says that a command beyond MaxHeld is not refused, but runs again in smaller steps. The
	// fields that a dry run looks up then count too.
	Defers bool
}

// Find is a search for elements of a list.
type Find struct {
	Value      []byte
	Back       bool // from the right end
	MaxMatches int  // stop after this many matches; 0: no limit
	MaxScanned int  // stop after this many elements; 0: no limit
	Neighbours bool // also load the first match's neighbours
}

// SelectsElements reports whether p selects elements of a list.
func (p Projection) SelectsElements() bool { return len(p.Ranks) > 0 || p.Find != nil }

// SelectsMembers reports whether p selects members of a sorted set by their order.
func (p Projection) SelectsMembers() bool {
	return len(p.Ranks)+len(p.Ranges) > 0 || p.Around != nil || p.RankOf != nil
}

// IsWhole reports whether p selects the whole cell.
func (p Projection) IsWhole() bool {
	return len(p.Names) == 0 && p.DryRun == nil && !p.SelectsElements() && !p.SelectsMembers() && !p.Head && p.Count == 0
}

// SelectsAllOf reports whether p selects all fields of a cell.
func (p Projection) SelectsAllOf(c *Cell) bool {
	return p.IsWhole() || p.Head && p.Bytes == nil && c.IsPaged()
}

// AffectedBy reports whether merging writes may change what p selects.
func (p Projection) AffectedBy(writes Mergeable) bool {
	return len(p.Names) == 0 || !writes.isDelta() || slices.ContainsFunc(writes.Fields, func(f Field) bool {
		return f.Name[0] == 0 || slices.ContainsFunc(p.Names, func(name []byte) bool { return bytes.Equal(name, f.Name[1:]) })
	})
}

// Fields returns blank fields for p.Names, sorted and without duplicates.
func (p Projection) Fields() []Field {
	kinds := []Kind{p.Kind}
	if p.Kind == String {
		kinds = namedKinds
	}
	out := make([]Field, 0, len(p.Names)*len(kinds))
	for _, k := range kinds {
		for _, name := range p.Names {
			if k != Bitmap || isPageName(name) {
				out = append(out, newField(k, name))
			}
		}
	}
	return Sorted(out)
}
