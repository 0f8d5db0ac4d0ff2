package ring

import "slices"

// This file makes sure that enough members stay. Operators may ask different members at the
// same moment, or on two sides of a network partition, to let a node leave: each request alone
// leaves enough members, but both together do not.

// leaver is a member that was asked to leave, and how many members have to stay if it does.
type leaver struct {
	member     int16
	minMembers int
}

// leave gives a member's slots to the other members, unless too few would stay. A repeated
// leave reassigns the slots that went to members that are now down.
func (s *state) leave(m int16, e *Event) {
	if !s.members[m].Leaving {
		if s.layout.size() <= max(e.MinMembers, 1) {
			return
		}
		s.members[m].Leaving = true
		s.layout.remove(m)
	}
	s.leavers = slices.DeleteFunc(s.leavers, func(p leaver) bool { return p.member == m })
	s.leavers = append(s.leavers, leaver{m, e.MinMembers})
	s.skipDownMembers(e)
	s.retarget(e.ID)
}

// cancelLeaves cancels leaves, the latest first, while fewer than minMembers members stay.
func (s *state) cancelLeaves(minMembers int) {
	for i := len(s.leavers) - 1; i >= 0 && s.layout.size() < minMembers; i-- {
		p := s.leavers[i]
		m := &s.members[p.member]
		if !m.Leaving || m.Replaced || p.minMembers <= s.layout.size() {
			continue
		}
		m.Leaving = false
		s.layout.add(p.member, m.Weight, s.zone(m.Zone))
	}
}

// skipDownMembers reassigns the slots that this event, or an earlier one, gave to members that
// are down. Otherwise no data would move before these members are back.
func (s *state) skipDownMembers(e *Event) {
	var down []int16
	for _, id := range e.Down {
		if m := s.memberByActor(id); m >= 0 {
			down = append(down, m)
		}
	}
	if len(down) == 0 {
		return
	}
	s.layout.skipDownMembers(down)
	size := Slots / s.config.Partitions
	for i := range s.arcs {
		a := &s.arcs[i]
		for _, m := range down {
			if !slices.Contains(s.layout.owners(int(a.lo)/size), m) {
				a.stopWaitingFor(m)
			}
		}
	}
}

// skipDownMembers takes ring partitions from members that are down and do not hold the data
// yet. It prefers new owners that hold the data, and then those furthest below their targets.
func (l *layout) skipDownMembers(down []int16) {
	if l.size() <= l.n || l.holders == nil {
		return
	}
	l.skipped = append(l.skipped, down...)
	if l.tokenRing != nil {
		l.tokenRing.skipDownMembers(l, down)
		return
	}
	b := newBalancer(l)
	for m, target := range l.targets(l.shares()) {
		b.surplus[m] = l.members[m].load - target
	}
	for p := range l.partitions() {
		for i, from := range l.positions(p) {
			if !slices.Contains(down, from) {
				continue
			}
			holders := l.holders(p)
			if slices.Contains(holders, from) {
				continue
			}
			to := int16(noMember)
			for m := range l.members {
				m := int16(m)
				if !l.has(m) || slices.Contains(down, m) || !b.canTransfer(p, i, m) {
					continue
				}
				if to == noMember || b.betterTaker(m, to, holders) {
					to = m
				}
			}
			if to != noMember {
				b.transfer(p, i, to)
			}
		}
	}
	l.balanceFirstOwners()
}

// lacksShare reports whether a member has less than half of its share, because it was skipped
// while it was down. A member with more than half waits for the next ring change: otherwise the
// data that other members have received by now would move a second time.
func (l *layout) lacksShare(m int16) bool {
	return slices.Contains(l.skipped, m) && l.has(m) && 2*l.members[m].load*shareUnit < l.shares()[m]
}

// BackEvent returns the event with which a member announces that it is back, if it was down
// when other members left. Without this event the member might own nothing for good, because no
// other ring change may follow. There is no such event if the member was not skipped.
func (r *Ring) BackEvent(name string) (Event, bool) {
	m, _ := r.Member(name)
	switch {
	case m.lacksShare: // rebalancing gives it its share, and moves nothing else
		return Event{Kind: Set, Name: name, By: m.Actor, Weight: m.Weight, Zone: m.Zone}, true
	case m.markedDown: // the next ring change may assign it slots again
		return Event{Kind: Ready, Name: name}, true
	}
	return Event{}, false
}

// betterTaker reports whether member m should take a ring partition rather than the other one.
func (b *balancer) betterTaker(m, than int16, holders []int16) bool {
	if has := slices.Contains(holders, m); has != slices.Contains(holders, than) {
		return has
	}
	return b.surplus[m] < b.surplus[than]
}
