package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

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
	var c *Cell
	if a.isDelta() && b.isDelta() {
		c = partsOf(a).join(partsOf(b)).encode()
	} else {
		mine, theirs := a.observed(), b.observed()
		all, versions := mine.Union(theirs), mergeVersions(a.Versions, b.Versions)
		fields := mergeFields(a.fields(), b.fields(), mine, theirs, all)
		c = newCollectionCellOwning(versions, mergeContributions(a.Contributions, b.Contributions), trimmed(fields), clockOf(versions).Without(all))
	}
	for _, same := range [...]*Cell{a, b} {
		if c.digest == same.digest && len(c.enc) == len(same.enc) && c.enc[0] == same.enc[0] {
			return same
		}
	}
	return c
}

// trimmed returns fields, or a copy if that frees much spare capacity.
func trimmed(fields []Field) []Field {
	if cap(fields)-len(fields) > len(fields)/8 {
		return slices.Clone(fields)
	}
	return fields
}

// deltaParts is a delta that is not encoded. A pipeline's writes to one collection are merged as such, and only
// their result becomes a cell.
type deltaParts struct {
	versions      []Version
	contributions []Contribution
	fields        []Field
	observed      vclock.DotSet
}

// partsOf takes the delta of a collection apart.
func partsOf(d *Cell) deltaParts {
	return deltaParts{d.Versions, d.Contributions, d.Fields, d.observed()}
}

func (a deltaParts) join(b deltaParts) deltaParts {
	return deltaParts{
		mergeVersions(a.versions, b.versions), mergeContributions(a.contributions, b.contributions),
		mergeFields(a.fields, b.fields, a.observed, b.observed, nil), a.observed.Union(b.observed),
	}
}

// encode takes ownership of the versions, so a must come from several deltas.
func (a deltaParts) encode() *Cell {
	return newDelta(a.versions, a.contributions, a.fields, clockOf(a.versions).Without(a.observed))
}

// joinDeltas merges one or more deltas of collections, as a tree.
func joinDeltas(deltas []Mergeable) deltaParts {
	if len(deltas) == 1 {
		return partsOf(deltas[0].cell)
	}
	if joined, ok := joinConsecutiveEdits(deltas); ok {
		return joined
	}
	half := len(deltas) / 2
	return joinDeltas(deltas[:half]).join(joinDeltas(deltas[half:]))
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
