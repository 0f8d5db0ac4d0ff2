package ring

import "slices"

// Transition is a change that has to wait until one site has all writes that others have taken. Their
// members take the steps in order, and announce each with a [Progress] event. A step begins when all
// members have announced the previous one. Then any member of To ends the transition with [Complete].
type Transition struct {
	ID   EventID // the event that began it
	Kind Kind    // AddSite: To is loading; SetHome: a home moves to To; RemoveSite: From is leaving
	From []*Ring
	To   *Ring
	// MinMembers is how many members To needs before the transition begins.
	MinMembers int

	progress
}

// Step is what a member announces with a [Progress] event.
type Step uint8

// The steps of a transition, and those of a [Suspension]: Closed and Sealed.
const (
	Closed  Step = iota + 1 // the member knows of the change, and the writes that it began earlier have ended
	Drained                 // it has given its hints, strays and commit records to the owners in its site
	Fetched                 // it has all that the other sites hold of the slots whose first owner it is
	Copied                  // it has all that the first owners hold of its other slots
	Sealed                  // it has begun an incarnation whose writes have reached no site that is away
)

// progress is what the members have announced of a transition or a suspension.
type progress struct {
	// epoch is a digest of all that the steps rely on. Steps that were taken in another epoch do not count.
	epoch uint64
	marks map[uint64]*SiteEvent // the latest of each actor
}

// announce returns the event with which a member announces a step of the change since.
func (p *progress) announce(since EventID, by Member, step Step) Event {
	return Event{Kind: Progress, By: by.Actor, Since: since, Of: &SiteEvent{Step: step, Epoch: p.epoch}}
}

// behind returns the names of the sites' members that have not announced a step.
func (p *progress) behind(step Step, sites ...*Ring) (names []string) {
	for _, m := range MembersOf(sites) {
		if mark := p.marks[m.Actor]; mark == nil || mark.Epoch != p.epoch || mark.Step < step {
			names = append(names, m.Name)
		}
	}
	return names
}

// Transitions returns the transitions that are not complete, the oldest first.
func (r *Ring) Transitions() []*Transition {
	if r == nil {
		return nil
	}
	return r.all.transitions
}

// CanBegin reports whether To has enough members, and no slot is changing its owners. Otherwise a
// new owner could get its slots from one that has not caught up yet.
func (t *Transition) CanBegin() bool {
	return len(t.To.members) >= max(t.MinMembers, 1) && !t.To.Changing() && !slices.ContainsFunc(t.From, (*Ring).Changing)
}

// Next returns the step that is due, and the members that have yet to announce it. If there are none,
// the transition can be completed.
func (t *Transition) Next() (step Step, members []string) {
	for step = Closed; step <= Copied; step++ {
		sites := t.From
		if step >= Fetched {
			sites = []*Ring{t.To}
		}
		if members = t.behind(step, sites...); len(members) > 0 {
			break
		}
	}
	return step, members
}

// Announce returns the event with which a member announces a step.
func (t *Transition) Announce(by Member, step Step) Event { return t.announce(t.ID, by, step) }
