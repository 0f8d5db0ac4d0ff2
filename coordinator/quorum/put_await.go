package quorum

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file is the caller's wait for W acknowledgements.

// awaitQuorums waits until every group has its outcome or the time is over. Meanwhile it hedges:
// fallbacks get the copies of owners that have fallen silent. It returns how long it is since the write began.
func (r *replication) awaitQuorums(ctx context.Context) time.Duration {
	waited := r.awaitQuorumsOr(ctx, r.isGivenUp)
	r.q.Counters.WriteWaits.Add(waited, 1)
	return waited
}

// awaitQuorumsOr also ends once isOver, which is called with r.Mu held.
func (r *replication) awaitQuorumsOr(ctx context.Context, isOver func() bool) time.Duration {
	for paused := false; ; {
		r.Mu.Lock()
		now := time.Now()
		next := r.Deadline
		late := ctx.Err() != nil || !now.Before(r.Last)
		if !now.Before(r.Deadline) {
			next = route.Earlier(r.Last, now.Add(route.FairWait))
		}
		stuck := !paused && !now.Before(r.Deadline) && r.isStuckHere(now)
		next = r.limitExtraWait(now, next)
		decided := r.stage != queued
		r.overdue = late && !decided
		first := len(r.calls)
		switch {
		case late || r.firstHedge == 0 || r.stage == refused:
		case decided:
			next = r.hedge(now, next)
		default:
			next = route.Earlier(next, now.Add(r.firstHedge))
		}
		done := decided && (r.open == 0 || late || isOver()) // after the hedges, which may bring new hope
		if !done && r.stage < durable && r.q.replica.OnlyCoordinatorSyncs() {
			next = route.Earlier(next, r.hedgeSync(now))
		}
		hedges := r.calls[first:]
		r.Mu.Unlock()
		if r.sendCalls(hedges); stuck { // this write goes on waiting, but the next ones go elsewhere
			r.q.router.Degrade("", command.ErrSlowDisk)
		}
		switch {
		case done:
			return now.Sub(r.began)
		case len(hedges) > 0: // go round again: the new calls have hedge times of their own
		case late:
			r.Sleep(ctx, time.Time{}) // the replica still uses the operations
		default:
			paused = r.Sleep(ctx, next)
		}
	}
}

// isStuckHere reports whether the write waits for the local replica, which is neither merely busy, nor holds writes
// back for a slot lock. r.Mu is held.
func (r *replication) isStuckHere(now time.Time) bool {
	return r.stage < durable && r.open > 0 && !r.mayWaitForPeers() && now.Sub(r.began) >= route.FairWait && !r.q.router.Progressing("", now) && !r.q.opts.Locks.AnyLocked()
}

// mayWaitForPeers reports whether the local replica may be holding the write, or one that it follows. r.Mu is held.
func (r *replication) mayWaitForPeers() bool {
	return r.hold.isUsed() && r.hold.state != commitpoint.Admitted
}

// hedge makes the calls that replace late copies. It returns when to run it again, at the
// latest at next. r.Mu is held.
func (r *replication) hedge(now, next time.Time) time.Time {
	first := len(r.calls)
	for g := range r.groups {
		next = r.groups[g].hedge(now, next, r.q.router)
		r.makeCalls(g, now)
		r.decideGroup(g) // hints that were stored earlier may count now
	}
	for _, c := range r.calls[first:] {
		if c.hint { // else the copy goes to its owner again, through the origin
			r.q.Counters.LateCovered.Add(1)
		}
	}
	return next
}

// hedgeSync asks the nodes that have a copy in memory to sync it, once the local sync is late. One synced copy is needed,
// and any node's will do: otherwise a leader's slow disk would hold up the clients of all nodes. It returns when to call
// it again. r.Mu is held.
func (r *replication) hedgeSync(now time.Time) time.Time {
	if due := r.began.Add(route.MaxHedgeDelay); now.Before(due) {
		return due
	}
	for _, c := range r.calls {
		if t := &r.groups[c.group].tally; !c.syncAsked && t.Required != 0 && t.Succeeded&t.Voters&tally.Bit(c.pos) != 0 {
			c.syncAsked = true
			r.Hold()
			go r.q.peers.Call(c.node, peer.Foreground, peer.KindProbe, wire.ProbeSynced, r.Deadline, c.synced) // it may answer at once
		}
	}
	return now.Add(route.PollInterval)
}

// synced takes a node's answer to hedgeSync.
func (c *writeCall) synced(reply peer.Reply) {
	r := c.r
	defer r.Release()
	r.Mu.Lock()
	defer r.Mu.Unlock()
	if reply.Err == nil {
		r.groups[c.group].tally.Required = 0
		r.decideGroup(c.group)
	}
}
