package version

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Sibling is one value of a cell as a reader sees it. For a counter, Value is its number. A
// collection has none: see [Cell.View].
// Version is the version that the value belongs to: a dead one if only increments have survived
// a delete.
type Sibling struct {
	Version *Version
	Value   []byte
}

// Siblings returns what DGET answers at the Unix time now, in ms: every live version, sorted by
// dot; if none is live, the increments that have survived, if any. c may have any form: the values are the bytes that it holds.
func (c *Cell) Siblings(now int64) []Sibling {
	if c == nil {
		return nil
	}
	var out []Sibling
	for i := range c.Versions {
		if v := &c.Versions[i]; !v.Dead(now) {
			if s, ok := c.render(v, now); ok {
				out = append(out, s)
			}
		}
	}
	if len(out) == 0 {
		if s, ok := c.Winner(now); ok {
			out = append(out, s)
		}
	}
	return out
}

// hasSiblings reports whether [Cell.Siblings] returns any. It allocates nothing for a plain string.
func (c *Cell) hasSiblings(now int64) bool {
	if c != nil && c.Collection == nil && len(c.Contributions) == 0 && len(c.Versions) == 1 {
		return !c.Versions[0].Dead(now)
	}
	return len(c.Siblings(now)) > 0
}

// Winner resolves siblings by last writer wins. It returns what a plain GET answers at the Unix
// time now, in ms: the version with the highest timestamp or, if that is dead, the newest live one that is [Kept].
// If there is none, and no concurrent increment survives, it returns the zero Sibling and false.
func (c *Cell) Winner(now int64) (s Sibling, ok bool) {
	v := c.current(now)
	if v == nil {
		return Sibling{}, false
	}
	return c.render(v, now)
}

// current returns the version that plain reads use at the Unix time now, in ms, or nil for a nil cell. It may be dead.
func (c *Cell) current(now int64) *Version {
	v := c.newest()
	if v == nil || len(c.Versions) < 2 || now < c.endOf(v) {
		return v
	}
	var kept *Version
	for i := range c.Versions {
		if w := &c.Versions[i]; w.Rule == Kept && !w.Dead(now) && (kept == nil || w.newer(kept)) {
			kept = w
		}
	}
	return cmp.Or(kept, v)
}

// endOf returns the Unix ms from which a version has no value, if increments are ignored: Forever, or 0 for a tombstone.
func (c *Cell) endOf(v *Version) int64 {
	switch {
	case v.Kind() != String:
		return c.Collection.end(v.Kind())
	case v.Flags&Tombstone != 0:
		return 0
	}
	return max(cmp.Or(v.Expiry, Forever), LongAgo)
}

// render returns a version's value with the increments its writer had not
// seen; ok is false for a dead version that no increment survived.
func (c *Cell) render(v *Version, now int64) (Sibling, bool) {
	if v.Kind() != String {
		if now >= c.Collection.end(v.Kind()) {
			return Sibling{}, false
		}
		return Sibling{Version: v}, true
	}
	dead := v.Dead(now)
	sum, more := c.unseenIncrements(v, now)
	if !more {
		if dead {
			return Sibling{}, false
		}
		return Sibling{Version: v, Value: v.Value}, true
	}
	own, isNumber := int64(0), dead
	if !dead {
		own, isNumber = codec.ParseInteger(v.Value)
	}
	if !isNumber {
		return Sibling{Version: v, Value: v.Value}, true
	}
	return Sibling{Version: v, Value: codec.FormatInteger(own + sum)}, true
}

// newest returns the version that plain reads use while it lives, or nil for a nil cell.
func (c *Cell) newest() *Version {
	if c == nil {
		return nil
	}
	if len(c.Versions) == 0 {
		return &Version{Flags: Tombstone} // only contributions have arrived, and no version yet
	}
	best := &c.Versions[0]
	for i := 1; i < len(c.Versions); i++ {
		if c.Versions[i].newer(best) {
			best = &c.Versions[i]
		}
	}
	if best.Rule != LastWriter && len(c.Versions) > 1 {
		return c.applyRule(best)
	}
	if best.Flags&(Tombstone|freed) == Tombstone && c.Collection != nil {
		best = c.survivor(best)
	}
	return best
}

