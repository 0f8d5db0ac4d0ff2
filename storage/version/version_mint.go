package version

import (
	"fmt"
	"math"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// maxCounter bounds counters, so that adding to one cannot wrap.
const maxCounter = math.MaxInt64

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
