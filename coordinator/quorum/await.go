package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
)

// This file is the caller's wait for W acknowledgements.

// awaitQuorums waits until every group has its outcome or the time is over. Meanwhile it hedges:
// fallbacks get the copies of owners that have fallen silent. It returns how long it is since the write began.
func (r *replication) awaitQuorums(ctx context.Context) time.Duration {
	for paused := false; ; {
		r.Mu.Lock()
		now := time.Now()
		next := r.Deadline
		late := ctx.Err() != nil || !now.Before(r.Last)
		if !late && !now.Before(r.Deadline) {
			late, next = !paused && !r.mayStillSucceed(now), route.Earlier(r.Last, now.Add(route.FairWait))
		}
		next = r.limitExtraWait(now, next)
		decided := r.stage != queued
		done := decided && (r.open == 0 || late)
		r.overdue = late && !decided
		first := len(r.legs)
		switch {
		case late || r.firstHedge == 0:
		case decided:
			next = r.hedge(now, next)
		default:
			next = route.Earlier(next, now.Add(r.firstHedge))
		}
		hedges := r.legs[first:]
		r.Mu.Unlock()
		r.sendLegs(hedges)
		switch {
		case done:
			r.q.Counters.WriteWaits.Add(now.Sub(r.began), 1)
			if late {
				r.degradeIfStuck(now, applied, r.appliedAt, route.ErrSlowDisk)
			}
			return now.Sub(r.began)
		case len(hedges) > 0: // go round again: the new legs have hedge times of their own
		case late:
			r.degradeIfStuck(now, queued, r.began, errOverdue)
			r.Sleep(ctx, time.Time{}) // the replica still uses the operations
		default:
			paused = r.Sleep(ctx, next)
		}
	}
}

// mayStillSucceed reports whether all quorums may still be met although the deadline has
// passed. r.Mu is held.
func (r *replication) mayStillSucceed(now time.Time) bool {
	if r.stage == queued {
		return r.q.replicaProgressing(now)
	}
	for i := range r.groups {
		if !r.groups[i].mayStillSucceed(now, r.q.router) {
			return false
		}
	}
	return true
}

// replicaProgressing reports whether the local replica is merely busy, or holds writes back for
// a slot lock.
func (q *Quorums) replicaProgressing(now time.Time) bool {
	return q.router.Progressing("", now) || q.opts.Locks.AnyLocked()
}

// degradeIfStuck degrades this node if the caller has waited in vain for the local replica: the
// batch has been at a stage for at least route.FairWait, and the replica is making no progress.
func (r *replication) degradeIfStuck(now time.Time, at stage, since time.Time, why error) {
	r.Mu.Lock()
	own := r.stage == at && r.open > 0 && now.Sub(since) >= route.FairWait
	r.Mu.Unlock()
	if own && !r.q.replicaProgressing(now) {
		r.q.router.Degrade("", why)
	}
}

// hedge makes the legs that replace late copies. It returns when to call it again, at the
// latest at next. r.Mu is held.
func (r *replication) hedge(now, next time.Time) time.Time {
	first := len(r.legs)
	for g := range r.groups {
		next = r.groups[g].hedge(now, next, r.q.router)
		r.makeLegs(g, now)
		r.decideGroup(g) // hints that were stored earlier may count now
	}
	for _, l := range r.legs[first:] {
		if l.hint { // else the copy goes to its owner again, through the origin
			r.q.Counters.LateCovered.Add(1)
		}
	}
	return next
}

var errOverdue = errors.New("the local replica has not begun the write in time")
