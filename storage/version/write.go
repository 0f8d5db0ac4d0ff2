package version

import (
	"fmt"
	"math"
	"slices"
)

// Mint is what a coordinator's replica brings to a write.
type Mint struct {
	Actor Actor
	// HighWater is the highest dot that this replica has minted for the cell, as its row records
	// it. Actor's counters go on from there. If there is no record (the zero Dot), they begin
	// above Floor. So do counts of increments if the cell has none of Actor's (invariant: unique dots).
	// If the record is of another actor, they begin at 1: the row has been here since then, so
	// Actor would have left a record if it had ever minted for the cell. A pair that begins at 1
	// takes fewest bytes, and a collection keeps one for each incarnation.
	HighWater Dot
	Floor     uint64
	// Whole: a reader of the whole cell has seen each write that Minted's actor ever made to
	// it, up to Minted. See [Context.Whole].
	Whole       bool
	Time        Timestamp // of the write
	Now         int64     // Unix ms: decides what has expired
	ClockMax    int       // pairs kept in a clock; 0: all
	MaxSiblings int       // versions kept in a cell; 0: all
}

// Write is a value or a tombstone to be put into a cell.
type Write struct {
	Tombstone bool
	Value     []byte   // copied
	Expiry    int64    // Unix ms; 0: never
	Context   *Context // what the writer had seen; nil: everything in the cell
	Numbers   *Cell    // with a context of a collection: its [Cell.Numbers] as the writer had seen them, if known
}

// Put writes to the cell: it returns the cell afterwards, the smallest cell
// that carries the write to another replica, and the write's dot. It fails
// with [ErrTooManySiblings] and changes nothing.
func (c *Cell) Put(m Mint, w Write) (next, delta *Cell, dot Dot, err error) {
	var seen Context
	if w.Context != nil {
		seen = *w.Context
	} else if seen = c.Context(); m.Whole {
		seen = seen.Whole(m.HighWater)
	}
	if dot, err = m.next(max(c.Highest(m.Actor), seen.Past.Highest(m.Actor))); err != nil {
		return nil, nil, Dot{}, err
	}
	v := Version{Dot: dot, Past: seen.Past, Time: m.Time, Expiry: w.Expiry, Seen: seen.Totals}
	if w.Tombstone {
		v.Flags, v.Expiry = Tombstone, 0
	} else if v.Value = w.Value; v.Value == nil {
		v.Value = []byte{}
	}
	if (c == nil || c.Collection == nil) && len(seen.Missing) == 0 && w.Numbers == nil {
		v.Past = c.cutPast(seen.Past, m)
		delta = newSingle(v)
	} else {
		v.Past = seen.Past.aged()
		delta = c.put(m, v, seen.Missing, w)
	}
	next = Merge(c, delta)
	if c != nil && m.MaxSiblings > 0 && len(next.Versions) > max(m.MaxSiblings, len(c.Versions)) {
		return nil, nil, Dot{}, fmt.Errorf("%w (the limit is %d)", ErrTooManySiblings, m.MaxSiblings)
	}
	return next, delta, dot, nil
}

// next returns the dot of a new write; highest is m.Actor's highest counter in what is written to.
func (m Mint) next(highest uint64) (Dot, error) {
	switch {
	case m.HighWater.IsZero():
		highest = max(highest, m.Floor)
	case m.HighWater.Actor == m.Actor:
		highest = max(highest, m.HighWater.Counter)
	}
	if highest >= math.MaxInt64 {
		return Dot{}, fmt.Errorf("%w: counter %d of actor %v", ErrOverflow, highest, m.Actor)
	}
	return Dot{Actor: m.Actor, Counter: highest + 1}, nil
}

// cutPast bounds the clock of a new version to m.ClockMax pairs, the new dot's
// among them. A pair that holds the dot of a version now in the cell stays:
// without it the write would not replace what its writer has seen.
func (c *Cell) cutPast(p DotSet, m Mint) DotSet {
	limit := m.ClockMax
	if limit <= 0 || len(p) < limit {
		return p
	}
	if _, ok := p.find(m.Actor); !ok {
		limit--
	}
	return p.cut(limit, func(pair Pair) bool {
		return pair.Actor == m.Actor || c != nil && slices.ContainsFunc(c.Versions, func(v Version) bool {
			return v.Dot.Actor == pair.Actor && pair.contains(v.Dot.Counter)
		})
	})
}

