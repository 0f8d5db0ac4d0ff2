package ring

import "slices"

// This file takes changes back: it cancels a leave, or a change of weight that is under way. The
// operator may do that because the new owners have no room. So it is not enough to give all members
// their former shares: nothing may wait any longer for a member to store what it does not hold yet.
//
// Only the targets of the arcs change. Slots that have been handed over come back as in a join, so it
// does not matter whether their former owners have dropped them.

// stay cancels a member's leave. Only that member issues the event, and only before it announces its
// own removal, so the two are never concurrent (invariant: a cancelled leave stays cancelled).
func (s *state) stay(m int16, e *Event) {
	member := &s.members[m]
	if !member.Leaving || s.layout.size() >= maxMembers {
		return
	}
	member.Leaving, member.Replaced = false, false
	s.layout.markBack(m)
	s.layout.register(m, member.Weight, s.zone(member.Zone))
	s.rewind()
	s.layout.redistribute()
	s.skipDownMembers(e)
	s.retarget(e.ID)
}

// rewind gives each ring partition back to the members that hold it, so that the next redistribution
// starts from where the data is. Tokens need no such help: the same tokens give the same table.
func (s *state) rewind() {
	s.rewound = true
	l := s.layout
	if l.tokenRing != nil || l.size() <= l.n {
		return
	}
	b := newBalancer(l)
	for p := range l.partitions() {
		holders, positions := s.holders(p), l.positions(p)
		for _, holder := range holders {
			i := slices.IndexFunc(positions, func(m int16) bool { return !slices.Contains(holders, m) })
			if i >= 0 && !slices.Contains(positions, holder) {
				b.transfer(p, i, holder)
			}
		}
	}
}

// abandonHandovers ends the wait for members that are no longer to own an arc: their disks may be too
// full to confirm. This also covers a handover that began before its issuer knew of the rewind.
func (s *state) abandonHandovers(a *arc) {
	if !s.rewound {
		return
	}
	for _, g := range a.groups {
		for _, m := range g.waits {
			if !slices.Contains(a.target, m) {
				a.stopWaitingFor(m)
			}
		}
	}
}
