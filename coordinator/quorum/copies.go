package quorum

import (
	"cmp"
	"errors"
	"math/bits"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file decides who keeps the copies of a write: the sloppy part of its quorum (paper,
// section 4.6). It is pure: the time and how the nodes stand are arguments. replicate.go
// does what is decided here.

// copies are the copies of one group's cells. Each owner is to keep one. If that fails, or
// is late while the caller waits, the next fallback covers for the owner: it keeps the copy
// as a hint. If this copy fails or is late too, the next fallback covers for the same owner,
// until one has the cells or no fallback is left. tally.takeUnsent returns to whom the cells have
// to be sent.
type copies struct {
	tally        tally
	legs         []leg           // by position: this node, then the other owners, then fallbacks
	origin       string          // the node that has passed the write on, through which it may reach others; "": none has
	fallbacks    []string        // in the order in which they are tried
	next         int             // fallback to try next
	reserve      []int           // positions of fallbacks that are asked only where W needs them
	expected     uint64          // owners, or the stand-in, whose own copy is still expected
	awaited      uint64          // owners whose copies are waited for beyond the quorum (sender.go)
	hedgeDelays  []time.Duration // when this node and each of the others are late; none: no fallbacks
	transferTime time.Duration   // how much later they are, because the cells are large
	expires      time.Time       // from then on the cells are too old to be sent anywhere (invariant: no resurrection)
	result       outcome
}

// leg is one copy.
type leg struct {
	node    string    // "": none, as the owner is missing
	owner   string    // whom the copy is for; "": a coming node, for which nobody covers
	hint    bool      // node is a fallback that keeps the cells for owner, or as its own if it is owner
	force   bool      // the fallback is to keep it even beyond its bound of hints
	retried bool      // it was sent once more
	proxied bool      // it goes through the node that has passed the write on
	covered bool      // a fallback covers for it
	open    int       // times that it was sent without an answer yet
	hedgeAt time.Time // when the next fallback covers for it; zero: never
}

// unacknowledged returns the names of the owners and fallbacks that have not confirmed their copy, sorted.
func (k *copies) unacknowledged(self string) (names []string) {
	for pos, l := range k.legs {
		switch {
		case k.tally.succeeded&bit(pos) != 0:
		case pos == 0:
			names = append(names, self)
		case l.owner != "": // else it is a coming owner, which has no vote
			names = append(names, cmp.Or(l.node, l.owner))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// peerState is what the decisions ask about nodes.
type peerState interface {
	Health(node string) route.Health
	Congested(node string) bool                       // this node's work waits for room there
	Progressing(node string, now time.Time) bool      // it may be busy, but gets on with what it stores
	HedgeDelay(node string, kind uint8) time.Duration // how long it may take to answer a request
	CanProxy(origin, node string) bool                // requests to node can go through sender
}

// addMissingOwner notes that an owner cannot be called. If this node stands in, its own copy covers for
// the first one.
func (k *copies) addMissingOwner(owner string) {
	if k.legs[0].owner == "" {
		k.legs[0].owner = owner
		return
	}
	k.legs = append(k.legs, leg{owner: owner})
}

// start begins with all nodes that can be called, and with fallbacks for owners that are
// missing or passed over. lost is how many missing owners nobody covers for.
func (k *copies) start(now time.Time, o peerState) (lost int) {
	k.expected = k.tally.voters
	for pos, l := range k.legs {
		if l.node == "" {
			if !k.replaceOwner(pos, now, o) {
				lost++
			}
			continue
		}
		if pos > 0 && l.owner != "" && o.Health(l.node) == route.Degraded {
			k.replaceOwner(pos, now, o)
		}
		k.askNode(pos, now, o)
	}
	return lost
}

// askNode notes that a node gets its copy now.
func (k *copies) askNode(pos int, now time.Time, o peerState) {
	k.tally.markAsked(pos)
	switch l := &k.legs[pos]; {
	case len(k.hedgeDelays) == 0:
	case l.hint:
		l.hedgeAt = now.Add(o.HedgeDelay(l.node, wire.KindHint) + k.transferTime)
	case l.proxied: // a longer way, and with a fallback's copy in its place the client's next command may miss the write
		l.hedgeAt = now.Add(route.MaxHedgeDelay + k.transferTime)
	default:
		l.hedgeAt = now.Add(k.hedgeDelays[pos] + k.transferTime)
	}
}

// replaceOwner has a fallback cover for an owner that is no longer expected to store its copy, and
// reports whether one does.
func (k *copies) replaceOwner(pos int, now time.Time, o peerState) bool {
	k.expected &^= bit(pos)
	l := &k.legs[pos]
	if l.covered || l.owner == "" {
		return l.covered
	}
	l.covered = true // the fallback that covers may be the same node, asked once more
	if !k.askFallback(l.owner, now, o) {
		k.legs[pos].covered = false
		return false
	}
	return true
}

// askFallback has the next fallback keep the cells for owner, and reports whether there is one.
func (k *copies) askFallback(owner string, now time.Time, o peerState) bool {
	if !now.Before(k.expires) {
		return false
	}
	pos := 0
	for pos == 0 && k.next < len(k.fallbacks) && len(k.legs) < route.MaxOwners {
		n := k.fallbacks[k.next]
		k.next++
		health := o.Health(n)
		if n == k.legs[0].node || health == route.Unreachable {
			continue
		}
		k.legs = append(k.legs, leg{node: n})
		if health == route.Degraded {
			k.reserve = append(k.reserve, len(k.legs)-1)
		} else {
			pos = len(k.legs) - 1
		}
	}
	must := k.tally.votes(k.expected) < k.tally.need
	if pos == 0 && must && len(k.reserve) > 0 {
		pos, k.reserve = k.reserve[0], k.reserve[1:]
		k.tally.resetAnswer(pos)
	}
	if pos == 0 {
		return false
	}
	k.legs[pos] = leg{node: k.legs[pos].node, owner: owner, hint: true, force: must}
	k.tally.addFallback(pos)
	k.askNode(pos, now, o)
	return true
}

// hedge has fallbacks cover for nodes that are late, while there is no quorum. It returns
// when to look again, at the latest at next.
func (k *copies) hedge(now, next time.Time, o peerState) time.Time {
	if k.result != pending || k.tally.outcome() == quorumMet { // only awaited copies are missing
		return next
	}
	for waiting := k.tally.waiting(); waiting != 0; waiting &= waiting - 1 {
		pos := bits.TrailingZeros64(waiting)
		switch l := &k.legs[pos]; {
		case l.covered || l.owner == "" || l.hedgeAt.IsZero():
		case now.Before(l.hedgeAt):
			next = route.Earlier(next, l.hedgeAt)
		case k.fallbackCongested(o): // more work for it would make everything later
			l.hedgeAt = now.Add(route.FairWait)
			next = route.Earlier(next, l.hedgeAt)
		default:
			l.hedgeAt = time.Time{}
			if !k.retryProxied(pos, now, o) {
				k.replaceOwner(pos, now, o)
			}
		}
	}
	return next
}

// fallbackCongested reports whether work of this node already waits for room at the next fallback.
// Then a late owner is late because all nodes are busy, and is only covered once it fails.
func (k *copies) fallbackCongested(o peerState) bool {
	for _, n := range k.fallbacks[k.next:] {
		if n != k.legs[0].node && o.Health(n) > route.Degraded {
			return o.Congested(n)
		}
	}
	return false
}

// retryLate reports whether a copy that failed is to be sent once more to the same node: this
// process was held up, or the answer has moved its clock.
func (k *copies) retryLate(pos int, err error, now time.Time, o peerState) bool {
	l := &k.legs[pos]
	late := route.CodeOf(err) == wire.CodeStale || errors.Is(err, peer.ErrLate)
	if !late || l.retried || !now.Before(k.expires) {
		return false
	}
	l.retried = true
	k.tally.resetAnswer(pos)
	k.askNode(pos, now, o)
	return true
}

// retryProxied sends an owner's copy once more, through the node that has passed the write on, and
// reports whether that can be done.
func (k *copies) retryProxied(pos int, now time.Time, o peerState) bool {
	l := &k.legs[pos]
	if pos == 0 || l.hint || l.proxied || l.covered || l.owner == "" || !now.Before(k.expires) || !o.CanProxy(k.origin, l.owner) {
		return false
	}
	l.proxied = true
	k.tally.resetAnswer(pos)
	k.askNode(pos, now, o)
	return true
}

// recordFailure notes that a node has not stored its copy, and reports whether it may still get it, or a fallback covers.
func (k *copies) recordFailure(pos int, err error, now time.Time, o peerState) (covered bool) {
	k.tally.recordAnswer(pos, false)
	if route.CodeOf(err) == 0 && k.retryProxied(pos, now, o) {
		return true
	}
	if l := &k.legs[pos]; l.hint && !l.force && route.CodeOf(err) == wire.CodeHintsFull {
		k.reserve = append(k.reserve, pos)
	}
	return k.replaceOwner(pos, now, o)
}

// decideResult notes the outcome once it is known, and reports whether that is now. Where the
// quorum is missed, all voters that were asked have to answer first, because the caller is
// told how many nodes have stored the write.
func (k *copies) decideResult() (justNow bool) {
	now, waiting := k.tally.outcome(), k.tally.waiting()
	switch {
	case k.result != pending || now == pending,
		now == quorumMissed && waiting&k.tally.voters != 0,
		now == quorumMet && waiting&k.awaited != 0:
		return false
	}
	k.result = now
	return true
}

// mayStillSucceed reports whether the quorum may still come although the time is over. It expects
// an answer from the local replica and from fallbacks, which may have been asked late, if
// they are busy with other work. It expects one from every owner that was asked: a silent
// one would have failed by now.
func (k *copies) mayStillSucceed(now time.Time, o peerState) bool {
	if k.result != pending {
		return true
	}
	t := k.tally
	for waiting := t.waiting(); waiting != 0; waiting &= waiting - 1 {
		pos := bits.TrailingZeros64(waiting)
		if l := &k.legs[pos]; pos > 0 && !l.hint || o.Progressing(l.node, now) {
			t.recordAnswer(pos, true)
		}
	}
	return t.outcome() == quorumMet
}
