package version

import (
	"fmt"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Mint is what the coordinating replica supplies to a write: the actor, the bounds for the new
// dot, and the time.
type Mint struct {
	Actor vclock.Actor
	// HighWater is the row's high-water mark: the highest dot that this replica has minted for
	// the cell. Actor's counters continue from it (invariant: unique dots).
	//
	// Without a mark (the zero Dot) the counters begin above Floor, as does the count of a new
	// contribution. If the mark is another actor's, they begin at 1: the row has existed since
	// that mark, so Actor would have left its own mark had it ever minted for the cell. A pair
	// that begins at 1 has the shortest encoding, and a collection keeps one pair per
	// incarnation.
	HighWater vclock.Dot
	Floor     uint64
	// FillGaps says that the cell covers every write that HighWater's actor ever made to it, up
	// to HighWater. See [Context.FillGaps].
	FillGaps    bool
	Time        hlc.Timestamp // of the write
	Now         int64         // Unix ms: decides what has expired
	ClockMax    int           // pairs kept in a clock; 0: all
	MaxSiblings int           // versions kept in a cell; 0: all
	// Rule is that of the string which the write makes, if any. For an increment it is Initial, once all nodes can store that.
	Rule Rule
}

// Write is a value or a tombstone to be put into a cell.
type Write struct {
	Tombstone     bool
	Value         []byte   // copied
	Expiry        int64    // Unix ms; 0: never
	Context       *Context // the writer's causal context; nil: everything in the cell
	CounterFields *Cell    // with a collection's context: its counter fields as the writer had seen them, if known
}

// Put writes a value or a tombstone under a new dot. It returns the new cell, the delta that
// carries the write to other replicas, and the dot. It fails with [ErrTooManySiblings].
func (c *Cell) Put(m Mint, w Write) (next, delta *Cell, dot vclock.Dot, err error) {
	var seen Context
	if w.Context != nil {
		seen = *w.Context
	} else if seen = c.Context(); m.FillGaps {
		seen = seen.FillGaps(m.HighWater)
	}
	if dot, err = m.next(max(c.Highest(m.Actor), seen.Past.Highest(m.Actor))); err != nil {
		return nil, nil, vclock.Dot{}, err
	}
	v := Version{Dot: dot, Past: seen.Past, Time: m.Time, Expiry: w.Expiry, Seen: seen.Seen}
	if w.Tombstone {
		v.Flags, v.Expiry = Tombstone, 0
	} else if v.Value, v.Rule = w.Value, m.Rule; v.Value == nil {
		v.Value = []byte{}
	}
	if (c == nil || c.Collection == nil) && len(seen.Missing) == 0 && w.CounterFields == nil {
		v.Past = c.truncatePast(seen.Past, m)
		delta = newSingle(v)
	} else {
		v.Past = seen.Past.DropOldTimes()
		delta = c.replaceCollection(m, v, seen.Missing, w)
	}
	next = Merge(c, delta)
	if c != nil && m.MaxSiblings > 0 && len(next.Versions) > max(m.MaxSiblings, len(c.Versions)) {
		return nil, nil, vclock.Dot{}, fmt.Errorf("%w (the limit is %d)", ErrTooManySiblings, m.MaxSiblings)
	}
	return next, delta, dot, nil
}

// next returns the dot of a new write. highest is m.Actor's highest counter in the cell and the
// context.
func (m Mint) next(highest uint64) (vclock.Dot, error) {
	switch {
	case m.HighWater.IsZero():
		highest = max(highest, m.Floor)
	case m.HighWater.Actor == m.Actor:
		highest = max(highest, m.HighWater.Counter)
	}
	if highest >= math.MaxInt64 {
		return vclock.Dot{}, fmt.Errorf("%w: counter %d of actor %v", ErrOverflow, highest, m.Actor)
	}
	return vclock.Dot{Actor: m.Actor, Counter: highest + 1}, nil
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
