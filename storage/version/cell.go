package version

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Cell is the state of one key, and the unit that is stored, replicated and repaired: its
// versions, its counter contributions, and the fields of a collection. doc.go has a picture. A
// Cell is immutable. It carries its own encoding, which its values alias. A nil *Cell is the
// cell that was never written.
type Cell struct {
	Versions      []Version      // the siblings: sorted by dot, none in another's causal past
	Contributions []Contribution // sorted by actor
	*Collection                  // nil: the key is a string, and has not recently been anything else

	enc    []byte
	digest uint64
}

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

// singleCell holds a cell and its only version in one allocation. Nearly every cell has one
// version.
type singleCell struct {
	Cell
	one [1]Version
}

// newSingle returns the cell that holds v alone.
func newSingle(v Version) *Cell {
	c := &singleCell{one: [1]Version{v}}
	c.Versions = c.one[:]
	c.encode()
	return &c.Cell
}

// Bytes returns the cell's canonical encoding, not to be changed; nil for nil.
func (c *Cell) Bytes() []byte {
	if c == nil {
		return nil
	}
	return c.enc
}

// Digest returns the hash that replicas compare, or 0 for nil. It covers dots, causal pasts,
// times, flags, expiries and contributions. It does not cover values, so an outline or a
// stripped cell has the same digest.
func (c *Cell) Digest() uint64 {
	if c == nil {
		return 0
	}
	return c.digest
}

// Merge is the join of the semilattice. It returns every version of a and b whose dot is in no
// other version's causal past, each actor's later contribution, and the merged fields. It is
// commutative, associative and idempotent (invariant: convergent merge). If the result equals a
// or b, that pointer is returned.
func Merge(a, b *Cell) *Cell {
	switch {
	case a == nil:
		return b
	case b == nil || a == b || a.digest == b.digest && bytes.Equal(a.enc, b.enc):
		return a
	case a.Collection != nil || b.Collection != nil:
		return mergeCollections(a, b)
	case len(a.Versions) == 1 && len(b.Versions) == 0 && len(b.Contributions) == 1: // the delta of an INCR
		return a.mergeContribution(b.Contributions[0])
	}
	if len(a.Contributions)+len(b.Contributions) == 0 && len(a.Versions) == 1 && len(b.Versions) == 1 {
		// Nearly every merge: one write replaces another.
		switch v, w := &a.Versions[0], &b.Versions[0]; {
		case w.Past.Contains(v.Dot) && !v.Past.Contains(w.Dot):
			return b
		case v.Past.Contains(w.Dot) && !w.Past.Contains(v.Dot):
			return a
		}
	}
	contributions, versions := mergeContributions(a.Contributions, b.Contributions), mergeVersions(a.Versions, b.Versions)
	for _, c := range [...]*Cell{a, b} {
		if slices.Equal(contributions, c.Contributions) && slices.EqualFunc(versions, c.Versions, sameCopy) {
			return c
		}
	}
	return NewCell(versions, contributions)
}

func mergeVersions(a, b []Version) []Version {
	all := sorted.Union(a, b, func(v, w *Version) int { return v.Dot.Compare(w.Dot) }, mergeCopies)
	return slices.DeleteFunc(slices.Clone(all), func(v Version) bool { return covered(v.Dot, a) || covered(v.Dot, b) })
}

// covered reports whether d is in the causal past of any of vs.
func covered(d vclock.Dot, vs []Version) bool {
	for i := range vs {
		if vs[i].Past.Contains(d) {
			return true
		}
	}
	return false
}

// preferred decides between two different copies of one version. They should differ only in their
// expiry, or if one lacks its value. The order is still total, so that the result of a merge depends
// only on its input, whatever a damaged node sends.
func preferred(v, w *Version) bool {
	for _, lacks := range [...]Flags{bareRenewal, freed} {
		if v.Flags&lacks != w.Flags&lacks {
			return v.Flags&lacks == 0
		}
	}
	if (v.Value == nil) != (w.Value == nil) {
		return v.Value != nil
	}
	return cmp.Or(cmp.Compare(v.Time, w.Time), cmp.Compare(v.Expiry, w.Expiry), bytes.Compare(v.Value, w.Value)) > 0
}

func sameCopy(v, w Version) bool {
	return v.Dot == w.Dot && (v.Value == nil) == (w.Value == nil) && v.Time == w.Time && v.Flags == w.Flags &&
		v.Expiry == w.Expiry && v.Renewed == w.Renewed && bytes.Equal(v.Value, w.Value)
}

// Highest returns a's highest counter in the cell's clocks, or 0.
func (c *Cell) Highest(a vclock.Actor) uint64 {
	if c == nil {
		return 0
	}
	var h uint64
	for i := range c.Versions {
		v := &c.Versions[i]
		if v.Dot.Actor == a {
			h = max(h, v.Dot.Counter)
		}
		h = max(h, v.Past.Highest(a))
	}
	return h
}

// Context returns the causal context of a reader of the cell: every version's clock, tombstones
// included, and the contributions.
func (c *Cell) Context() Context {
	if c == nil {
		return Context{}
	}
	if len(c.Versions) == 1 && len(c.Contributions) == 0 && c.Collection == nil {
		return Context{Past: c.Versions[0].Clock(), Seen: c.Versions[0].Seen}
	}
	var x Context
	if c.Collection != nil {
		x.Missing = c.Missing
	}
	for i := range c.Versions {
		x.Past = x.Past.Union(c.Versions[i].Clock())
		x.Seen = unionSeen(x.Seen, c.Versions[i].Seen)
	}
	if len(c.Contributions) > 0 {
		own := make([]SeenContribution, len(c.Contributions))
		for i, t := range c.Contributions {
			own[i] = SeenContribution{Actor: t.Actor, Count: t.Count, Sum: t.Sum}
		}
		x.Seen = unionSeen(x.Seen, own)
	}
	return x
}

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

// MergeAll merges cells pairwise, as a tree. Merging them one by one would copy each field of a
// collection again and again.
func MergeAll(cells []*Cell) *Cell {
	switch n := len(cells); n {
	case 0:
		return nil
	case 1:
		return cells[0]
	default:
		return Merge(MergeAll(cells[:n/2]), MergeAll(cells[n/2:]))
	}
}
