package leadership

import (
	"maps"
	"math"
	"slices"
)

// This file knows who may lead a slot: its owners, and the outsiders. Nodes learn of a new ring at different times, but
// their rings share owners. So each grant names the contenders that its sender knows, and the claim asks those too.

// Ring is who owns the slots. It is immutable.
type Ring interface {
	ID() uint64 // is the same for rings with the same owners
	Members() []string
	NumSlots() int
	Owners(slot uint16) []string
}

type contenders struct {
	ring      Ring // nil: not known yet
	outsiders map[string]outsider
	granted   map[string]Epoch // the last epoch in which a node is known to have been granted a slot
}

// outsider is a node that may lead slots which it does not own in this node's ring. It has owned them, has a newer ring,
// or is a fallback coordinator.
type outsider struct {
	slots Slots
	idle  bool // it has got no slot since the last [Recall]
}

func (s *contenders) members() []string {
	if s.ring == nil {
		return nil
	}
	return s.ring.Members()
}

func (s *contenders) hasLeft(member string) bool { return !slices.Contains(s.members(), member) }

func (s *contenders) owners(slot uint16) []string {
	if s.ring == nil {
		return nil
	}
	return s.ring.Owners(slot)
}

// of returns the nodes that may lead one of some slots, in order. This node may be among them.
func (s *contenders) of(slots Slots) (nodes []string) {
	for node, o := range s.outsiders {
		if o.slots.overlaps(slots) {
			nodes = append(nodes, node)
		}
	}
	for _, slot := range slots {
		for _, owner := range s.owners(slot) {
			if !slices.Contains(nodes, owner) {
				nodes = append(nodes, owner)
			}
		}
	}
	slices.Sort(nodes)
	return nodes
}

func (s *contenders) withEpochs(slots Slots) (all []NodeEpoch) {
	for _, node := range s.of(slots) {
		all = append(all, NodeEpoch{node, s.granted[node]})
	}
	return all
}

// learnContenders takes the contenders that an answer names, and returns their names.
func (m *Machine) learnContenders(named []NodeEpoch) (nodes []string) {
	for _, contender := range named {
		if contender.Node != m.self {
			m.noteGrant(contender.Node, contender.Epoch)
			nodes = append(nodes, contender.Node)
		}
	}
	return nodes
}

// noteGrant records that a node may lead in some epoch, which no earlier failover has covered.
func (m *Machine) noteGrant(node string, epoch Epoch) {
	if epoch > m.contenders.granted[node] {
		m.contenders.granted[node] = epoch
		m.hearEpoch(node, epoch)
		delete(m.failovers.fenced, node)
	}
}

// addOutsider records that a node may lead some slots, as far as it does not own them.
func (s *contenders) addOutsider(node string, slots Slots) {
	foreign := slots.Where(func(slot uint16) bool { return !slices.Contains(s.owners(slot), node) })
	if len(foreign) > 0 {
		s.outsiders[node] = outsider{slots: SlotsOf(s.outsiders[node].slots, foreign)}
	}
}

func (s *contenders) forgetOutsider(node string) {
	if s.outsiders[node].idle {
		delete(s.outsiders, node)
	}
}

// RingChanged gives the machine its first ring, or the next one.
type RingChanged struct{ Ring Ring }

func (e RingChanged) apply(m *Machine) {
	before := m.contenders
	m.contenders.ring, m.contenders.outsiders = e.Ring, map[string]outsider{}
	for node, o := range before.outsiders {
		m.contenders.addOutsider(node, o.slots)
	}
	lost := map[string]Slots{}
	for slot := range uint16(e.Ring.NumSlots()) {
		was, now := before.owners(slot), e.Ring.Owners(slot)
		for _, node := range was {
			if node != m.self && !slices.Contains(now, node) && (slices.Contains(was, m.self) || slices.Contains(now, m.self)) {
				lost[node] = append(lost[node], slot)
			}
		}
	}
	for node, slots := range lost {
		m.contenders.addOutsider(node, slots)
	}
	former := slices.Collect(maps.Keys(lost))
	if before.ring == nil { // an earlier process may have known of any
		former = without(e.Ring.Members(), m.self)
	}
	m.addFormerOwners(former)
	if before.ring == nil || before.ring.ID() != e.Ring.ID() {
		m.presumePromises(e.Ring.Members())
	}
	if !slices.Equal(before.members(), e.Ring.Members()) {
		clear(m.failovers.fenced) // a new member has revoked nothing
	}
	if slices.ContainsFunc(before.members(), m.contenders.hasLeft) { // no barrier finds out whether it has abandoned a commit
		m.failovers.needsRecovery = true
	}
	m.resign()
}

// Recall comes every few seconds. It has each idle outsider give up its slots, so that claims need not ask it for ever.
type Recall struct{}

func (Recall) apply(m *Machine) {
	if slices.ContainsFunc(m.rounds, func(r *round) bool { return r.Kind == KindRecall }) {
		return
	}
	for _, node := range slices.Sorted(maps.Keys(m.contenders.outsiders)) {
		o := m.contenders.outsiders[node]
		m.contenders.outsiders[node] = outsider{o.slots, true}
		if o.idle {
			m.ask(m.newRound(0, Message{Kind: KindRecall, Subject: node, Slots: o.slots, Since: math.MaxInt64}), node)
		}
	}
}
