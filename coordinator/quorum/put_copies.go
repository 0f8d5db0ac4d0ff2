package quorum

import (
	"cmp"
	"errors"
	"math/bits"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file decides which nodes get a write's copies: the sloppy quorum with hinted handoff
// (Dynamo, section 4.6). It is pure: the time and the peers' state are arguments. put_replicate.go
// sends what is decided here.

// copies tracks the copies of one group's cells. Each owner is to store one. If an owner fails,
// or falls silent while the caller waits, the next fallback covers for it: the fallback stores the
// copy as a hint. If that fallback fails or is late, the next one covers for the same owner, until
// one has the cells or none is left. tally.TakeUnsent returns the nodes that the cells have to be
// sent to.
//
// Reads ask owners, so a hint counts toward W only once all owners that are left have their copies. An
// owner that is merely busy is never given up (invariant: read your writes).
type copies struct {
	tally        tally.Tally
	calls        []copyCall      // by position: the node that made the cells, then the other owners, then fallbacks
	origin       string          // of a forwarded write, which can serve as a relay; "": none
	fallbacks    []string        // in the order in which they are tried
	next         int             // fallback to try next
	reserve      []int           // positions of degraded or full fallbacks, which are asked only if W needs them
	awaited      uint64          // owners whose copies are waited for beyond the quorum (put_origin.go)
	hedgeDelays  []time.Duration // by position; empty if there are no fallbacks
	transferTime time.Duration   // added to them for large cells
	expires      time.Time       // from then on the cells are too old to be sent anywhere (invariant: no resurrection)
	revoked      uint64          // nodes that had revoked the epoch when they stored their copy
	refused      uint64          // see route.CannotServe
	result       tally.Outcome
}

// copyCall is one node's part of a quorum write: one copy on its way to that node.
type copyCall struct {
	node    string    // "": none, because the owner is unreachable
	owner   string    // that the copy is for; "": a pending owner, for which no fallback covers
	hint    bool      // node is a fallback, and stores the cells as a hint unless it is owner itself
	force   bool      // the fallback has to accept the hint even beyond its limit
	retried bool      // sent a second time
	relayed bool      // sent through the write's origin
	covered bool      // a fallback covers for this call
	open    int       // how often it was sent and not answered yet
	hedgeAt time.Time // when the next fallback covers for it; zero: never
}

// unacknowledged returns the sorted names of the owners and fallbacks that have not
// acknowledged their copy.
func (k *copies) unacknowledged(self string) (names []string) {
	for pos, c := range k.calls {
		switch {
		case k.tally.Succeeded&tally.Bit(pos) != 0:
		case pos == 0:
			names = append(names, self)
		case c.owner != "": // a pending owner has no vote
			names = append(names, cmp.Or(c.node, c.owner))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// peerState is what copies needs to know about nodes: a *route.Router.
type peerState interface {
	Status(node string) route.Status
	HedgeDelay(node string, kind uint8) time.Duration // when its answer counts as late
	CanRelay(origin, node string) bool                // origin can relay requests to node
}

// addMissingOwner adds a call for an unreachable owner. A fallback coordinator's own copy covers
// for the first such owner.
func (k *copies) addMissingOwner(owner string) {
	if k.calls[0].owner == "" {
		k.calls[0].owner = owner
		return
	}
	k.calls = append(k.calls, copyCall{owner: owner})
}

// start asks all reachable nodes, and fallbacks for the owners that are unreachable or
// cannot store. lost is for how many unreachable owners there is no fallback.
func (k *copies) start(now time.Time, o peerState) (lost int) {
	if k.tally.Expected = k.tally.Voters; k.calls[0].owner != k.calls[0].node {
		k.tally.Fallbacks |= tally.Bit(0) // no read asks a fallback coordinator while owners answer
	}
	for pos, c := range k.calls {
		if c.node == "" {
			if !k.replaceOwner(pos, now, o) {
				lost++
			}
			continue
		}
		if pos > 0 && c.owner != "" && !c.relayed && o.Status(c.node).NeedsHint() {
			if !o.Status(c.node).IsReachable() && k.retryRelayed(pos, now, o) {
				continue // it has fallen silent since the calls were chosen
			}
			k.replaceOwner(pos, now, o)
		}
		k.askNode(pos, now, o)
	}
	return lost
}

// askNode marks a node's copy as due, and sets when it is hedged.
func (k *copies) askNode(pos int, now time.Time, o peerState) {
	k.tally.MarkAsked(pos)
	switch c := &k.calls[pos]; {
	case len(k.hedgeDelays) == 0:
	case c.hint:
		c.hedgeAt = now.Add(o.HedgeDelay(c.node, peer.KindHint) + k.transferTime)
	case c.relayed: // the path is longer, and if a fallback replaced the owner, the client's next command might miss the write
		c.hedgeAt = now.Add(route.MaxHedgeDelay + k.transferTime)
	default:
		c.hedgeAt = now.Add(k.hedgeDelays[pos] + k.transferTime)
	}
}

// replaceOwner stops expecting the copy at pos, has a fallback cover for it, and reports
// whether one does.
func (k *copies) replaceOwner(pos int, now time.Time, o peerState) bool {
	k.tally.Expected &^= tally.Bit(pos)
	return k.coverOwner(pos, now, o)
}

// coverOwner has a fallback store the copy at pos as a hint, and reports whether one does.
func (k *copies) coverOwner(pos int, now time.Time, o peerState) bool {
	c := &k.calls[pos]
	if c.covered || c.owner == "" {
		return c.covered
	}
	c.covered = true // set first: the covering fallback may be this call's node, asked again
	if !k.askFallback(c.owner, now, o) {
		k.calls[pos].covered = false
		return false
	}
	return true
}

// askFallback has the next fallback store a hint for owner, and reports whether there is such a
// fallback.
func (k *copies) askFallback(owner string, now time.Time, o peerState) bool {
	if !now.Before(k.expires) {
		return false
	}
	pos := 0
	for pos == 0 && k.next < len(k.fallbacks) && len(k.calls) < route.MaxNodesPerRequest {
		n := k.fallbacks[k.next]
		k.next++
		health := o.Status(n).Health()
		if n == k.calls[0].node || health == route.Unreachable {
			continue
		}
		k.calls = append(k.calls, copyCall{node: n})
		if health == route.Degraded {
			k.reserve = append(k.reserve, len(k.calls)-1)
		} else {
			pos = len(k.calls) - 1
		}
	}
	must := k.tally.NeedsFallbacks()
	if pos == 0 && must && len(k.reserve) > 0 {
		pos, k.reserve = k.reserve[0], k.reserve[1:]
		k.tally.ResetAnswer(pos)
	}
	if pos == 0 {
		return false
	}
	k.calls[pos] = copyCall{node: k.calls[pos].node, owner: owner, hint: true, force: must}
	k.tally.AddFallback(pos)
	k.askNode(pos, now, o)
	return true
}

// hedge retries late copies through the origin, or has fallbacks cover for those that are not
// worth waiting for, as long as the quorum is not met. It returns when to call it again, at the
// latest at next.
func (k *copies) hedge(now, next time.Time, o peerState) time.Time {
	if k.result != tally.Pending || k.tally.Outcome() == tally.Met { // only awaited copies are missing
		return next
	}
	for waiting := k.tally.Waiting(); waiting != 0; waiting &= waiting - 1 {
		pos := bits.TrailingZeros64(waiting)
		switch c := &k.calls[pos]; {
		case c.covered || c.owner == "" || c.hedgeAt.IsZero():
		case now.Before(c.hedgeAt):
			next = route.Earlier(next, c.hedgeAt)
		case k.retryRelayed(pos, now, o):
		case k.mayBypass(pos, o):
			c.hedgeAt = time.Time{}
			k.replaceOwner(pos, now, o)
		default:
			c.hedgeAt = now.Add(route.PollInterval)
			next = route.Earlier(next, c.hedgeAt)
		}
	}
	return next
}

// mayBypass reports whether a fallback is to cover for a copy that is late.
func (k *copies) mayBypass(pos int, o peerState) bool {
	switch c := &k.calls[pos]; {
	case c.hint:
		return k.tally.NeedsFallbacks()
	case pos == 0 && k.tally.Expected != k.tally.Voters: // only its sync is late, but another owner is missing
		return true
	default:
		return o.Status(c.node).NeedsHint()
	}
}

// retryLate sends a failed copy to the same node once more if it failed only for being late:
// this process was paused, the node's answer has advanced its clock, or an owner that a fallback
// could otherwise replace may be busy. It reports whether it does.
func (k *copies) retryLate(pos int, err error, now time.Time, o peerState) bool {
	c := &k.calls[pos]
	late := peer.CodeOf(err) == peer.CodeStale || errors.Is(err, peer.ErrLate) ||
		errors.Is(err, peer.ErrTimeout) && k.result == tally.Pending && len(k.fallbacks) > 0 && k.isBusyOwner(pos, err, o)
	if !late || c.retried || !now.Before(k.expires) {
		return false
	}
	c.retried = true
	k.tally.ResetAnswer(pos)
	k.askNode(pos, now, o)
	return true
}

// retryRelayed sends an owner's copy once more, through the write's origin, and reports whether
// it can.
func (k *copies) retryRelayed(pos int, now time.Time, o peerState) bool {
	c := &k.calls[pos]
	if pos == 0 || c.hint || c.relayed || c.covered || c.owner == "" || !now.Before(k.expires) || !o.CanRelay(k.origin, c.owner) {
		return false
	}
	c.relayed = true
	k.tally.ResetAnswer(pos)
	k.askNode(pos, now, o)
	return true
}

// recordFailure records that a node has not stored its copy. It reports whether the copy is
// retried or a fallback covers for it.
func (k *copies) recordFailure(pos int, err error, now time.Time, o peerState) (covered bool) {
	k.tally.RecordAnswer(pos, false)
	if route.CannotServe(err) {
		k.refused |= tally.Bit(pos)
	}
	if route.MayBeCutOff(err) && k.retryRelayed(pos, now, o) {
		return true
	}
	if c := &k.calls[pos]; c.hint && !c.force && peer.CodeOf(err) == peer.CodeHintsFull {
		k.reserve = append(k.reserve, pos)
	}
	if k.isBusyOwner(pos, err, o) {
		return k.coverOwner(pos, now, o)
	}
	return k.replaceOwner(pos, now, o)
}

// isBusyOwner reports whether an owner's copy has failed only because of the owner's load.
func (k *copies) isBusyOwner(pos int, err error, o peerState) bool {
	return pos > 0 && k.tally.Expected&tally.Bit(pos) != 0 && route.MayBeOverload(err) && !o.Status(k.calls[pos].node).NeedsHint()
}

// decideResult sets the result once it is known, and reports whether this call has set it. A
// missed quorum is decided only after all voters have answered, because the caller is told how
// many nodes have stored the write. But a commit that has lost its leader waits for no owner that was
// given up: it has to store its writes anew, and holds up the failover until then.
func (k *copies) decideResult() (justNow bool) {
	now, waiting := k.tally.Outcome(), k.tally.Waiting()
	if k.tally.Required&k.tally.Failed != 0 {
		waiting &= k.tally.Expected | k.tally.Fallbacks
	}
	switch {
	case k.result != tally.Pending || now == tally.Pending,
		now == tally.Missed && waiting&k.tally.Voters != 0,
		now == tally.Met && waiting&k.awaited != 0:
		return false
	}
	k.result = now
	return true
}
