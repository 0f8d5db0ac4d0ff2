package version

import (
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Write is a value or a tombstone to be put into a cell.
type Write struct {
	Tombstone     bool
	Value         []byte   // copied
	Expiry        int64    // Unix ms; 0: never
	Context       *Context // the writer's causal context; nil: everything in the cell
	CounterFields *Cell    // with a collection's context: its counter fields as the writer had seen them, if known
	// Siblings are written as concurrent versions, in place of Value and Expiry; nil: there is only Value.
	Siblings Carried
	// Intent replaces the key's intent; nil: that stays.
	Intent *Intent
}

// Put writes a value or a tombstone under a new dot. It returns the new cell, the delta that
// carries the write to other replicas, and the dot. It fails with [ErrTooManySiblings].
//
// c is whole, or a head unless [Head.NeedsAll], or an outline unless [Excerpt.PutNeedsValue].
func (c *Cell) Put(m Mint, w Write) (next *Cell, delta Mergeable, dot vclock.Dot, err error) {
	var seen Context
	if w.Context != nil {
		seen = *w.Context
	} else if seen = c.Context(); m.FillGaps {
		seen = seen.FillGaps(m.HighWater)
	}
	if w.Siblings != nil {
		newest := w.Siblings.Newest()
		w.Value, w.Expiry, m.Rule = newest.Value, newest.Expiry, newest.rule(m.Rule)
	}
	if dot, err = m.next(max(c.Highest(m.Actor), seen.Past.Highest(m.Actor))); err != nil {
		return nil, Mergeable{}, vclock.Dot{}, err
	}
	v := Version{Dot: dot, Past: seen.Past, Time: m.Time, Expiry: w.Expiry, Seen: seen.Seen}
	if w.Tombstone {
		v.Flags, v.Expiry = Tombstone, 0
	} else if v.Value, v.Rule = w.Value, m.Rule; v.Value == nil {
		v.Value = []byte{}
	}
	if (c == nil || c.Collection == nil) && len(seen.Missing) == 0 && w.CounterFields == nil && w.Intent == nil {
		v.Past = c.truncatePast(seen.Past, m)
		delta = Mergeable{newSingle(v)}
	} else {
		if v.Past = seen.Past.DropOldTimes(); w.Context != nil && c.hasPagesBeyond(&seen) {
			seen.Missing = v.Past // the bitmap stays as a sibling, and so must all its pages
		}
		delta = Mergeable{c.replaceCollection(m, v, seen.Missing, w)}
	}
	if len(w.Siblings) > 1 {
		if delta, err = delta.withOlder(m, &v, w.Siblings.Older()); err != nil {
			return nil, Mergeable{}, vclock.Dot{}, err
		}
		return c.Apply(delta), delta, dot, nil
	}
	next = c.Apply(delta)
	if c != nil && m.MaxSiblings > 0 && len(next.Versions) > max(m.MaxSiblings, len(c.Versions)) {
		return nil, Mergeable{}, vclock.Dot{}, fmt.Errorf("%w (the limit is %d)", ErrTooManySiblings, m.MaxSiblings)
	}
	return next, delta, dot, nil
}

// truncatePast bounds the clock of a new version to m.ClockMax pairs, the new dot's
// among them. A pair that holds the dot of a version now in the cell stays:
// without it the write would not replace what its writer has seen.
func (c *Cell) truncatePast(p vclock.DotSet, m Mint) vclock.DotSet {
	limit := m.ClockMax
	if limit <= 0 || len(p) < limit {
		return p
	}
	if p.Highest(m.Actor) == 0 {
		limit--
	}
	return p.Truncate(limit, func(pair vclock.Pair) bool {
		return pair.Actor == m.Actor || c != nil && slices.ContainsFunc(c.Versions, func(v Version) bool {
			return v.Dot.Actor == pair.Actor && pair.Contains(v.Dot.Counter)
		})
	})
}
