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
// until one has the cells or no fallback is left. tally.unsent returns to whom the cells have
// to be sent.
type copies struct {
	tally     tally
	legs      []leg           // by position: this node, then the other owners, then fallbacks
	sender    string          // the node that has passed the write on, through which it may reach others; "": none has
	fallbacks []string        // in the order in which they are tried
	next      int             // fallback to try next
	reserve   []int           // positions of fallbacks that are asked only where W needs them
	expected  uint64          // owners, or the stand-in, whose own copy is still expected
	awaited   uint64          // owners whose copies are waited for beyond the quorum (sender.go)
	waits     []time.Duration // when this node and each of the others are late; none: no fallbacks
	more      time.Duration   // how much later they are, because the cells are large
	over      time.Time       // from then on the cells are too old to be sent anywhere (invariant: no resurrection)
	result    outcome
}

// leg is one copy.
type leg struct {
	node    string    // "": none, as the owner is missing
	owner   string    // whom the copy is for; "": a coming node, for which nobody covers
	hint    bool      // node is a fallback that keeps the cells for owner, or as its own if it is owner
	must    bool      // the fallback is to keep it even beyond its bound of hints
	again   bool      // it was sent once more
	through bool      // it goes through the node that has passed the write on
	covered bool      // a fallback covers for it
	open    int       // times that it was sent without an answer yet
	late    time.Time // when the next fallback covers for it; zero: never
}

