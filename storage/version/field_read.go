package version

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// The fields of a hash may expire one by one (invariant: deterministic field expiry).
//
// An expiry belongs to a field's version, and never changes. HEXPIRE and HPERSIST replace each version
// that they have seen by a renewal, which names the write of its value as its origin. A write or removal
// that replaces the origin replaces all its renewals too (invariant: expiry is no write). A field
// shows the newest of its versions that have not expired, and lasts as long as any of them. Last
// writer wins, as among a string's siblings, was rejected: an expired version would then hide its
// siblings, and removing it would change what is visible.
//
// In a counter, an expired version acts as a delete of the increments that its writer had seen.
// Any other increment expires when its writer expected the field to expire, unless the field was
// renewed meanwhile. So an increment that knew of no expiry survives it.
//
// An expired field stays stored, and counted, until a write removes it ([Edit.OnlyExpired]). That
// write must not end a renewal that it has not seen. If there may be one, it leaves a tombstone that keeps
// the origin, until the sweep.

// visibility decides which versions and increments of a field count. The zero value hides none.
type visibility struct {
	begin hlc.Timestamp // of the generation
	now   int64         // Unix ms
}

// shows reports whether a version has a value, is of the generation, and has not expired.
func (s visibility) shows(v *FieldVersion) bool {
	return v.Time >= s.begin && !s.hasReached(v.Expiry)
}

// counts reports whether a contribution to the field f is added to its version v, which is nil if
// the field shows none.
func (s visibility) counts(t *FieldContribution, f *Field, v *FieldVersion) bool {
	return t.Time >= s.begin && (!s.hasReached(t.Expiry) || v != nil && s.wasRenewed(f, v, t))
}

// wasRenewed reports whether the field has outlived t's expiry: the value of its version v is from
// before that time, and no version has expired. Before there were runs, a renewal looked like any value.
func (s visibility) wasRenewed(f *Field, v *FieldVersion, t *FieldContribution) bool {
	isExpired := func(w FieldVersion) bool { return !w.isTombstone() && s.hasReached(w.Expiry) }
	return (v.isRenewal() || !t.Run) && v.Time.Millis() < t.Expiry && !slices.ContainsFunc(f.Live, isExpired)
}

func (s visibility) hasReached(expiry int64) bool { return expiry != 0 && s.now >= expiry }

// value returns what plain commands see of the field.
func (f *Field) value(s visibility) (value []byte, ok bool) {
	v := f.newest(s)
	if len(f.Contributions) == 0 {
		if v == nil {
			return nil, false
		}
		return v.Value, true
	}
	if v != nil {
		return f.valueWithIncrements(v, s), true
	}
	sum, more := f.unseenIncrements(nil, s)
	if !more {
		return nil, false
	}
	return codec.FormatInteger(sum), true
}

// newest returns the version that plain reads use, or nil.
func (f *Field) newest(s visibility) *FieldVersion {
	if len(f.Live) == 1 && s.shows(&f.Live[0]) {
		return &f.Live[0]
	}
	return f.resolve(s)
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

// unseenIncrements returns the sum of the visible increments that v's writer had not seen, and
// whether there are any. Those that a tombstone or an expired version had seen do not count. A nil
// v stands for all versions: if these are hidden, so are the increments that they had seen.
func (f *Field) unseenIncrements(v *FieldVersion, s visibility) (sum int64, any bool) {
	for _, t := range f.Contributions {
		var seen SeenContribution
		for i := range f.Live {
			w := &f.Live[i]
			if its := findSeen(w.Seen, t.Actor); (v == nil || w.Dot == v.Dot || s.hasReached(w.Expiry)) && its.Count > seen.Count {
				seen = its
			}
		}
		if t.Last <= seen.Count || !s.counts(&t, f, v) {
			continue
		}
		if seen.Count <= t.From {
			seen.Sum = 0
		}
		sum, any = sum+t.Sum-seen.Sum, true
	}
	return sum, any
}

// valueWithIncrements returns a version's value plus the increments that its writer had not
// seen.
func (f *Field) valueWithIncrements(v *FieldVersion, s visibility) []byte {
	if sum, more := f.unseenIncrements(v, s); more {
		if own, isNumber := codec.ParseInteger(v.Value); isNumber {
			return codec.FormatInteger(own + sum)
		}
		if Kind(f.Name[0]) == SortedSet {
			return zset.FormatScore(zset.ScoreIn(v.Value) + float64(sum))
		}
	}
	return v.Value
}

// visibleIn reports whether the field has a value in the generation that begins at begin, if its
// own expiry is ignored.
func (f *Field) visibleIn(begin hlc.Timestamp) bool { return f.isVisible(visibility{begin: begin}) }

// isVisible reports whether the field has a value.
func (f *Field) isVisible(s visibility) bool {
	if f.newest(s) != nil {
		return true
	}
	_, added := f.unseenIncrements(nil, s)
	return added
}

// Alive reports whether the field has a value if expiry is ignored.
func (f *Field) Alive() bool {
	if slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return !v.isTombstone() }) {
		return true
	}
	_, added := f.unseenIncrements(nil, visibility{})
	return added
}

// end returns the Unix ms from which the field has no value in the generation that begins at
// begin: Forever, or 0 if it has none at any time.
func (f *Field) end(begin hlc.Timestamp) (end int64) {
	s := visibility{begin: begin}
	for i := range f.Live {
		if v := &f.Live[i]; s.shows(v) {
			end = max(end, cmp.Or(v.Expiry, Forever))
		}
	}
	if end == Forever || len(f.Contributions) == 0 {
		return end
	}
	seen := f.lastSeen()
	for i := range f.Contributions {
		if t := &f.Contributions[i]; s.counts(t, f, nil) && t.Last > findSeen(seen, t.Actor).Count {
			end = max(end, cmp.Or(t.Expiry, Forever))
		}
	}
	return end
}

// expiry is end, but 0 for a field that does not expire.
func (f *Field) expiry(begin hlc.Timestamp) int64 {
	if !f.hasExpiries() {
		return 0
	}
	if end := f.end(begin); end != Forever {
		return end
	}
	return 0
}
