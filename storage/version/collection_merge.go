package version

import "slices"

// mergeCollections is Merge where one of the cells is a collection, or was one.
func mergeCollections(a, b *Cell) *Cell {
	switch {
	case a.Collection != nil && a.rowSet == summaryRowSet || b.Collection != nil && b.rowSet == summaryRowSet:
		return mergeSummaries(a, b)
	case b.NumFields() >= manyFields && b.Supersedes(a):
		return b
	case a.IsHead():
		return Head{a}.mergeIntoHead(b)
	}
	if a.isReplacedBy(b) {
		return b
	}
	if next, ok := a.applyNextEdit(b); ok {
		return next
	}
	return mergeFully(a, b)
}

// mergeFully is the general merge of two collections, neither of which is a head.
func mergeFully(a, b *Cell) *Cell {
	mine, theirs := a.observed(), b.observed()
	all := mine.Union(theirs)
	versions := mergeVersions(a.Versions, b.Versions)
	missing := clockOf(versions).Without(all)
	contributions := mergeContributions(a.Contributions, b.Contributions)
	var c *Cell
	if a.isDelta() && b.isDelta() {
		c = newDelta(versions, contributions, mergeFields(a.Fields, b.Fields, mine, theirs, nil), missing)
	} else {
		c = newCollectionCell(versions, contributions, mergeFields(a.fields(), b.fields(), mine, theirs, all), missing)
	}
	for _, same := range [...]*Cell{a, b} {
		if c.digest == same.digest && len(c.enc) == len(same.enc) && c.enc[0] == same.enc[0] {
			return same
		}
	}
	return c
}

// State converts a delta to the state of a replica that has received nothing else.
func (c *Cell) State() *Cell {
	if !c.isDelta() {
		return c
	}
	observed := c.observed()
	return newCollectionCell(slices.Clone(c.Versions), c.Contributions, mergeFields(c.Fields, nil, observed, nil, observed), c.Missing)
}
