package ring

import "slices"

// arc is a run of neighbouring slots of one ring partition that have changed together. It is
// the state machine of a handover: the last phase of rebalancing, in which a quorum must hold
// among both the old and the new owners (antientropy/rebalance_handover.go has the steps).
// Copies of an arc share the contents of its slices, so the slices are never changed in place.
type arc struct {
	lo, hi  uint16
	groups  []group        // the current owners; a quorum has to hold in each group
	target  []int16        // the owners that it should have; shared by arcs, never changed
	pending []pendingOwner // members of target that are in no group, in target's order
}

// group is a set of members that became owners of an arc together.
type group struct {
	id       EventID // the event that made it
	owners   []int16 // clockwise
	width    int     // how many owners there were before any was removed, or lost its data
	replaces []EventID
	waits    []int16 // owners that have not confirmed the group; the replaced groups stay until all have
}

// pendingOwner is a member that an event has assigned an arc to, and that does not own it yet.
type pendingOwner struct {
	member int16
	since  EventID
	ready  bool
}

// owns reports whether a member is in a group.
func (a *arc) owns(m int16) bool {
	return slices.ContainsFunc(a.groups, func(g group) bool { return slices.Contains(g.owners, m) })
}

// unconfirmed reports whether a handover still waits for an owner.
func (a *arc) unconfirmed() bool {
	return slices.ContainsFunc(a.groups, func(g group) bool { return len(g.waits) > 0 })
}

// stillPulling reports whether a pending owner does not hold the slots yet.
func (a *arc) stillPulling() bool {
	return slices.ContainsFunc(a.pending, func(c pendingOwner) bool { return !c.ready })
}

// atTarget reports whether the owners are exactly the members of the target.
func (a *arc) atTarget() bool {
	if len(a.groups) != 1 || len(a.groups[0].waits) > 0 || a.groups[0].width != len(a.target) {
		return false
	}
	return len(a.groups[0].owners) == len(a.target) && len(a.pending) == 0
}

// setTarget sets the arc's target. Members that are pending owners already keep their progress.
// New ones are pending since the event.
func (a *arc) setTarget(target []int16, event EventID, staged bool) {
	a.target = target
	was := a.pending
	a.pending = nil
	for _, m := range target {
		if a.owns(m) {
			continue
		}
		c := pendingOwner{member: m, since: event}
		if i := slices.IndexFunc(was, func(c pendingOwner) bool { return c.member == m }); i >= 0 {
			c = was[i]
		}
		a.pending = append(a.pending, c)
	}
	a.adoptTargetIfFree(event, staged)
}

// adoptTargetIfFree makes the target the owners at once if no data has to move: only the order
// of the owners changes, or no owner is left that could hold data. Without handovers (staged is
// false), it also does so as soon as all pending owners are ready.
func (a *arc) adoptTargetIfFree(event EventID, staged bool) {
	switch {
	case len(a.groups) == 0 || !staged && !a.stillPulling():
		a.groups, a.pending = []group{{id: event, owners: a.target, width: len(a.target)}}, nil
	case a.atTarget():
		g := a.groups[0]
		g.owners = a.target
		a.groups = []group{g}
	}
}

// dropMember takes a member out, until setTarget sets a new target. A handover that waited only
// for this member replaces no groups: the next handover does.
func (a *arc) dropMember(m int16) {
	if !a.owns(m) && !slices.Contains(a.target, m) {
		return
	}
	a.target = nil
	a.pending = slices.DeleteFunc(slices.Clone(a.pending), func(c pendingOwner) bool { return c.member == m })
	var groups []group
	for _, g := range a.groups {
		is := func(o int16) bool { return o == m }
		g.owners = slices.DeleteFunc(slices.Clone(g.owners), is)
		g.waits = slices.DeleteFunc(slices.Clone(g.waits), is)
		if len(g.owners) > 0 {
			groups = append(groups, g)
		}
	}
	a.groups = groups
	a.confirmIfNoSource()
}

// confirmIfNoSource treats all handovers as confirmed if no confirmed group is left to compare
// with.
func (a *arc) confirmIfNoSource() {
	if slices.ContainsFunc(a.groups, func(g group) bool { return len(g.waits) == 0 }) {
		return
	}
	a.groups = slices.Clone(a.groups)
	for i := range a.groups {
		a.groups[i].waits = nil
	}
}

// stopWaitingFor ends the wait for a member that may be dead. The handovers that waited for it
// replace no groups any more: the next handover does.
func (a *arc) stopWaitingFor(m int16) {
	a.groups = slices.Clone(a.groups)
	for i := range a.groups {
		if g := &a.groups[i]; slices.Contains(g.waits, m) {
			g.waits, g.replaces = nil, nil
		}
	}
}

// addGroup begins a handover.
func (a *arc) addGroup(g group) {
	a.groups = append(slices.Clip(a.groups), g)
	a.confirmIfNoSource()
	a.pending = slices.DeleteFunc(slices.Clone(a.pending), func(c pendingOwner) bool { return a.owns(c.member) })
}

// ready applies a member's Ready event. From a pending owner, the event means that the member
// holds the arc's slots. During a handover, it means that the member is in sync with the old
// owners.
func (a *arc) ready(m int16, e *Event, staged bool) {
	for i, c := range a.pending {
		if c.member == m && c.since == e.Since {
			a.pending = slices.Clone(a.pending)
			a.pending[i].ready = true
			a.adoptTargetIfFree(e.ID, staged)
			return
		}
	}
	for i := range a.groups {
		g := a.groups[i]
		if g.id != e.Since || !slices.Contains(g.waits, m) {
			continue
		}
		g.waits = slices.DeleteFunc(slices.Clone(g.waits), func(w int16) bool { return w == m })
		a.groups = slices.Clone(a.groups)
		a.groups[i] = g
		if len(g.waits) == 0 {
			a.groups = slices.DeleteFunc(a.groups, func(o group) bool { return slices.Contains(g.replaces, o.id) })
			a.setTarget(a.target, e.ID, staged)
		}
		return
	}
}

// nextMove returns the handover that has to begin for the arc, if any. Members are given by
// their numbers.
func (a *arc) nextMove() (owners []int16, waits uint16, replaces []EventID, ok bool) {
	if len(a.target) == 0 || a.atTarget() || a.unconfirmed() || a.stillPulling() {
		return nil, 0, nil, false
	}
	for _, g := range a.groups {
		replaces = append(replaces, g.id)
	}
	for i, m := range a.target {
		if slices.ContainsFunc(a.groups, func(g group) bool { return !slices.Contains(g.owners, m) }) {
			waits |= 1 << i
		}
	}
	if waits == 0 { // the group only shrinks, and each remaining owner may lack something
		waits = 1<<len(a.target) - 1
	}
	return a.target, waits, replaces, true
}
