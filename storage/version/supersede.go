package version

import "slices"

// manyFields is from how many fields on a merge asks whether it can take a cell as it is, and need not copy them.
const manyFields = 1024

// Supersedes reports whether the whole collection c was written by somebody who had seen all of the older cell old,
// which may be a head. Then the merge of both is c. It may be false although that is so.
func (c *Cell) Supersedes(old *Cell) bool {
	if !c.IsCollection() || c.Rows > 0 || c.Writes || len(old.Totals) > 0 {
		return false
	}
	isUnseen := func(v Version) bool {
		return !covered(v.Dot, c.Versions) && !slices.ContainsFunc(c.Versions, func(w Version) bool { return sameCopy(v, w) })
	}
	if old.digest == c.digest || slices.ContainsFunc(old.Versions, isUnseen) {
		return false
	}
	settled := c.settled()
	if old.Collection == nil {
		return len(old.clock().Without(settled)) == 0
	}
	hasUnsettled := func(f Field) bool {
		return slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return !settled.Contains(v.Dot) })
	}
	return old.Rows != summary && old.numbers == 0 && old.within(settled) && !slices.ContainsFunc(old.Fields, hasUnsettled)
}
