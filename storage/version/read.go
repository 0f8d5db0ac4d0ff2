package version

import (
	"math"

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

// Winner resolves siblings by last writer wins. It returns what a plain GET answers at the Unix
// time now, in ms: the version with the highest timestamp. ok is false if that version is dead,
// and no concurrent increment survives it.
func (c *Cell) Winner(now int64) (s Sibling, ok bool) {
	v := c.newest()
	if v == nil {
		return Sibling{}, false
	}
	return c.render(v, now)
}

// Forever is the end of a key that does not expire.
const Forever = math.MaxInt64

// End returns the Unix ms from which Winner finds nothing, if nobody writes to
// the cell: Forever, or 0 where it finds nothing at any time.
func (c *Cell) End() int64 {
	v := c.newest()
	switch {
	case v == nil:
		return 0
	case v.Kind() != String:
		return c.Collection.end(v.Kind())
	case v.Flags&Tombstone == 0 && v.Expiry == 0:
		return Forever
	}
	end := int64(0)
	if v.Flags&Tombstone == 0 {
		end = max(v.Expiry, 1)
	}
	for len(c.Contributions) > 0 {
		if _, more := c.unseenIncrements(v, max(end, LongAgo)); !more {
			break
		}
		if end = c.nextEnd(end); end == Forever {
			break // increments outlive all versions
		}
	}
	return end
}

// ExpiryOf returns the expiry of one of a string's siblings at the Unix time now, in ms; 0: never.
func (c *Cell) ExpiryOf(s Sibling, now int64) int64 {
	if s.Version.Dead(now) || c.hasContributions() && len(c.Versions) > 1 && s.Version == c.newest() {
		return c.End() % Forever // increments may outlive the version
	}
	return s.Version.Expiry
}

// KeyEnd is End if the expiries of a hash's fields are ignored: when the key itself expires.
func (c *Cell) KeyEnd() int64 {
	if c.Kind() == Hash {
		return c.keyEnd(Hash)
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

// newest returns the version that plain reads use, or nil for a nil cell.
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

// Shadows returns the timestamp of a concurrent version in c that wins against the version in
// write, or 0 if there is none.
func (c *Cell) Shadows(write *Cell) hlc.Timestamp {
	if write.IsBlank() || len(write.Versions) == 0 {
		return 0
	}
	v, w := c.newest(), write.newest()
	if v == nil || w == nil || v.Dot == w.Dot || v.Past.Contains(w.Dot) {
		return 0
	}
	return v.Time
}

// Siblings returns what DGET answers at the Unix time now, in ms: every live version, sorted by
// dot; if none is live, the increments that have survived, if any.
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

// render returns a version's value with the increments its writer had not
// seen; ok is false for a dead version that no increment survived.
func (c *Cell) render(v *Version, now int64) (Sibling, bool) {
	if v.Kind() != String {
		return Sibling{Version: v}, now < c.Collection.end(v.Kind())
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
