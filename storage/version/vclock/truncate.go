package vclock

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Truncate returns p without its oldest pairs, so that limit are left. A pair for which keep
// returns true stays, so the limit may be exceeded.
func (p DotSet) Truncate(limit int, keep func(Pair) bool) DotSet {
	if len(p) <= limit {
		return p
	}
	var buf [16]hlc.Timestamp
	times := buf[:0] // of the pairs that may be dropped
	for i := range p {
		if !keep(p[i]) {
			times = append(times, p[i].Time)
		}
	}
	over := min(len(p)-limit, len(times))
	if over == 0 {
		return p
	}
	slices.Sort(times)
	newest := times[over-1]
	older, _ := slices.BinarySearch(times, newest)
	over -= older // how many pairs with the time newest are dropped
	return slices.DeleteFunc(slices.Clone(p), func(pair Pair) bool {
		if pair.Time > newest || keep(pair) {
			return false
		}
		if pair.Time == newest {
			over--
			return over >= 0
		}
		return true
	})
}

// DropOldTimes returns p as a collection stores it: with a time only for each node's newest
// incarnation. Times only decide which pairs are truncated first if the key becomes a string,
// and earlier incarnations are older anyway.
func (p DotSet) DropOldTimes() DotSet {
	if !p.HasOldTimes() {
		return p
	}
	p = slices.Clone(p)
	for i := range p[1:] {
		if p[i].Actor.ID == p[i+1].Actor.ID {
			p[i].Time = 0
		}
	}
	return p
}

// HasOldTimes reports whether DropOldTimes would remove a time from p.
func (p DotSet) HasOldTimes() bool { return p.hasOldPair(true) }

// LacksOldTimes reports whether DropOldTimes has removed a time from p. A string's pairs all have times.
func (p DotSet) LacksOldTimes() bool { return p.hasOldPair(false) }

// hasOldPair reports whether a pair that is not the last of its node has a time, or lacks one.
func (p DotSet) hasOldPair(withTime bool) bool {
	for i := 1; i < len(p); i++ {
		if p[i-1].Actor.ID == p[i].Actor.ID && (p[i-1].Time != 0) == withTime {
			return true
		}
	}
	return false
}
