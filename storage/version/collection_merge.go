package version

import "slices"

// mergeCollections is merge where one of the cells is a collection, or was one.
func mergeCollections(a, b *Cell) *Cell {
	if b.NumFields() >= manyFields && b.Supersedes(a) || a.isReplacedBy(b) {
		return b
	}
	if next, ok := a.applyNextEdit(b); ok {
		return next
	}
	return mergeFully(a, b)
}

// mergeFully is the general merge of two collections, each of which is whole or a delta.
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

// State converts a delta to the state of a replica that has received nothing else. It returns a cell
// of another form as it is.
func (c *Cell) State() *Cell {
	if !c.isDelta() {
		return c
	}
	observed := c.observed()
	return newCollectionCell(slices.Clone(c.Versions), c.Contributions, mergeFields(c.Fields, nil, observed, nil, observed), c.Missing)
}
