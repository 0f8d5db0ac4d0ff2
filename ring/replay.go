package ring

import (
	"maps"
	"math/bits"
	"slices"
	"strings"
)

// Replay returns the ring that the history gives for its first site; [Ring.Sites] has the others.
// Events that make no sense are ignored, so
// that all nodes ignore the same. It only fails if no ring can be made of h at all, with
// [ErrNoCluster], [ErrBadConfig] or [ErrBadHistory].
func Replay(h *History) (*Ring, error) {
	s, err := h.replayFirst(h.Len())
	if err != nil {
		return nil, err
	}
	return s.ring(), nil
}

// applyEvents applies events to a state. If s is nil, the first usable Found event makes a new
// state.
func applyEvents(s *cluster, events []Event) (*cluster, error) {
	err := ErrNoCluster
	for i := range events {
		e := &events[i]
		switch {
		case s != nil:
			s.apply(e)
		case e.Kind == Found:
			if bad := e.Config.Validate(); bad != nil {
				err = bad
				continue
			}
			s = newCluster(*e.Config)
		}
	}
	if s == nil {
		return nil, err
	}
	return s, nil
}

// state is the result of a replay so far, for one site.
type state struct {
	site       site
	joins      uint64 // a digest of its Join events
	lostSlots  bool   // the last event has left some slots without an owner that holds their data
	config     Config
	layout     *layout
	members    []Member // by their numbers, in the order of their joins; if gone, without a name
	zones      map[string]int
	successors map[string]string // new node → the member that it replaces as soon as it joins
	removed    map[uint64]Removal
	arcs       []arc // all slots, in order
	// staged: owners change by handovers, in steps that everybody confirms. In a cluster with
	// LayoutClockwise, this begins with the first event other than Join or Ready.
	staged bool
	// leavers are the members that were asked to leave, in that order.
	leavers []leaver
	// rewound: some event has rewound the layout, so all members know the rules of rewind.go.
	rewound bool
}

func newState(c Config) *state {
	s := &state{
		config: c, layout: newLayout(c), arcs: make([]arc, c.Partitions), staged: c.Layout != LayoutClockwise,
		zones: map[string]int{}, successors: map[string]string{}, removed: map[uint64]Removal{},
	}
	size := Slots / c.Partitions
	for p := range s.arcs {
		s.arcs[p] = arc{lo: uint16(p * size), hi: uint16(p*size + size - 1)}
	}
	s.layout.holders, s.layout.seed = s.holders, s.seed
	return s
}

// seed returns the number that decides where a member's tokens are.
func (s *state) seed(m int16) uint64 { return uint64(s.members[m].seed) }

// holders returns the members that are known to hold all slots of a ring partition. A member
// that is only in unconfirmed groups is not one of them.
func (s *state) holders(p int) []int16 {
	size := Slots / s.config.Partitions
	var all []int16
	for i := s.arcAt(uint16(p * size)); i < len(s.arcs) && int(s.arcs[i].lo)/size == p; i++ {
		a := &s.arcs[i]
		if int(a.lo) == p*size {
			all, _ = a.owners(nil)
		}
		all = slices.DeleteFunc(all, func(m int16) bool {
			return !s.layout.has(m) || slices.ContainsFunc(a.groups, func(g group) bool { return len(g.waits) == 0 && !slices.Contains(g.owners, m) })
		})
	}
	return all
}

func (s *state) apply(e *Event) {
	switch e.Kind {
	case Join:
		s.join(e)
		return
	case Ready:
		s.ready(e)
		return
	case Handover:
		s.staged = true
		s.handover(e)
		return
	case Leave, Remove, Replace, Set, Stay:
	default:
		return
	}
	s.staged = true
	m := s.memberByName(e.Name)
	if m < 0 || s.memberByActor(e.By) < 0 { // events issued by a removed member are ignored
		return
	}
	switch e.Kind {
	case Leave:
		s.leave(m, e)
	case Remove:
		s.remove(m, e)
	case Replace:
		s.replace(m, e)
	case Set:
		s.set(m, e)
	case Stay:
		s.stay(m, e)
	}
}

func (s *state) memberByName(name string) int16 {
	if name == "" {
		return -1
	}
	return int16(slices.IndexFunc(s.members, func(m Member) bool { return m.Name == name }))
}

