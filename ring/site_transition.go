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
	// needsAdmission: the transition ends with the step Admitted. Its event says so, in the field Step.
	needsAdmission bool

	progress
}

// Step is what a member announces with a [Progress] event.
type Step uint8

// The steps of a transition, and those of a [Suspension]: Closed and Sealed.
const (
	Closed   Step = iota + 1 // the member knows of the change, and the writes that it began earlier have ended
	Drained                  // it has given its hints, strays and commit records to the owners in its site
	Fetched                  // it has all that the other sites hold of the slots whose first owner it is
	Copied                   // it has all that the first owners hold of its other slots
	Sealed                   // it has begun an incarnation whose writes have reached no site that is away
	Admitted                 // it lets the new site open, and no longer takes it for one without writes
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
			return step, members
		}
	}
	if t.needsAdmission {
		members = t.behind(Admitted, t.From...)
	}
	return Admitted, members
}

// MayBeComplete reports whether To may have completed the transition, although the history h, of a member of
// From, does not say so yet. It cannot before that member has announced the last step that From takes. A step
// of an earlier epoch counts too, because To may still be in that epoch.
func (t *Transition) MayBeComplete(h *History) bool {
	last := Drained
	if t.needsAdmission {
		last = Admitted
	}
	for _, mark := range t.marks { // their events may have been compacted
		if mark.Step >= last {
			return true
		}
	}
	return slices.ContainsFunc(h.Events(), func(e Event) bool { return e.Kind == Progress && e.Since == t.ID && e.Of.Step >= last })
}

// IsCurrentIn reports whether the steps of the transition still count in a later ring.
func (t *Transition) IsCurrentIn(r *Ring) bool {
	return slices.ContainsFunc(r.Transitions(), func(later *Transition) bool { return later.ID == t.ID && later.epoch == t.epoch })
}

// Announce returns the event with which a member announces a step.
func (t *Transition) Announce(by Member, step Step) Event { return t.announce(t.ID, by, step) }
