package version

import (
	"cmp"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Contribution is one actor's entry in a PN-counter. Where the textbook counter keeps two sums
// that only grow, this keeps one signed sum, and a count that only grows and orders its states.
// Only the actor changes its entry, so a merge takes the higher count (invariant: exactly-once
// increments).
//
// A contribution is never reset. A SET or DEL instead records the contributions that it has
// seen (observed reset), and a read adds only the rest to the version's value.
type Contribution struct {
	Actor vclock.Actor
	Count uint64     // increments
	Sum   int64      // their sum, modulo 2^64
	Base  vclock.Dot // the version that the last increment was applied on
	// From is the count at which Sum restarted, because the earlier increments were deleted, or
	// collected with their cell (invariant: unique dots). A writer that has seen no more than
	// From has seen nothing of Sum. 0: Sum began with the first increment.
	From uint64
	// Expiry is the counter's, and Renewed is when it was set. They count only for increments
	// that outlive their version, as after a concurrent DEL.
	Expiry  int64
	Renewed hlc.Timestamp
}

func mergeContributions(a, b []Contribution) []Contribution {
	return sorted.Union(a, b, func(t, u *Contribution) int { return t.Actor.Compare(u.Actor) }, func(t, u Contribution) Contribution {
		if compareContributions(u, t) > 0 {
			return u
		}
		return t
	})
}

// compareContributions orders two contributions of one actor: by count, by renewal, and then by the
// other fields, which differ only after corruption.
func compareContributions(a, b Contribution) int {
	return cmp.Or(cmp.Compare(a.Count, b.Count), cmp.Compare(a.Renewed, b.Renewed), cmp.Compare(a.Expiry, b.Expiry),
		cmp.Compare(a.Sum, b.Sum), a.Base.Compare(b.Base), cmp.Compare(a.From, b.From))
}

// SeenContribution is how much of one actor's contribution a writer had seen.
type SeenContribution struct {
	Actor vclock.Actor
	Count uint64 // increments
	Sum   int64  // their sum, modulo 2^64
}

func findSeen(seen []SeenContribution, a vclock.Actor) SeenContribution {
	for _, s := range seen {
		if s.Actor == a {
			return s
		}
	}
	return SeenContribution{Actor: a}
}

func unionSeen(a, b []SeenContribution) []SeenContribution {
	return sorted.Union(a, b, func(s, t *SeenContribution) int { return s.Actor.Compare(t.Actor) }, func(s, t SeenContribution) SeenContribution {
		if t.Count > s.Count {
			return t
		}
		return s
	})
}
