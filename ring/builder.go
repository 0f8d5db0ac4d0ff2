package ring

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// builder turns the arcs of a replay into a ring's preference lists.
type builder struct {
	state  *state
	ring   *Ring
	circle *fallbackOrder
	few    map[string]uint16 // preferences with at most one fallback, by groups and pending owners
	sets   map[string]int    // numbers for Preference.Set, by the sets of groups and pending owners
	moves  map[string]int    // indexes into ring.moves, by all but their slots

	// Buffers for the arc that is next.
	owners, pending []int16
	key, last       []byte
	slab            []string // for names
}

// preference returns the index of the arc's preference in the ring's. Arcs are visited last to
// first. If this arc has the same owners and pending owners as the one behind it, they share
// one preference: the first owner of this arc's ring partition is among those, so the fallbacks
// have the same order.
func (b *builder) preference(a *arc) uint16 {
	prefs := &b.ring.prefs
	var width int
	b.owners, width = a.owners(b.owners[:0])
	b.pending = b.pending[:0]
	for _, c := range a.pending {
		b.pending = append(b.pending, c.member)
	}
	b.key, b.last = b.last[:0], b.key
	for _, g := range a.groups {
		b.key = append(appendList(b.key, g.owners), byte(g.width))
	}
	b.key = appendList(append(b.key, '|'), b.pending)
	if len(*prefs) > 0 && bytes.Equal(b.key, b.last) {
		return b.ring.index[a.hi+1]
	}
	others := b.circle.staying - len(b.pending)
	for _, m := range b.owners {
		if b.state.layout.has(m) {
			others--
		}
	}
	few := others <= 1 // fewer than two fallbacks have only one order
	if i, ok := b.few[string(b.key)]; ok && few {
		return i
	}
	i := uint16(len(*prefs))
	if few {
		b.few[string(b.key)] = i
	}
	p := Preference{
		Owners: b.names(b.owners), Pending: b.names(b.pending), Set: b.setNumber(a.groups), Width: width,
		order: b.circle, partition: b.ring.Partition(a.lo),
	}
	if len(a.groups) > 1 {
		for _, g := range a.groups {
			p.Groups = append(p.Groups, Group{b.names(g.owners), g.width})
		}
	}
	*prefs = append(*prefs, p)
	return i
}

// owners appends all members of the arc's groups, those of the oldest first, and returns
// the width of the widest.
func (a *arc) owners(dst []int16) (owners []int16, width int) {
	for i, g := range a.groups {
		width = max(width, g.width)
		if i == 0 {
			dst = append(dst, g.owners...)
			continue
		}
		for _, m := range g.owners {
			if !slices.Contains(dst, m) {
				dst = append(dst, m)
			}
		}
	}
	return dst, width
}

func (b *builder) setNumber(groups []group) int {
	var members [MaxN]int16
	var scratch [128]byte
	key := scratch[:0]
	sorted := func(l []int16) []int16 {
		l = append(members[:0], l...)
		slices.Sort(l)
		return l
	}
	for _, g := range groups {
		if key = appendList(key, sorted(g.owners)); len(groups) > 1 {
			key = append(key, byte(g.width))
		}
	}
	key = appendList(append(key, '|'), sorted(b.pending))
	set, ok := b.sets[string(key)]
	if !ok {
		set = len(b.sets)
		b.sets[string(key)] = set
	}
	return set
}

// nameSlabSize is how many names are allocated at a time.
const nameSlabSize = 1024

func (b *builder) names(members []int16) []string {
	if len(members) == 0 {
		return nil
	}
	if cap(b.slab)-len(b.slab) < len(members) {
		b.slab = make([]string, 0, nameSlabSize)
	}
	from := len(b.slab)
	for _, m := range members {
		b.slab = append(b.slab, b.state.members[m].Name)
	}
	return b.slab[from:len(b.slab):len(b.slab)]
}

// assignWork records what the arc's owners and pending owners have to do. joined says that the
// arc before has the same preference.
func (b *builder) assignWork(a *arc, joined bool) {
	for _, c := range a.pending {
		if !c.ready {
			b.addAssignment(b.ring.pending, a, joined, c.member, c.since)
		}
	}
	for _, g := range a.groups {
		for _, m := range g.waits {
			b.addAssignment(b.ring.confirming, a, joined, m, g.id)
		}
	}
	owners, waits, replaces, ok := a.nextMove()
	if !ok {
		return
	}
	key := binary.LittleEndian.AppendUint16(appendList(nil, owners), waits)
	for _, id := range replaces {
		key = binary.LittleEndian.AppendUint64(key, uint64(id))
	}
	if i, ok := b.moves[string(key)]; ok {
		to := &b.ring.moves[i]
		to.Slots = appendRange(to.Slots, Range{a.lo, a.hi})
		return
	}
	b.moves[string(key)] = len(b.ring.moves)
	m := Move{Waits: waits, Replaces: replaces, Slots: []Range{{a.lo, a.hi}}}
	for _, o := range owners {
		m.Owners = append(m.Owners, b.state.members[o].Actor)
	}
	b.ring.moves = append(b.ring.moves, m)
}

// addAssignment adds the arc to a member's assignments since an event.
func (b *builder) addAssignment(to map[string][]Assignment, a *arc, joined bool, member int16, since EventID) {
	name := b.state.members[member].Name
	list := to[name]
	if n := len(list); joined && n > 0 && list[n-1].Since == since && list[n-1].Range.Hi+1 == a.lo {
		list[n-1].Range.Hi = a.hi
		return
	}
	to[name] = append(list, Assignment{Range: Range{a.lo, a.hi}, Since: since})
}

// appendRange appends a range, or extends the last one if the range continues it.
func appendRange(to []Range, r Range) []Range {
	if n := len(to); n > 0 && to[n-1].Hi+1 == r.Lo {
		to[n-1].Hi = r.Hi
		return to
	}
	return append(to, r)
}

func appendList(dst []byte, l []int16) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(l)))
	for _, m := range l {
		dst = binary.LittleEndian.AppendUint16(dst, uint16(m))
	}
	return dst
}