// applyRule returns the sibling that plain reads use, given the newest one.
func (c *Cell) applyRule(best *Version) *Version {
	switch best.Rule {
	case Initial:
		return c.setValue(best)
	case BitUnion, SketchUnion:
		if pages := c.pagesBeside(best); pages != nil && best.Rule == BitUnion {
			return pages
		}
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
	if set == nil || set.Kind().Type() != String || c.endOf(set) <= initial.Time.Millis() || set.Time < initial.Past.Latest() {
		return initial
	}
	return set
}

// survivor applies add-wins to the whole key. best is the newest version, a tombstone; survivor
// returns the version that plain reads use if the delete had not seen some additions to the
// collection. If its writer missed one addition and saw a later one, a field survives without
// any version of the collection, and survivor makes one up.
func (c *Cell) survivor(best *Version) *Version {
	for i := range c.Versions {
		v := &c.Versions[i]
		if k := v.Kind(); k != String && c.of(k).fields > 0 && (best.Kind() == String || v.newer(best)) {
			best = v
		}
	}
	for i := 0; i < len(c.kinds) && best.Flags == Tombstone; i++ {
		if k := &c.kinds[i]; k.fields > 0 {
			best = &Version{Flags: k.kind.flags(), Time: k.latest}
		}
	}
	return best
}

// Kind returns the kind of the key's newest version, even if that is a collection without fields. It is
// String if the kind is unknown.
func (c *Cell) Kind() Kind {
	if c == nil {
		return String
	}
	return c.newest().Kind()
}

// IsBlank reports whether the cell tells nothing of its key's value: it is nil, or has only renewals of
// versions that have not arrived.
func (c *Cell) IsBlank() bool {
	return c == nil || c.Collection == nil && len(c.Contributions) == 0 &&
		!slices.ContainsFunc(c.Versions, func(v Version) bool { return !v.isBareRenewal() })
}

// End returns the Unix ms from which Winner finds nothing, if nobody writes to
// the cell: Forever, or 0 where it finds nothing at any time.
func (c *Cell) End() int64 {
	if c == nil {
		return 0
	}
	return max(c.endOfNewest(), c.endOfKept())
}

// endOfKept returns when the last [Kept] version expires: Forever, or 0 if there is none.
func (c *Cell) endOfKept() (end int64) {
	for i := range c.Versions {
		if v := &c.Versions[i]; v.Rule == Kept {
			end = max(end, c.endOf(v))
		}
	}
	return end
}

// endOfNewest is End for the newest version and the increments.
func (c *Cell) endOfNewest() int64 {
	v := c.newest()
	end := c.endOf(v)
	for v.Kind() == String && end != Forever && len(c.Contributions) > 0 {
		if _, more := c.unseenIncrements(v, max(end, LongAgo)); !more {
			break
		}
		end = c.nextEnd(end)
	}
	return end
}

// Succession returns the Unix ms after now at which the sibling that plain reads see expires, and a [Kept] one takes
// its place; 0: that does not happen.
func (c *Cell) Succession(now int64) int64 {
	if c != nil && len(c.Versions) > 1 {
		if end := c.endOf(c.current(now)); now < end && end < c.endOfKept() {
			return end
		}
	}
	return 0
}

// ExpiryOf returns the expiry of one of a string's siblings at the Unix time now, in ms; 0: never.
func (c *Cell) ExpiryOf(s Sibling, now int64) int64 {
	if s.Version.Dead(now) || c.hasContributions() && len(c.Versions) > 1 && s.Version == c.newest() {
		return c.endOfNewest() % Forever // increments may outlive the version
	}
	return s.Version.Expiry
}

// KeyEnd is End if the expiries of a hash's fields are ignored: when the key itself expires.
func (c *Cell) KeyEnd() int64 {
	if c.Kind() == Hash {
		return max(c.keyEnd(Hash), c.endOfKept())
	}
	return c.End()
}

// nextEnd returns when the next version or contribution expires after a time: Forever if none does.
func (c *Cell) nextEnd(after int64) int64 {
	next := int64(Forever)
	for i := range c.Versions {
		if e := c.Versions[i].Expiry; e > after {
			next = min(next, e)
		}
	}
	for i := range c.Contributions {
		if e := c.Contributions[i].Expiry; e > after {
			next = min(next, e)
		}
	}
	return next
}

// Shadows returns the timestamp of a concurrent version in c that wins against the version in
// write, or 0 if there is none.
func (c *Cell) Shadows(write *Cell) hlc.Timestamp {
	if write.IsBlank() || len(write.Versions) == 0 {
		return 0
	}
	v, w := c.newest(), write.newest()
	if v == nil || v.Dot == w.Dot || v.Past.Contains(w.Dot) {
		return 0
	}
	return v.Time
}

// IsWrittenAtOnce reports whether all fields of a collection's kind have the same timestamp, and
// its expiry has not changed since.
func (c *Cell) IsWrittenAtOnce() bool {
	k := c.of(c.Kind())
	return k.oldest == k.latest && c.newest().Renewed <= k.latest
}
