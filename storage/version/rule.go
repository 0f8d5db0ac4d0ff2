package version

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/version/zset"
)

// Rule says how plain reads resolve a version with its siblings. It records what the write meant, so that the
// result is that of some order of the concurrent commands. [Merge] ignores it, and keeps all siblings.
type Rule uint8

// Nodes of older releases can store only the first rule.
const (
	// LastWriter wins against older siblings. Its value may include the increments that its writer had seen.
	LastWriter Rule = iota
	// Reset is LastWriter, but the increments that its writer had seen count for no sibling either. In a
	// string, that holds for the rules below too. A field has tombstones for that (field_run.go).
	Reset
	// Initial is the 0 at which an increment starts a counter. It loses against a value that a client has set.
	Initial
	// Greater and Less win against older siblings only with a higher or lower score, as ZADD GT and LT do.
	Greater
	Less
	// BitUnion and SketchUnion are read as the union of all such siblings that are live, so the one that
	// expires last stands for them.
	BitUnion
	SketchUnion
	knownRules
)

// applyRule returns the sibling that plain reads use, given the newest one.
func (c *Cell) applyRule(best *Version) *Version {
	switch best.Rule {
	case Initial:
		return c.setValue(best)
	case BitUnion, SketchUnion:
		for i := range c.Versions {
			if v := &c.Versions[i]; v.Rule == best.Rule && cmp.Or(v.Expiry, Forever) > cmp.Or(best.Expiry, Forever) {
				best = v
			}
		}
	}
	return best
}

// setValue returns the sibling against which the newest version of a string, an [Initial] one, loses; or else that
// version. The sibling must not have expired, or have been overwritten, before the counter began.
func (c *Cell) setValue(initial *Version) *Version {
	var set *Version
	for i := range c.Versions {
		if v := &c.Versions[i]; v.Rule != Initial && (set == nil || v.newer(set)) {
			set = v
		}
	}
	if set == nil || set.Flags != 0 || set.expired(initial.Time.Millis()) || set.Time < initial.Past.Latest() {
		return initial
	}
	return set
}

// resolve applies a field's visible versions in the order of their timestamps, and returns the one that
// is left, or nil.
func (f *Field) resolve(s visibility) (best *FieldVersion) {
	siblings := make([]*FieldVersion, 0, 4)
	for i := range f.Live {
		if v := &f.Live[i]; s.shows(v) {
			siblings = append(siblings, v)
		}
	}
	slices.SortFunc(siblings, func(v, w *FieldVersion) int {
		return cmp.Or(cmp.Compare(v.Time, w.Time), v.origin().Compare(w.origin()), v.Dot.Compare(w.Dot))
	})
	for _, v := range siblings {
		if best == nil || best.rule() == Initial || v.winsAgainst(best) {
			best = v
		}
	}
	return best
}

func (v *FieldVersion) winsAgainst(older *FieldVersion) bool {
	switch v.rule() {
	case Initial:
		return false
	case Greater:
		return zset.ScoreIn(v.Value) > zset.ScoreIn(older.Value)
	case Less:
		return zset.ScoreIn(v.Value) < zset.ScoreIn(older.Value)
	}
	return true
}
