package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A client that goes on with the context of its own write, and never reads, sees nobody else's dots. Its context
// would gain a gap with each write, and the dead siblings that it has not seen would pile up. Compaction adds to such a
// context what no reader can get any more (invariant: compaction erases nothing).
//
// A write must not remove a replaced version from a replica that lacks the replacement. So a write whose context has had
// gaps closed is replicated together with the siblings that survive it.

const (
	// DefaultSlack is how many needless gaps a context may have, and how many tombstones a cell.
	DefaultSlack = 32
	// resentBytesPerGap is how many bytes of siblings may be sent again for each gap that is closed, at least.
	resentBytesPerGap = 4 << 10
)

// CoverDead returns x with the tombstones of a string, if it has slack of them. If the write of m would exceed the
// limit of siblings, x gets the expired versions too, although another replica may have renewed them.
func (c *Cell) CoverDead(m Mint, x Context, slack int) Context {
	var dead []Version
	isFull := m.MaxSiblings > 0 && len(c.Versions) >= m.MaxSiblings &&
		!slices.ContainsFunc(c.Versions, func(v Version) bool { return x.Past.Contains(v.Dot) })
	for _, v := range c.Versions {
		// A later version would win against the write, and one that has seen increments resets them.
		if (v.Flags == Tombstone || isFull && v.Dead(m.Now)) && v.Time <= m.Time && len(v.Seen) == 0 {
			dead = append(dead, v)
		}
	}
	if isFull || len(dead) >= slack {
		x.Past = x.Past.Union(clockOf(dead))
	}
	return x
}

// CloseGaps returns x with the dots that a string has seen replaced, and with the counters that m's actor has skipped, if
// that pays for a write of size bytes. With ok, that write must be replicated as the whole cell.
func (c *Cell) CloseGaps(m Mint, x Context, size, slack int) (_ Context, ok bool) {
	resent, ownGaps := 0, 0
	for i := range c.Versions {
		v := &c.Versions[i]
		if ownGaps = max(ownGaps, gapsOf(v.Past, m.Actor)); !x.Past.Contains(v.Dot) {
			resent += v.valueLen()
		}
	}
	least := gapsWorthClosing(resent, size, slack)
	if max(countGaps(x.Past), ownGaps) < least {
		return x, false
	}
	known := c.clock()
	ownGaps = gapsOf(known, m.Actor)
	if m.FillGaps {
		known = known.FillGaps(m.HighWater)
	}
	var siblings vclock.DotSet
	for i := range c.Versions {
		siblings = siblings.With(c.Versions[i].Dot, 0)
	}
	closed := x.Past.Union(slices.DeleteFunc(slices.Clone(known.Without(siblings)), func(p vclock.Pair) bool {
		return p.Actor != m.Actor && x.Past.Highest(p.Actor) == 0 // it would only lengthen the clock
	}))
	if ok = max(countGaps(x.Past)-countGaps(closed), ownGaps-gapsOf(known, m.Actor)) >= least; ok {
		x.Past = closed
	}
	return x, ok
}

// CloseFieldGaps is [Cell.CloseGaps] for the change of a field, where the writes to all other fields leave gaps too. It
// returns the change with its new context.
func (c *Cell) CloseFieldGaps(k Kind, change FieldChange) FieldChange {
	x := *change.Context
	if countGaps(x.Past) < DefaultSlack {
		return change
	}
	var siblings vclock.DotSet
	resent := 0
	if f := c.LookupField(new(newField(k, change.Name))); f != nil {
		for _, v := range f.Live {
			if siblings = siblings.With(v.Dot, 0).With(v.origin(), 0); !x.Past.Contains(v.Dot) {
				resent += len(v.Value)
			}
		}
		if len(f.Contributions) > 0 { // a run has more dots than it shows
			return change
		}
	}
	closed := x.Past.Union(c.FieldContext(k, change.Name).Past.Without(siblings))
	if countGaps(x.Past)-countGaps(closed) >= gapsWorthClosing(resent, len(change.Value), DefaultSlack) {
		x.Past = closed
		change.Context, change.withSiblings = &x, true
	}
	return change
}

// withSiblingsOf returns the delta f with the versions of had that survive it. observed is what all fields have observed.
func (f Field) withSiblingsOf(had *Field, observed vclock.DotSet) Field {
	f.addVersions(had.survivors(nil, f.Past, &f))
	f.Past = f.Past.Union(had.observed(observed))
	return f
}

// gapsWorthClosing amortizes the siblings that are sent again over the writes that have left the gaps.
func gapsWorthClosing(resent, size, slack int) int {
	return max(slack, resent/max(size, resentBytesPerGap))
}

func countGaps(dots vclock.DotSet) (n int) {
	for i := range dots {
		n += len(dots[i].Extra)
	}
	return n
}

func gapsOf(dots vclock.DotSet, a vclock.Actor) int {
	if at := slices.IndexFunc(dots, func(p vclock.Pair) bool { return p.Actor == a }); at >= 0 {
		return len(dots[at].Extra)
	}
	return 0
}
