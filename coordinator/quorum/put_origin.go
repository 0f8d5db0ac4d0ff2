package quorum

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
)

// This file is read your writes for a write whose origin is itself an owner. The client's next commands go to the origin
// again. Its reads at R = 1 and its scripts run on the origin's copy, and its other reads are cheap only if that copy is
// current. So the write also waits for the origin's copy, beyond the quorum, but only briefly: W copies without it are
// still enough.

// originWait bounds the wait for copies beyond the quorum, as does half of the request's time.
const originWait = 100 * time.Millisecond

// awaitedOrigin returns the origin's position, as a set. The set is empty if the origin is no
// current owner or is degraded, or if W is 1.
func (q *Quorums) awaitedOrigin(origin string, owners []string, need int) uint64 {
	i := slices.Index(owners, origin)
	if i < 0 || need < 2 || q.router.Status(origin).IsDegraded() {
		return 0
	}
	return tally.Bit(i + 1)
}

// limitExtraWait ends the wait for copies beyond the quorum once its time is over. It returns
// when to call it again, at the latest at next. r.Mu is held.
func (r *replication) limitExtraWait(now, next time.Time) time.Time {
	if r.stage == queued {
		return route.Earlier(next, now.Add(originWait))
	}
	awaited := uint64(0)
	for g := range r.groups {
		awaited |= r.groups[g].awaited
	}
	if awaited == 0 {
		return next
	}
	end := r.appliedAt.Add(min(originWait, r.Deadline.Sub(r.appliedAt)/2))
	if now.Before(end) {
		return route.Earlier(next, end)
	}
	for g := range r.groups {
		r.groups[g].awaited = 0
		r.decideGroup(g)
	}
	return next
}
