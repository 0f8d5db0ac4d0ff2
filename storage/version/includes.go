package version

import "slices"

// Includes reports whether the cell is known to have all writes, increments and renewals of another
// one, or writes that have replaced them. Either may be a head, an excerpt, or stripped.
func (c *Cell) Includes(other *Cell) bool {
	switch {
	case other == nil || c.Digest() == other.Digest():
		return true
	case c == nil || !c.HasRenewalsOf(other) || !slices.Equal(mergeContributions(c.Contributions, other.Contributions), c.Contributions):
		return false
	case other.IsCollection():
		return c.HasDotsOf(other)
	}
	observed := c.observed() // only the versions' own dots are compared, because a later clock may be truncated
	return !slices.ContainsFunc(other.Versions, func(v Version) bool { return !v.isBareRenewal() && !observed.Contains(v.Dot) })
}
