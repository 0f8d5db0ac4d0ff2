package version

import (
	"bytes"
	"slices"
)

// Merge is the join of the semilattice. It returns every version of a and b whose dot is in no
// other version's causal past, each actor's later contribution, and the merged fields. It is
// commutative, associative and idempotent (invariant: convergent merge). If the result equals a
// or b, it is that very cell.
func Merge(a, b Mergeable) Mergeable { return Mergeable{merge(a.cell, b.cell)} }

// Apply merges d into a cell of any form, as a replica does with what it has loaded of a key. A head or an
// excerpt must have what the merge needs: see [Head.Merge] and [Excerpt.Merge]. The result is c itself if d
// adds nothing.
func (c *Cell) Apply(d Mergeable) *Cell {
	switch {
	case c == nil || c.Collection == nil || c.rowSet == 0 || d.cell == nil:
		return merge(c, d.cell)
	case c.rowSet == summaryRowSet:
		return mergeSummaries(c, d.cell)
	}
	return Head{c}.Merge(d)
}

// merge is Merge. a may also be an outline.
func merge(a, b *Cell) *Cell {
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

// mergeContribution returns c merged with t: c itself if it has t, or a later state of it.
// c is a string with one version, and has no [Collection].
func (c *Cell) mergeContribution(t Contribution) *Cell {
	held := c.contributionOf(t.Actor)
	switch {
	case held != nil && compareContributions(*held, t) >= 0:
		return c
	case held != nil && len(c.Contributions) == 1:
		return newSingleCounter(&c.Versions[0], t)
	}
	return NewCell(slices.Clone(c.Versions), mergeContributions(c.Contributions, []Contribution{t}))
}

// MergeAll merges cells pairwise, as a tree. Merging them one by one would copy each field of a
// collection again and again.
func MergeAll(cells []Mergeable) Mergeable {
	switch n := len(cells); {
	case n == 0:
		return Mergeable{}
	case n == 1:
		return cells[0]
	case n > 2 && !slices.ContainsFunc(cells, func(m Mergeable) bool { return !m.isDelta() }):
		return Mergeable{joinDeltas(cells).encode()}
	default:
		return Merge(MergeAll(cells[:n/2]), MergeAll(cells[n/2:]))
	}
}