// memberByActor returns the member with this actor, -1 if there is none.
func (s *state) memberByActor(id uint64) int16 {
	return int16(slices.IndexFunc(s.members, func(m Member) bool { return m.Name != "" && m.Actor == id }))
}

func (s *state) zone(name string) int {
	zone, ok := s.zones[name]
	if !ok {
		zone = len(s.zones)
		s.zones[name] = zone
	}
	return zone
}

// maxJoins bounds the number of members that a cluster ever had.
const maxJoins = 1 << 14

// join adds a member, or lets a member that lost its data start again with a new actor. It
// ignores an actor that was removed, or that is a member already under any name.
func (s *state) join(e *Event) {
	if _, gone := s.removed[e.Actor]; gone || s.memberByActor(e.Actor) >= 0 {
		return
	}
	if m := s.memberByName(e.Name); m >= 0 {
		s.members[m].Actor, s.members[m].Joined = e.Actor, e.ID
		s.dropMember(m)
		s.retarget(e.ID)
		return
	}
	if s.layout.size() >= maxMembers || len(s.members) >= maxJoins {
		return
	}
	m := int16(len(s.members))
	s.members = append(s.members, Member{Name: e.Name, Actor: e.Actor, Weight: e.Weight, Zone: e.Zone, Joined: e.ID, seed: e.ID})
	old := s.memberByName(s.successors[e.Name])
	delete(s.successors, e.Name)
	if old >= 0 && s.layout.has(old) {
		s.installSuccessor(old, m)
	} else {
		s.layout.add(m, e.Weight, s.zone(e.Zone))
	}
	s.retarget(e.ID)
}

// remove ends a membership. The member's data is given up.
func (s *state) remove(m int16, e *Event) {
	if s.layout.has(m) {
		if s.layout.size() == 1 {
			return
		}
		s.layout.remove(m)
	}
	s.removed[s.members[m].Actor] = Removal{Name: e.Name, By: s.members[s.memberByActor(e.By)].Name, Time: e.Time}
	s.members[m] = Member{}
	maps.DeleteFunc(s.successors, func(_, old string) bool { return old == e.Name })
	s.cancelLeaves(e.MinMembers)
	s.skipDownMembers(e)
	s.dropMember(m)
	s.retarget(e.ID)
}

// replace records that a new node replaces a member as soon as it joins. If the new node is a
// member by now, the event is ignored. Such a request is normally refused, but the two sides of
// a network partition may each have made one half of it, and a member would be lost. Naming a
// member as its own successor cancels its replacement.
func (s *state) replace(old int16, e *Event) {
	if e.To != e.Name && s.memberByName(e.To) >= 0 || !s.layout.has(old) {
		return
	}
	maps.DeleteFunc(s.successors, func(_, of string) bool { return of == e.Name }) // the last one counts
	if e.To != e.Name {
		s.successors[e.To], s.members[old].SuccessorBytes = e.Name, e.Bytes
	}
}

// installSuccessor gives a new member the positions in the layout of the member that it
// replaces.
func (s *state) installSuccessor(old, successor int16) {
	s.layout.replace(old, successor)
	from, to := &s.members[old], &s.members[successor]
	to.Weight, to.Zone, to.seed = from.Weight, from.Zone, from.seed
	from.Leaving, from.Replaced = true, true
	for i := range s.arcs {
		s.arcs[i].stopWaitingFor(old)
	}
}

func (s *state) set(m int16, e *Event) {
	if !s.layout.has(m) {
		return
	}
	if e.Rewind {
		s.rewind()
	}
	member := &s.members[m]
	member.former = append(slices.Clip(member.former), share{member.Weight, member.Zone})
	member.Weight, member.Zone = e.Weight, e.Zone
	s.layout.set(m, e.Weight, s.zone(e.Zone))
	s.retarget(e.ID)
}

// retarget sets the target of every arc to the owners that the layout has now.
func (s *state) retarget(event EventID) {
	size := Slots / s.config.Partitions
	targets := slices.Clone(s.layout.table)
	for i := range s.arcs {
		a := &s.arcs[i]
		p := int(a.lo) / size
		owners := s.layout.owners(p)
		from := p * s.config.N
		if to := from + len(owners); !slices.Equal(a.target, owners) {
			a.setTarget(targets[from:to:to], event, s.staged)
			s.abandonHandovers(a)
		}
	}
}