// Increment adds by to the cell's number for m.Actor. On an absent or expired cell it first
// writes a version that holds 0. If the cell has several versions and some are dead, it first
// writes one that holds the present number: other increments have been deleted with the dead
// ones. It returns the cell afterwards, the smallest cell that carries the increment, and the
// number that a plain read now answers. It fails with [ErrNotInteger] or [ErrOverflow] and
// changes nothing.
func (c *Cell) Increment(m Mint, by int64) (next, delta *Cell, number int64, err error) {
	s, ok := c.Winner(m.Now)
	if !ok {
		s = Sibling{Version: &Version{}, Value: []byte("0")}
	}
	var isNumber bool
	if number, isNumber = ParseInteger(s.Value); !isNumber {
		return nil, nil, 0, ErrNotInteger
	}
	var made *Cell
	was := c
	if !ok || c.mixed(m.Now) {
		w := Write{Value: s.Value}
		if !s.Version.Dead(m.Now) {
			w.Expiry = s.Version.Expiry
		}
		next, d, _, err := c.Put(m, w)
		if err != nil {
			return nil, nil, 0, err
		}
		c, made, s.Version = next, d, &d.Versions[0]
	}
	if by > 0 && number > math.MaxInt64-by || by < 0 && number < math.MinInt64-by {
		return nil, nil, 0, ErrOverflow
	}
	own := c.grow(m, by, s.Version.Dot, was)
	if delta = NewCell(nil, []Contribution{own}); made != nil {
		delta = made.withTotals(delta.Totals)
	}
	return c.withTotals(mergeTotals(c.Totals, delta.Totals)), delta, number + by, nil
}

func (c *Cell) withTotals(totals []Contribution) *Cell {
	if c.Collection == nil {
		return NewCell(slices.Clone(c.Versions), totals)
	}
	return newCollected(slices.Clone(c.Versions), totals, c.Fields, c.Missing)
}

// mixed reports whether a dead version is among several, and there are increments.
func (c *Cell) mixed(now int64) bool {
	return len(c.Totals) > 0 && len(c.Versions) > 1 && slices.ContainsFunc(c.Versions, func(v Version) bool { return v.Dead(now) })
}

// buried reports whether the writer of a version that is dead now had seen all of a total. This
// leaves out increments that were applied on a version that has expired since: another node may
// have prolonged that version.
func (c *Cell) buried(t *Contribution, now int64) bool {
	return c != nil && slices.ContainsFunc(c.Versions, func(v Version) bool {
		return v.Dead(now) && findSeen(v.Seen, t.Actor).Count >= t.Count
	})
}

// grow returns m.Actor's total after one more increment, applied on base; was is the cell
// before base was written. If the cell holds a total, that goes on. If it holds none, its count
// begins above the floor: increments counted up to the floor were collected with their cell. If
// all of the total was buried, its sum begins anew: the dead version that shows this may be
// replaced now, and a node that never knew it must not add the old sum again.
func (c *Cell) grow(m Mint, by int64, base Dot, was *Cell) Contribution {
	own := Contribution{Actor: m.Actor}
	if held := c.total(m.Actor); held != nil {
		own = *held
	}
	for i := range c.Versions {
		if s := findSeen(c.Versions[i].Seen, m.Actor); s.Count > own.Count {
			own.Count, own.Sum, own.From = s.Count, s.Sum, 0
		}
	}
	if was.buried(&own, m.Now) {
		own.Sum, own.From = 0, own.Count
	}
	if own.Count <= m.Floor && c.total(m.Actor) == nil {
		own.Count, own.Sum, own.From = m.Floor, 0, m.Floor
	}
	own.Count++
	own.Sum += by
	own.Base = base
	return own
}

func (c *Cell) total(a Actor) *Contribution {
	for i := range c.Totals {
		if c.Totals[i].Actor == a {
			return &c.Totals[i]
		}
	}
	return nil
}
