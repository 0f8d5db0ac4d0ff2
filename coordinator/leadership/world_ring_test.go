package leadership

import (
	"math/bits"
	"slices"
	"strings"
)

// This file has the world's nodes, rings and quorums.

// nodeID numbers the nodes, whose names are A, B and so on.
type nodeID uint8

const nodeNames = "ABCDE"

func idOf(name string) nodeID   { return nodeID(strings.Index(nodeNames, name)) }
func (n nodeID) String() string { return nodeNames[n : n+1] }

// set is a set of small numbers.
type set[T ~uint8 | ~uint16] uint8

type (
	nodeSet   = set[nodeID]
	slotSet   = set[uint16]
	updateSet = set[updateID]
)

func setOf[T ~uint8 | ~uint16](elements ...T) (s set[T]) {
	for _, e := range elements {
		s |= 1 << e
	}
	return s
}

func (s set[T]) has(e T) bool { return s&(1<<e) != 0 }
func (s set[T]) size() int    { return bits.OnesCount8(uint8(s)) }

func (s set[T]) all(yield func(T) bool) {
	for e := T(0); s>>e != 0; e++ {
		if s.has(e) && !yield(e) {
			return
		}
	}
}

// nodesOf returns the nodes in a string such as "ABC".
func nodesOf(names string) (s nodeSet) {
	for _, name := range names {
		s |= setOf(idOf(string(name)))
	}
	return s
}

func namesOf(s nodeSet) (names []string) {
	for n := range s.all {
		names = append(names, n.String())
	}
	return names
}

// testRing is a [Ring].
type testRing struct {
	members nodeSet
	groups  [maxSlots][2]nodeSet // the owners of each slot; the two groups differ while the slot changes owners
}

// ringOf returns a ring with the owners of each slot, such as "ABC". "ABC+ABD" is a joint quorum.
func ringOf(members string, owners ...string) testRing {
	r := testRing{members: nodesOf(members)}
	for slot := range r.groups {
		groups := strings.Split(owners[slot%len(owners)], "+")
		r.groups[slot] = [2]nodeSet{nodesOf(groups[0]), nodesOf(groups[len(groups)-1])}
	}
	return r
}

func (r testRing) ID() uint64                   { return fingerprint(r.groups) }
func (r testRing) Members() []string            { return namesOf(r.members) }
func (r testRing) NumSlots() int                { return maxSlots }
func (r testRing) Owners(slot uint16) []string  { return namesOf(r.ownersOf(slot)) }
func (r testRing) ownersOf(slot uint16) nodeSet { return r.groups[slot][0] | r.groups[slot][1] }

// isQuorum reports whether some nodes are a majority of each group of owners. By rule 2, fallbacks make up for the
// others if all of those are absent.
func (r testRing) isQuorum(slot uint16, nodes, absent nodeSet) bool {
	lacksMajority := func(group nodeSet) bool { return 2*(group&nodes).size() <= group.size() }
	return !slices.ContainsFunc(r.groups[slot][:], lacksMajority) || r.ownersOf(slot)&^nodes&^absent == 0
}

func (w *world) ringAt(n nodeID) testRing { return w.rings[w.nodes[n].ring] }

// committers returns the members that, in a node's view, may coordinate a transaction or hold its record. A failover asks
// only the members of one ring. So the model assumes that these are members in all rings in use, and that one that has
// joined has since learned what is revoked.
func (w *world) committers(n nodeID) nodeSet {
	if w.dropped.commitsAmongKnownMembers {
		return w.ringAt(n).members
	}
	return w.knownMembers() & (w.rings[0].members | w.introduced)
}

func (w *world) knownMembers() nodeSet {
	members := w.rings[w.newestRing].members
	for n := range w.all.all {
		members &= w.ringAt(n).members
	}
	return members
}

// introductionID is the ID of the failover by which a new member learns what is revoked.
const introductionID = maxUpdates + 1

func (w *world) introduce(m move) {
	w.introducing |= setOf(m.node)
	w.say("%v finds that all members know it", m.node)
	w.step(m.node, Connected{})
	w.step(m.node, Acquire{ID: introductionID})
}

// commitsAt reports whether one of some nodes coordinates a transaction, holds a record, or may yet get one.
func (w *world) commitsAt(nodes nodeSet) bool {
	for n := range nodes.all {
		involves := func(u *update, p plan) bool {
			return u.unasked.has(n) || p.coordinator == n && (u.isUnderWay() || u.unasked != 0)
		}
		if w.nodes[n].records != 0 || w.slotsWhere(involves) != 0 {
			return true
		}
	}
	return false
}

func (w *world) offerRingChanges(o *offers) {
	for n := range w.all.all {
		if w.nodes[n].ring < w.newestRing {
			o.add(!w.isIsolated(n), move{do: (*world).learnRing, node: n})
		}
	}
	if slices.ContainsFunc(w.plans, func(p plan) bool { return p.protocol != onePhase }) {
		for n := range (w.knownMembers() &^ w.rings[0].members &^ w.introducing).all {
			o.add(false, move{do: (*world).introduce, node: n})
		}
	}
	if w.mayPublishRing() {
		o.add(false, move{do: (*world).publishRing})
	}
}

// mayPublishRing is what the model assumes of a handover: it takes its next step once all nodes know the last, and the
// updates that began before that are over. A node leaves only when it has no part in any commit.
func (w *world) mayPublishRing() bool {
	for n := range w.all.all {
		if w.nodes[n].ring < w.newestRing {
			return false
		}
	}
	isOld := func(u update) bool { return u.isUnderWay() && u.ring < w.newestRing }
	if w.newestRing+1 == len(w.rings) || slices.ContainsFunc(w.updates[:], isOld) {
		return false
	}
	return !w.commitsAt(w.all &^ w.rings[w.newestRing+1].members)
}

// publishRing lets the nodes learn the next ring. Where that ends a joint quorum, the new owner has the data by now.
func (w *world) publishRing(move) {
	before := w.rings[w.newestRing]
	w.newestRing++
	for slot, groups := range before.groups {
		for to := range (groups[1] &^ groups[0]).all {
			for from := range groups[0].all {
				w.nodes[to].copies |= w.nodes[from].copies & w.updatesOf(uint16(slot))
			}
		}
	}
	w.say("ring %d is published", w.newestRing)
}

func (w *world) learnRing(m move) {
	w.nodes[m.node].ring = w.newestRing
	w.say("%v learns ring %d", m.node, w.newestRing)
	w.step(m.node, RingChanged{w.ringAt(m.node)})
}
