package version

import (
	"math"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Version is the result of one write. Dot and Past are its dotted version vector. It stays in
// the cell, as a sibling, until a write that has seen it replaces it.
type Version struct {
	Dot    vclock.Dot
	Past   vclock.DotSet // the causal past: the dots that the writer had seen, without Dot
	Time   hlc.Timestamp // when the write was coordinated
	Flags  Flags
	Rule   Rule
	page   uint16 // in an excerpt: where Value begins, in pages
	length uint32 // in an excerpt: of the whole value, if the encoding omits it; else 0
	Expiry int64  // Unix ms from which the version is a tombstone; 0: never
	// Renewed is when an expiry alone was last changed (cell_renewal.go); 0: never. Time is not changed by that.
	// In a version of a Bitmap, it is when the bitmap was made.
	Renewed hlc.Timestamp
	Seen    []SeenContribution // the counter contributions that the writer had seen, sorted by actor
	Value   []byte             // nil in a tombstone, or where it was dropped
}

// Flags mark a version.
type Flags uint8

// Tombstone marks a version without a value: a delete.
const Tombstone Flags = 1

// Flags of a copy that lacks the version's value. Each comes with [Tombstone], so the copy reads as
// absent until a merge gives it the value.
const (
	// bareRenewal: the copy has only the dot and the expiry. It replaces nothing, and no context includes it.
	bareRenewal Flags = 1 << 4
	// freed: the value was dropped ([Cell.FreeValues]).
	freed Flags = 1 << 5
)

// Rule says how plain reads resolve a version with its siblings. It records what the write meant, so that the
// result is that of some order of the concurrent commands. [Merge] ignores it, and keeps all siblings.
type Rule uint8

// The rules. Data from before format 6 have only the first.
const (
	// LastWriter wins against older siblings. Its value may include the increments that its writer had seen.
	LastWriter Rule = iota
	// Reset is LastWriter, but the increments that its writer had seen count for no sibling either. In a
	// string, that holds for the rules below too. A field has tombstones for that (field_write.go).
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
	// Kept is Reset for a value of DPUT, from format 9 on. No dead sibling hides it (invariant: no dropped sibling).
	// A value of SET lacks it, or else an uncertain SET would return after the DEL that has followed it.
	Kept
	knownRules
)

// Forever is the end of a key that does not expire.
const Forever = math.MaxInt64

// LongAgo is an expiry that has passed on every clock, in Unix ms.
const LongAgo = 1

// Dead reports whether v is a tombstone at the Unix time now, in ms. An expired version becomes
// one on every node without any message.
func (v *Version) Dead(now int64) bool {
	return v.Flags&Tombstone != 0 || v.expired(now)
}

func (v *Version) expired(now int64) bool { return v.Expiry != 0 && now >= v.Expiry }

// Clock returns the version's vector clock: its past and its dot.
func (v *Version) Clock() vclock.DotSet {
	if v.isBareRenewal() {
		return nil
	}
	return v.Past.With(v.Dot, v.Time)
}

// newer is the last-writer-wins order: by timestamp, and then by dot.
func (v *Version) newer(w *Version) bool {
	if a, b := v.rank(), w.rank(); a != b {
		return a > b
	}
	return v.Dot.Compare(w.Dot) > 0
}

// Written returns when the version, or else its expiry, was last written.
func (v *Version) Written() hlc.Timestamp { return max(v.Time, v.Renewed) }

// valueLen returns the length of the whole value, also in an excerpt.
func (v *Version) valueLen() int { return max(len(v.Value), int(v.length)) }

func (v *Version) isBareRenewal() bool { return v.Flags&bareRenewal != 0 }

// bareRenewal returns the copy of v that carries only its expiry.
func (v *Version) bareRenewal() Version {
	return Version{Dot: v.Dot, Flags: Tombstone | bareRenewal, Expiry: v.Expiry, Renewed: v.Renewed}
}

// LacksValue reports whether the version is a copy without its value, as opposed to a delete.
func (v *Version) LacksValue() bool { return v.Flags&(bareRenewal|freed) != 0 }
