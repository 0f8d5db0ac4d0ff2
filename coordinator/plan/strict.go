package plan

import "slices"

// This file is rule 5. A run is commands in a row that need not wait for each other, although they keep their order.

// run says what all commands of a run have in common. The zero value is no run.
type run struct {
	slot       uint16
	hasOneSlot bool // rule 1 keeps their order
	onlyReads  bool // they are validated afterwards, like the read of rule 3
	leaderless bool // no reader could rely on their order
}

// runOf returns the run that consists of one command.
func runOf(own []Call) run {
	hasOtherSlot := func(c Call) bool { return c.Slot != own[0].Slot }
	return run{slot: own[0].Slot, hasOneSlot: !slices.ContainsFunc(own, hasOtherSlot), onlyReads: !own[0].Writes, leaderless: own[0].Leaderless}
}

// extend adds the commands of next to a run, and reports whether it still is one.
func (r *run) extend(next run) bool {
	r.hasOneSlot = r.hasOneSlot && next.hasOneSlot && r.slot == next.slot
	r.onlyReads = r.onlyReads && next.onlyReads
	r.leaderless = r.leaderless && next.leaderless
	return r.hasOneSlot || r.onlyReads || r.leaderless
}

// placeInOrder is placeCommand under Strict. It reports whether the command shares its wave with reads of other slots.
func (p *Planner) placeInOrder(own []Call) (sharesWithReads bool) {
	next, before := runOf(own), p.waves
	switch {
	case !p.run.extend(next):
		p.floor, p.run = p.waves, next
	case !p.run.leaderless:
		p.floor = max(p.floor, p.waves-1)
	}
	if p.placeCommand(own); p.waves > before {
		p.run = next
	}
	return p.run.onlyReads && !p.run.hasOneSlot
}
