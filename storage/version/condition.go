package version

import "slices"

// This file has the condition of a conditional write: its client has seen every write that the key or field holds. The
// context of a reader of the same cell always meets it. A change of an expiry is no conflict (invariant: expiry is no write).

// IsSeenBy reports whether a context has seen all versions of the key, dead ones too, and all increments. c may have any form,
// but only the pages of a bitmap tell that its version has merely changed the expiry.
func (c *Cell) IsSeenBy(x *Context) bool {
	isUnseen := func(v Version) bool {
		if v.isBareRenewal() || x.Past.Contains(v.Dot) {
			return false
		}
		return v.Kind() != Bitmap || c.rowSet > 0 || c.hasPagesBeyond(x)
	}
	if slices.ContainsFunc(c.Versions, isUnseen) || !x.hasIncrements(c.Context().Seen) {
		return false
	}
	stillMissing := x.Missing.Without(c.observed())
	return len(x.Missing.Without(stillMissing)) == 0
}

// IsSeenBy reports whether a context has seen all values and increments that a field shows. Most removals leave no trace
// in a field, and a sweep drops the others, so the removal of only some siblings is no conflict.
func (v View) IsSeenBy(name []byte, x *Context) bool {
	f, s := v.field(name), v.visibility()
	if f == nil {
		return true
	}
	isUnseenValue := func(w FieldVersion) bool {
		hasValue := x.Past.Contains(w.Dot) || x.Past.Contains(w.origin())
		return s.shows(&w) && !(hasValue && x.hasIncrements(w.Seen)) // a renewal takes increments into its value
	}
	isUnseenIncrement := func(t FieldContribution) bool {
		return s.counts(&t, f, f.newest(s)) && t.Last > findSeen(x.Seen, t.Actor).Count
	}
	return !slices.ContainsFunc(f.Live, isUnseenValue) && !slices.ContainsFunc(f.Contributions, isUnseenIncrement)
}

// hasIncrements reports whether the reader has seen at least these increments.
func (x *Context) hasIncrements(all []SeenContribution) bool {
	return !slices.ContainsFunc(all, func(s SeenContribution) bool { return s.Count > findSeen(x.Seen, s.Actor).Count })
}
