package eviction

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// Owners of the same keys reach the bound together. If all of them swept at once, their sweeps would
// catch up with each other and choose the same victims. So their starts are staggered by rank: a node
// of a higher rank begins only if the others have not removed its excess soon enough.

const (
	// ranks is the usual number of owners.
	ranks = 3
	// For each rank, a node tolerates an excess of one slack, for at most rankDelay.
	rankDelay = 100 * time.Millisecond
)

// rankIn returns a member's rank, from 0.
func rankIn(r *ring.Ring, name string) int64 {
	at := slices.IndexFunc(r.Members(), func(m ring.Member) bool { return m.Name == name })
	return int64(max(at, 0) % ranks)
}

// stagger delays the start of eviction.
type stagger struct {
	overSince time.Time // zero: the node is within the bound, or has just evicted
}

// check reports whether a node of a rank has to evict now, and how many slacks of its excess over
// maxData it may leave to the others.
func (s *stagger) check(rank, excess, maxData int64, now time.Time) (tolerated int64, due bool) {
	since := s.overSince
	if s.overSince = (time.Time{}); since.IsZero() {
		since = now
	}
	switch {
	case excess <= 0:
		return 0, false
	case now.Sub(since) >= time.Duration(rank)*rankDelay:
		return 0, true
	case excess > rank*(maxData/slackDivisor):
		return rank, true
	}
	s.overSince = since
	return 0, false
}