// unacknowledged returns the names of the owners and fallbacks that have not confirmed their copy, sorted.
func (k *copies) unacknowledged(self string) (names []string) {
	for pos, l := range k.legs {
		switch {
		case k.tally.good&bit(pos) != 0:
		case pos == 0:
			names = append(names, self)
		case l.owner != "": // else it is a coming owner, which has no vote
			names = append(names, cmp.Or(l.node, l.owner))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// outlook is what the decisions ask about nodes.
type outlook interface {
	Health(node string) route.Health
	Congested(node string) bool                       // this node's work waits for room there
	Progressing(node string, now time.Time) bool      // it may be busy, but gets on with what it stores
	HedgeDelay(node string, kind uint8) time.Duration // how long it may take to answer a request
	CanProxy(sender, node string) bool                // requests to node can go through sender
}

// miss notes that an owner cannot be called. If this node stands in, its own copy covers for
// the first one.
func (k *copies) miss(owner string) {
	if k.legs[0].owner == "" {
		k.legs[0].owner = owner
		return
	}
	k.legs = append(k.legs, leg{owner: owner})
}

// start begins with all nodes that can be called, and with fallbacks for owners that are
// missing or passed over. lost is how many missing owners nobody covers for.
func (k *copies) start(now time.Time, o outlook) (lost int) {
	k.expected = k.tally.voters
	for pos, l := range k.legs {
		if l.node == "" {
			if !k.replace(pos, now, o) {
				lost++
			}
			continue
		}
		if pos > 0 && l.owner != "" && o.Health(l.node) == route.Degraded {
			k.replace(pos, now, o)
		}
		k.ask(pos, now, o)
	}
	return lost
}

// ask notes that a node gets its copy now.
func (k *copies) ask(pos int, now time.Time, o outlook) {
	k.tally.ask(pos)
	switch l := &k.legs[pos]; {
	case len(k.waits) == 0:
	case l.hint:
		l.late = now.Add(o.HedgeDelay(l.node, wire.KindHint) + k.more)
	case l.through: // a longer way, and with a fallback's copy in its place the client's next command may miss the write
		l.late = now.Add(route.MaxHedgeDelay + k.more)
	default:
		l.late = now.Add(k.waits[pos] + k.more)
	}
}

// replace has a fallback cover for an owner that is no longer expected to store its copy, and
// reports whether one does.
func (k *copies) replace(pos int, now time.Time, o outlook) bool {
	k.expected &^= bit(pos)
	l := &k.legs[pos]
	if l.covered || l.owner == "" {
		return l.covered
	}
	l.covered = true // the fallback that covers may be the same node, asked once more
	if !k.cover(l.owner, now, o) {
		k.legs[pos].covered = false
		return false
	}
	return true
}

// cover has the next fallback keep the cells for owner, and reports whether there is one.
func (k *copies) cover(owner string, now time.Time, o outlook) bool {
	if !now.Before(k.over) {
		return false
	}
	pos := 0
	for pos == 0 && k.next < len(k.fallbacks) && len(k.legs) < route.MaxOwners {
		n := k.fallbacks[k.next]
		k.next++
		stands := o.Health(n)
		if n == k.legs[0].node || stands == route.Unreachable {
			continue
		}
		k.legs = append(k.legs, leg{node: n})
		if stands == route.Degraded {
			k.reserve = append(k.reserve, len(k.legs)-1)
		} else {
			pos = len(k.legs) - 1
		}
	}
	must := k.tally.votes(k.expected) < k.tally.need
	if pos == 0 && must && len(k.reserve) > 0 {
		pos, k.reserve = k.reserve[0], k.reserve[1:]
		k.tally.retry(pos)
	}
	if pos == 0 {
		return false
	}
	k.legs[pos] = leg{node: k.legs[pos].node, owner: owner, hint: true, must: must}
	k.tally.admit(pos)
	k.ask(pos, now, o)
	return true
}

// look has fallbacks cover for nodes that are late, while there is no quorum. It returns
// when to look again, at the latest at next.
func (k *copies) look(now, next time.Time, o outlook) time.Time {
	if k.result != pending || k.tally.outcome() == enough { // only awaited copies are missing
		return next
	}
	for waiting := k.tally.waiting(); waiting != 0; waiting &= waiting - 1 {
		pos := bits.TrailingZeros64(waiting)
		switch l := &k.legs[pos]; {
		case l.covered || l.owner == "" || l.late.IsZero():
		case now.Before(l.late):
			next = route.Earlier(next, l.late)
		case k.crowded(o): // more work for it would make everything later
			l.late = now.Add(route.FairWait)
			next = route.Earlier(next, l.late)
		default:
			l.late = time.Time{}
			if !k.detour(pos, now, o) {
				k.replace(pos, now, o)
			}
		}
	}
	return next
}

// crowded reports whether work of this node already waits for room at the next fallback.
// Then a late owner is late because all nodes are busy, and is only covered once it fails.
func (k *copies) crowded(o outlook) bool {
	for _, n := range k.fallbacks[k.next:] {
		if n != k.legs[0].node && o.Health(n) > route.Degraded {
			return o.Congested(n)
		}
	}
	return false
}

// retry reports whether a copy that failed is to be sent once more to the same node: this
// process was held up, or the answer has moved its clock.
func (k *copies) retry(pos int, err error, now time.Time, o outlook) bool {
	l := &k.legs[pos]
	late := route.CodeOf(err) == wire.CodeStale || errors.Is(err, peer.ErrLate)
	if !late || l.again || !now.Before(k.over) {
		return false
	}
	l.again = true
	k.tally.retry(pos)
	k.ask(pos, now, o)
	return true
}

// detour sends an owner's copy once more, through the node that has passed the write on, and
// reports whether that can be done.
func (k *copies) detour(pos int, now time.Time, o outlook) bool {
	l := &k.legs[pos]
	if pos == 0 || l.hint || l.through || l.covered || l.owner == "" || !now.Before(k.over) || !o.CanProxy(k.sender, l.owner) {
		return false
	}
	l.through = true
	k.tally.retry(pos)
	k.ask(pos, now, o)
	return true
}

// fail notes that a node has not stored its copy, and reports whether it may still get it, or a fallback covers.
func (k *copies) fail(pos int, err error, now time.Time, o outlook) (covered bool) {
	k.tally.answer(pos, false)
	if route.CodeOf(err) == 0 && k.detour(pos, now, o) {
		return true
	}
	if l := &k.legs[pos]; l.hint && !l.must && route.CodeOf(err) == wire.CodeHintsFull {
		k.reserve = append(k.reserve, pos)
	}
	return k.replace(pos, now, o)
}

// decide notes the outcome once it is known, and reports whether that is now. Where the
// quorum is missed, all voters that were asked have to answer first, because the caller is
// told how many nodes have stored the write.
func (k *copies) decide() (news bool) {
	now, waiting := k.tally.outcome(), k.tally.waiting()
	switch {
	case k.result != pending || now == pending,
		now == failed && waiting&k.tally.voters != 0,
		now == enough && waiting&k.awaited != 0:
		return false
	}
	k.result = now
	return true
}

// promising reports whether the quorum may still come although the time is over. It expects
// an answer from the local replica and from fallbacks, which may have been asked late, if
// they are busy with other work. It expects one from every owner that was asked: a silent
// one would have failed by now.
func (k *copies) promising(now time.Time, o outlook) bool {
	if k.result != pending {
		return true
	}
	t := k.tally
	for waiting := t.waiting(); waiting != 0; waiting &= waiting - 1 {
		pos := bits.TrailingZeros64(waiting)
		if l := &k.legs[pos]; pos > 0 && !l.hint || o.Progressing(l.node, now) {
			t.answer(pos, true)
		}
	}
	return t.outcome() == enough
}
