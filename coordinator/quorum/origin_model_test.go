package quorum

import (
	"math/bits"
	"testing"
)

// This file is an exhaustive model of one INCR at a slot's leader, with N = 3 and R = W = 2. It
// races with a SET that any owner coordinates, and with an INCR at the previous leader. Any one
// node may freeze at any time.

// writeSet is the writes that a replica holds.
type writeSet uint8

const (
	blindSet writeSet = 1 << iota
	rivalIncr
)

func (s writeSet) covers(other writeSet) bool { return other&^s == 0 }

// Nodes of the model are 0, 1 and 2.
const (
	modelLeader = 0
	modelNodes  = 3
	nobody      = -1
)

type incrPhase uint8

const (
	incrUnsent      incrPhase = iota
	incrSent                  // by its origin, which may be the leader
	incrReading               // the leader waits for the quorum read
	incrConditional           // the leader waits for an owner to accept the result
	incrDone
)

// incrState is one state of the model.
type incrState struct {
	holds  [modelNodes]writeSet
	begun  writeSet
	acked  writeSet
	frozen int

	phase     incrPhase
	origin    int
	digest    writeSet // what the origin held when it sent the INCR
	mustSee   writeSet
	ranOn     writeSet // what the leader held when it ran the INCR
	refusedBy uint8    // the owners that have refused the conditional write, as a bit set
}

// incrProtocol is a way to run the INCR.
type incrProtocol struct {
	skipsRead func(s incrState) bool
	// conditional replaces the read. The leader sends its result at once, and an owner stores it
	// only if it has nothing that the leader lacked. If both refuse, the leader starts over.
	conditional bool
	// setAwaitsLeader: a SET is acknowledged only once the leader has it.
	setAwaitsLeader bool
}

// What the model can find.
const (
	noViolation    = "no violation"
	ignoresWrite   = "the INCR ignores an acknowledged write"
	waitsForFrozen = "a command waits for the frozen node"
)

func TestLeaderMustAskOrHaveADigest(t *testing.T) {
	t.Parallel()
	never := func(incrState) bool { return false }
	forwarded := func(s incrState) bool { return s.origin != modelLeader }
	covered := func(s incrState) bool { return s.holds[modelLeader].covers(s.digest) }
	sameLeader := func(s incrState) bool { return s.begun&rivalIncr == 0 }
	all := func(clauses ...func(incrState) bool) func(incrState) bool {
		return func(s incrState) bool {
			for _, holds := range clauses {
				if !holds(s) {
					return false
				}
			}
			return true
		}
	}
	for _, c := range []struct {
		name     string
		protocol incrProtocol
		want     string
	}{
		{"always read", incrProtocol{skipsRead: never}, noViolation},
		{"the origin's digest", incrProtocol{skipsRead: all(forwarded, covered, sameLeader)}, noViolation},
		{"the leader's own digest", incrProtocol{skipsRead: all(covered, sameLeader)}, ignoresWrite},
		{"any digest", incrProtocol{skipsRead: all(forwarded, sameLeader)}, ignoresWrite},
		{"a digest from before a change of leader", incrProtocol{skipsRead: all(forwarded, covered)}, ignoresWrite},
		{"leadership alone", incrProtocol{skipsRead: sameLeader}, ignoresWrite},
		{"every SET reaches the leader", incrProtocol{skipsRead: sameLeader, setAwaitsLeader: true}, waitsForFrozen},
		{"ask and replicate in one round", incrProtocol{skipsRead: never, conditional: true}, waitsForFrozen},
	} {
		if got := c.protocol.explore(); got != c.want {
			t.Errorf("%s: %s, want: %s", c.name, got, c.want)
		}
	}
}

// explore visits all reachable states, and returns the worst that it finds.
func (p incrProtocol) explore() string {
	found, seen := noViolation, map[incrState]bool{}
	for todo := []incrState{{frozen: nobody}}; len(todo) > 0; todo = todo[1:] {
		s := todo[0]
		if seen[s] {
			continue
		}
		seen[s] = true
		if s.phase == incrDone && !s.ranOn.covers(s.mustSee) {
			return ignoresWrite
		}
		next := append(p.otherSteps(s), p.incrSteps(s)...)
		failsOver := s.frozen == modelLeader // the next leader runs the INCR
		if len(next) == 0 && (s.acked&blindSet == 0 || s.phase != incrDone && !failsOver) {
			found = waitsForFrozen
		}
		todo = append(todo, next...)
	}
	return found
}

// otherSteps returns the states in which one more node has stored another write, or has frozen.
func (p incrProtocol) otherSteps(s incrState) (next []incrState) {
	for node := range modelNodes {
		if s.frozen == nobody {
			n := s
			n.frozen = node
			next = append(next, n)
		}
		for _, w := range []writeSet{blindSet, rivalIncr} {
			excluded := w == rivalIncr && s.begun&w == 0 && s.phase > incrSent // by leadership
			if node != s.frozen && s.holds[node]&w == 0 && !excluded {
				next = append(next, p.storeWrite(s, node, w))
			}
		}
	}
	return next
}

// storeWrite has a node store writes, and acknowledges those that have their quorum.
func (p incrProtocol) storeWrite(s incrState, node int, w writeSet) incrState {
	s.holds[node] |= w
	s.begun |= w
	s.acked = s.holds[0]&s.holds[1] | s.holds[0]&s.holds[2] | s.holds[1]&s.holds[2]
	if p.setAwaitsLeader {
		s.acked &= s.holds[modelLeader] | rivalIncr
	}
	return s
}

// incrSteps returns the states in which the INCR has got one step further.
func (p incrProtocol) incrSteps(s incrState) (next []incrState) {
	for node := range modelNodes {
		if node == s.frozen || s.phase != incrUnsent && s.frozen == modelLeader {
			continue
		}
		n := s
		switch {
		case s.phase == incrUnsent:
			n.phase, n.origin, n.digest, n.mustSee = incrSent, node, s.holds[node], s.acked
		case s.phase == incrSent && node == modelLeader && s.acked.covers(s.begun&rivalIncr):
			n = p.beginIncr(s)
		case s.phase == incrReading && node != modelLeader:
			n = p.storeWrite(s, modelLeader, s.holds[node])
			n.phase, n.ranOn = incrDone, n.holds[modelLeader]
		case s.phase == incrConditional && node != modelLeader && s.refusedBy&(1<<node) == 0:
			if s.ranOn.covers(s.holds[node]) {
				n.phase = incrDone
			} else if n.refusedBy |= 1 << node; bits.OnesCount8(n.refusedBy) == modelNodes-1 {
				n.phase = incrReading
			}
		default:
			continue
		}
		next = append(next, n)
	}
	return next
}

// beginIncr is the leader's step once the previous leader has finished, and granted it the slot.
func (p incrProtocol) beginIncr(s incrState) incrState {
	s.mustSee |= s.acked & rivalIncr
	s.ranOn = s.holds[modelLeader]
	switch {
	case p.skipsRead(s):
		s.phase = incrDone
	case p.conditional:
		s.phase = incrConditional
	default:
		s.phase = incrReading
	}
	return s
}
