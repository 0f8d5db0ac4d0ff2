package version

import (
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Context is a causal context: exactly the dots that a reader has seen, and the counter
// contributions. A write with that context replaces what the reader saw, and nothing else. The
// zero Context has seen nothing.
type Context struct {
	Past    vclock.DotSet
	Seen    []SeenContribution // sorted by actor
	Missing vclock.DotSet      // the dots of Past that the reader of a collection had not observed in all fields
}

// has reports whether the reader has seen a write in all fields that it touched.
func (x *Context) has(d vclock.Dot) bool { return x.Past.Contains(d) && !x.Missing.Contains(d) }

// With returns the context of a writer that has seen x and written d at t.
func (x Context) With(d vclock.Dot, t hlc.Timestamp) Context {
	return Context{Past: x.Past.With(d, t), Seen: x.Seen, Missing: x.Missing}
}

// Union returns the context of a reader that has seen both.
func (x Context) Union(y Context) Context {
	u := Context{Past: x.Past.Union(y.Past), Seen: unionSeen(x.Seen, y.Seen)}
	if len(x.Missing)+len(y.Missing) > 0 {
		u.Missing = u.Past.Without(x.Past.Without(x.Missing)).Without(y.Past.Without(y.Missing))
	}
	return u
}

// FillGaps returns x with all counters of d's actor up to d.
//
// Counters are skipped when a slot's floor rises. Such gaps belong to no write, so filling them
// changes no merge, but it collapses the actor's counters into one range. Otherwise an actor
// that skips counters before each write would have a range per write.
//
// It is only correct for the context of a whole cell that holds, itself or in its causal past,
// every write that d's actor ever made to it. Only that actor's replica can know this, and only
// for its own counters: a gap in another actor's counters may be a write in flight.
func (x Context) FillGaps(d vclock.Dot) Context {
	x.Past = x.Past.FillGaps(d)
	return x
}
