package ring

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Suspension is a time in which some sites go on without the others: no cell passes between the two
// groups. Once its members have announced [Closed] and then [Sealed], they alone may collect the
// tombstones of keys that were born since, because no other site has seen them.
type Suspension struct {
	ID    EventID
	Since hlc.Timestamp
	Sites []*Ring // those that go on
	// Held: an operator has asked for it, so it does not end when the other sites answer again.
	Held bool

	progress
}

// Suspensions returns those that have not ended, of all sites, the oldest first.
func (r *Ring) Suspensions() []*Suspension {
	if r == nil {
		return nil
	}
	return r.all.suspensions
}

// Separates reports whether one of two sites goes on without the other.
func (s *Suspension) Separates(a, b *Ring) bool {
	return slices.Contains(s.Sites, a) != slices.Contains(s.Sites, b)
}

// IsLinked reports whether cells may pass between this site and another one.
func (r *Ring) IsLinked(other *Ring) bool {
	return !slices.ContainsFunc(r.Suspensions(), func(s *Suspension) bool { return s.Separates(r, other) })
}

// Scope is the sites whose members have to agree that a dead cell may be dropped.
type Scope struct {
	Sites []*Ring
	// Suspension is set if other sites are left out. Only cells that have never left may then be dropped.
	Suspension *Suspension
}

// Scope returns the sites of this site's latest suspension, or else all sites.
func (r *Ring) Scope() Scope {
	for _, s := range slices.Backward(r.Suspensions()) {
		if slices.Contains(s.Sites, r) {
			return Scope{s.Sites, s}
		}
	}
	return Scope{Sites: r.Sites()}
}

// Owners returns a slot's owners in all sites of the scope.
func (s Scope) Owners(slot uint16) []string {
	owners := slices.Clip(s.Sites[0].Lookup(slot).Owners)
	for _, site := range s.Sites[1:] {
		owners = append(owners, site.Lookup(slot).Owners...)
	}
	return owners
}

// Covers reports whether no site outside the scope can hold a part of a cell: all writes that the
// cell has seen are of sealed incarnations, and its clocks were never truncated (invariant: no
// resurrection).
func (s Scope) Covers(c *version.Cell) bool {
	if s.Suspension == nil {
		return true
	}
	actors := c.Actors()
	return !slices.ContainsFunc(actors, func(a vclock.Actor) bool {
		seal := s.Suspension.marks[a.ID]
		return seal == nil || seal.Epoch != s.Suspension.epoch || seal.Step != Sealed || a.Inc < seal.Incarnation || len(actors) >= seal.ClockMax
	})
}

// Next returns the step that is due, and the members that have yet to announce it; none once all
// are sealed.
func (s *Suspension) Next() (step Step, members []string) {
	if members = s.behind(Closed, s.Sites...); len(members) > 0 {
		return Closed, members
	}
	return Sealed, s.behind(Sealed, s.Sites...)
}

// Close returns the event with which a member announces that it sends no cell to other sites any more.
func (s *Suspension) Close(by Member) Event { return s.announce(s.ID, by, Closed) }

// Seal returns the event with which a member announces its new incarnation. It truncates no clock
// below clockMax pairs.
func (s *Suspension) Seal(by Member, incarnation uint32, clockMax int) Event {
	e := s.announce(s.ID, by, Sealed)
	e.Of.Incarnation, e.Of.ClockMax = incarnation, clockMax
	return e
}
