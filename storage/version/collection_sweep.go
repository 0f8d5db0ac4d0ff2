package version

import (
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file decides which dead fields a sweep may free. A sweep is an ordinary write ([Edit.Sweep]), so
// it works while the key is busy.

// Stable is the causally stable part of a collection's history: no write that is concurrent with it can
// arrive any more. Package antientropy/tombstone establishes that.
type Stable struct {
	Dots  vclock.DotSet
	Begin hlc.Timestamp // of a generation
}

// CommonHistory returns what all of the given copies of a collection have observed. They may have any form.
func CommonHistory(copies []*Cell) Stable {
	s := Stable{Dots: copies[0].observed(), Begin: math.MaxInt64}
	for _, c := range copies {
		s = Stable{Dots: s.Dots.Without(s.Dots.Without(c.observed())), Begin: min(s.Begin, c.earliestBegin())}
	}
	return s
}

// Frees reports whether a field can be swept: it is hidden by an earlier generation's expiry, or has only
// tombstones that no concurrent write can need.
func (s *Stable) Frees(f *Field) bool {
	if f.Name[0] == 0 || len(f.Live)+len(f.Contributions) == 0 || slices.ContainsFunc(f.Contributions, isNotRun) {
		return false
	}
	isNeeded := func(v FieldVersion) bool { return v.Expiry != sweepable || !s.Dots.Contains(v.Dot) }
	_, latest := f.times()
	return latest < s.Begin || len(f.Contributions) == 0 && !slices.ContainsFunc(f.Live, isNeeded)
}