// dropMember removes a member from all groups and pending owners: it is gone, or has lost its
// data.
func (s *state) dropMember(m int16) {
	for i := range s.arcs {
		s.arcs[i].dropMember(m)
		s.lostSlots = s.lostSlots || len(s.arcs[i].groups) == 0
	}
}

// ready applies a Ready event. It ignores slots that were not assigned to the member by the
// event's Since.
func (s *state) ready(e *Event) {
	m := s.memberByName(e.Name)
	if m < 0 {
		return
	}
	s.layout.markBack(m)
	s.forEachArc(e.Slots, func(a *arc) { a.ready(m, e, s.staged) })
}

// handover applies a Handover event: it gives slots a further group of owners. Owners that are
// no longer members are left out. The remaining owners hold data, so they count even if the
// other side of a network partition has changed these slots too.
func (s *state) handover(e *Event) {
	for i := range e.Moves {
		move := &e.Moves[i]
		g := group{id: e.ID, width: len(move.Owners), replaces: move.Replaces}
		for at, id := range move.Owners {
			m := s.memberByActor(id)
			if m < 0 {
				continue
			}
			g.owners = append(g.owners, m)
			if move.Waits&(1<<at) != 0 {
				g.waits = append(g.waits, m)
			}
		}
		if slices.ContainsFunc(g.waits, func(m int16) bool { return s.members[m].Replaced }) {
			g.waits, g.replaces = nil, nil // as in arc.stopWaitingFor
		}
		if len(g.owners) > 0 {
			s.forEachArc(move.Slots, func(a *arc) {
				a.addGroup(g)
				s.abandonHandovers(a)
			})
		}
	}
}

// forEachArc calls do for the arcs of some ranges of slots, after splitting arcs at their
// bounds.
func (s *state) forEachArc(slots []Range, do func(*arc)) {
	for _, r := range slots {
		s.split(r.Lo)
		if r.Hi < Slots-1 {
			s.split(r.Hi + 1)
		}
		for i := s.arcAt(r.Lo); i < len(s.arcs) && s.arcs[i].lo <= r.Hi; i++ {
			do(&s.arcs[i])
		}
	}
}

// arcAt returns the index of the arc that holds the slot.
func (s *state) arcAt(slot uint16) int {
	i, found := slices.BinarySearchFunc(s.arcs, slot, func(a arc, slot uint16) int { return int(a.lo) - int(slot) })
	if !found {
		i--
	}
	return i
}

// split makes an arc begin at the slot.
func (s *state) split(slot uint16) {
	i := s.arcAt(slot)
	if s.arcs[i].lo == slot {
		return
	}
	right := s.arcs[i]
	right.lo = slot
	s.arcs[i].hi = slot - 1
	s.arcs = slices.Insert(s.arcs, i+1, right)
}

// ring builds the slot table.
func (s *state) ring() *Ring {
	r := &Ring{config: s.config, pending: map[string][]Assignment{}, confirming: map[string][]Assignment{}, removed: s.removed}
	r.shift = uint(bits.TrailingZeros(uint(Slots / s.config.Partitions)))
	b := builder{state: s, ring: r, circle: s.fallbackOrder(), few: map[string]uint16{}, sets: map[string]int{}, moves: map[string]int{}}
	for i := len(s.arcs) - 1; i >= 0; i-- {
		a := &s.arcs[i]
		at := b.preference(a)
		for slot := a.lo; slot <= a.hi; slot++ {
			r.index[slot] = at
		}
	}
	for i := range s.arcs {
		a := &s.arcs[i]
		b.assignWork(a, i > 0 && r.index[a.lo] == r.index[a.lo-1])
	}
	r.allocLists()
	successorOf := map[string]string{}
	for successor, of := range s.successors {
		successorOf[of] = successor
	}
	for i, m := range s.members {
		if m.Name == "" {
			continue
		}
		if s.layout.has(int16(i)) {
			m.Tokens, m.Successor = s.layout.tokens(int16(i)), successorOf[m.Name]
			m.lacksShare, m.markedDown = s.layout.lacksShare(int16(i)), s.layout.isDown(int16(i))
		}
		r.members = append(r.members, m)
	}
	slices.SortFunc(r.members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return r
}
