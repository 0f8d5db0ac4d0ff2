package quorum

import (
	"math/bits"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum/tally"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file decides which nodes answer a read. Like put_copies.go it is pure: the time and the
// peers' state are arguments. get_ask.go sends what is decided here.

// poll asks nodes until R have answered. It asks only as many as are needed, and one more for
// each that fails or is late (a hedged request). If too few owners can be reached,
// fallbacks answer too: the first healthy nodes of the preference list count (Dynamo, section 4.6).
// They never answer for an owner that is merely busy (invariant: read your writes).
// tally.TakeUnsent returns the nodes that the request has to be sent to.
type poll struct {
	self       string
	leader     string      // that has to answer, at leaderPos; "": none
	origin     string      // of a forwarded read, which can serve as a relay; "": none
	tally      tally.Tally // position 0 is this node, i+1 is targets[i]
	owners     uint64      // positions of current owners
	relayed    uint64      // owners that are asked through the origin
	askedTwice uint64      // relayed owners whose direct request is still in flight too
	overloaded uint64      // owners whose failure may be due to their load
	refused    uint64      // see route.CannotServe
	targets    []string    // the other reachable nodes, in the order in which they are asked: owners, then fallbacks
	next       int         // target to ask next
	fallbacks  []string
	sloppy     bool      // fallbacks are among the targets
	seeksHints bool      // once the quorum is met, all other nodes are asked too: see readDriver.mayMissHints
	hedgeAt    time.Time // when to ask a further node; zero: never
	result     tally.Outcome
}

// leaderPos is the position of a poll's leader, which is asked first.
const leaderPos = 1

// lacksLeader reports whether the poll has a leader, but not its answer.
func (p *poll) lacksLeader() bool {
	return p.leader != "" && p.tally.Succeeded&tally.Bit(leaderPos) == 0
}

// selfIsOwner reports whether this node is a current owner.
func (p *poll) selfIsOwner() bool { return p.owners&tally.Bit(0) != 0 }

// askNext asks the next target, if there is one.
func (p *poll) askNext(now time.Time, o peerState) bool {
	if p.next == len(p.targets) {
		return false
	}
	node := p.targets[p.next]
	p.next++
	p.tally.MarkAsked(p.next)
	p.hedgeAt = route.Later(p.hedgeAt, now.Add(o.HedgeDelay(node, peer.KindRead)))
	return true
}

// retryRelayed asks owners once more, through the read's origin, and reports whether it can for
// any of them.
func (p *poll) retryRelayed(owners uint64, now time.Time, o peerState) (some bool) {
	for left := owners & p.owners &^ p.relayed &^ tally.Bit(0); left != 0; left &= left - 1 {
		if pos := bits.TrailingZeros64(left); o.CanRelay(p.origin, p.targets[pos-1]) {
			p.relayed |= tally.Bit(pos)
			p.tally.ResetAnswer(pos)
			some = true
		}
	}
	if some {
		p.hedgeAt = route.Later(p.hedgeAt, now.Add(o.HedgeDelay(p.origin, peer.KindRead)))
	}
	return some
}

// addFallbacks makes the quorum sloppy: the reachable fallbacks become targets, degraded ones
// last.
func (p *poll) addFallbacks(o peerState) {
	p.sloppy, p.tally.Loose = true, true
	for _, last := range [...]bool{false, true} {
		for _, n := range p.fallbacks {
			health := o.Status(n).Health()
			if n != p.self && health != route.Unreachable && (health == route.Degraded) == last && len(p.targets) < route.MaxNodesPerRequest-1 {
				p.targets = append(p.targets, n)
				p.tally.AddFallback(len(p.targets))
			}
		}
	}
}

// ownersSuffice reports whether the owners that have answered, or are merely busy, are a quorum.
func (p *poll) ownersSuffice(o peerState) bool {
	left := p.owners &^ (p.tally.Failed &^ p.overloaded)
	for open := left &^ p.tally.Succeeded &^ tally.Bit(0); open != 0; open &= open - 1 {
		if pos := bits.TrailingZeros64(open); o.Status(p.targets[pos-1]).NeedsHint() {
			left &^= tally.Bit(pos)
		}
	}
	return p.tally.Votes(left) >= p.tally.Need
}

// advance asks as many nodes as the quorum is short of, and sets the result once it is known.
// settled says that the answers so far are conclusive for every key. If they are not, further
// nodes are asked even beyond the quorum.
func (p *poll) advance(settled bool, now time.Time, o peerState) {
	for p.result == tally.Pending {
		switch result := p.tally.Outcome(); {
		case p.tally.Required&p.tally.Failed != 0:
			p.result = tally.Missed
		case result == tally.Missed && !p.sloppy && !p.ownersSuffice(o):
			p.addFallbacks(o)
		case result == tally.Met && !p.sloppy && p.seeksHints:
			for p.addFallbacks(o); p.askNext(now, o); {
			}
		case result == tally.Pending && (p.tally.Shortfall() == 0 || !p.askNext(now, o)),
			result == tally.Met && !settled && (p.tally.Waiting()&p.tally.Voters != 0 || p.askNext(now, o)):
			return
		case result != tally.Pending:
			p.result = result
		}
	}
}

// hedge asks one more node when an answer is late. Once the time half has passed, it asks
// fallbacks in place of silent owners. It returns when to call it again, at the latest at next.
func (p *poll) hedge(now, half, next time.Time, o peerState) time.Time {
	if p.result != tally.Pending {
		return next
	}
	if !p.sloppy && len(p.fallbacks) > 0 {
		switch {
		case now.Before(half):
			next = route.Earlier(next, half)
		case p.ownersSuffice(o):
			p.hedgeAt = now // an owner's link may be cut, and have a relay by now
			next = route.Earlier(next, now.Add(route.PollInterval))
		default:
			p.addFallbacks(o)
			for n := p.tally.Need - p.tally.Acks(); n > 0 && p.askNext(now, o); n-- {
			}
		}
	}
	if !p.hedgeAt.IsZero() && !now.Before(p.hedgeAt) {
		p.hedgeAt = time.Time{}
		if direct := p.relayed; !p.askNext(now, o) && p.retryRelayed(p.tally.Waiting(), now, o) {
			p.askedTwice |= p.relayed &^ direct
		}
	}
	if !p.hedgeAt.IsZero() {
		next = route.Earlier(next, p.hedgeAt)
	}
	return next
}
