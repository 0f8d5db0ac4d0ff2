package ring

import (
	"cmp"
	"slices"
)

// tokenRing is placement `tokens` or `fixed` (the paper's strategies 1 and 2): consistent
// hashing with virtual nodes. Each member has tokens at random positions, and a ring partition
// is owned by the first members that a clockwise walk meets. Under `tokens` each slot is a ring
// partition of its own, so that the tokens alone divide the ring, and the walk begins at the
// slot. Under `fixed` it begins at the ring partition's end.
type tokenRing struct {
	fixed     bool
	perWeight int     // tokens of a member, for each unit of its weight
	tokens    []token // sorted by position
	zones     int     // number of zones that have members
	met       []int   // member → the walk that met it last
	walks     int

	down map[int16]bool // members that are assigned no data that they lack: see skipDownMembers
}

// token is one of the 2^32 positions on the ring.
type token struct {
	at     uint32
	member int16
}

// maxOwnTokens bounds the tokens of a member, however large its weight is.
const maxOwnTokens = 1 << 16

func newTokenRing(c Config) *tokenRing {
	return &tokenRing{fixed: c.Placement == PlacementFixed, perWeight: c.Tokens}
}

// add gives a member tokens. Their positions follow from the seed alone, so they stay where
// they are whoever else joins or leaves.
func (w *tokenRing) add(m int16, weight int, seed uint64) {
	old, its := w.tokens, make([]token, min(w.perWeight*weight, maxOwnTokens))
	for i := range its {
		seed += 0x9e3779b97f4a7c15
		its[i] = token{uint32(mix64(seed) >> 32), m}
	}
	slices.SortFunc(its, token.compare)
	w.tokens = make([]token, 0, len(old)+len(its))
	for _, t := range its {
		i, _ := slices.BinarySearchFunc(old, t, token.compare)
		w.tokens = append(append(w.tokens, old[:i]...), t)
		old = old[i:]
	}
	w.tokens = append(w.tokens, old...)
}

func (t token) compare(o token) int {
	return cmp.Or(cmp.Compare(t.at, o.at), cmp.Compare(t.member, o.member))
}

// mix64 is the finalizer of splitmix64: it makes random bits of a counter.
func mix64(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func (w *tokenRing) remove(m int16) {
	delete(w.down, m)
	w.tokens = slices.DeleteFunc(w.tokens, func(t token) bool { return t.member == m })
}

func (w *tokenRing) replace(old, new int16) {
	for i := range w.tokens {
		if w.tokens[i].member == old {
			w.tokens[i].member = new
		}
	}
}

// fillTable writes the layout's table, and counts what each member owns.
func (w *tokenRing) fillTable(l *layout) {
	var all []int16
	for m := range l.members {
		l.members[m].load, l.members[m].first = 0, 0
		if l.has(int16(m)) {
			all = append(all, int16(m))
		}
	}
	w.zones = l.zonesOf(all)
	next := 0 // the first token at or behind the start of this ring partition's walk
	var order []int16
	for p := range l.partitions() {
		from := p
		if w.fixed {
			from++
		}
		at := uint64(from) << 32 / uint64(l.partitions())
		for next < len(w.tokens) && uint64(w.tokens[next].at) < at {
			next++
		}
		var holders []int16
		if len(w.down) > 0 && l.holders != nil {
			holders = l.holders(p)
		}
		order = w.walkFrom(order[:0], next, l, func(m int16) bool { return w.down[m] && !slices.Contains(holders, m) })
		if len(order) < min(l.n, l.size()) {
			order = w.walkFrom(order[:0], next, l, func(int16) bool { return false })
		}
		positions := l.positions(p)
		owners := pickOwners(positions[:0], order, l.n, l.zonesOf(order), func(m int16) int { return l.members[m].zone })
		for i := len(owners); i < len(positions); i++ {
			positions[i] = noMember
		}
		for i, m := range owners {
			l.members[m].load++
			if i == 0 {
				l.members[m].first++
			}
		}
	}
}

// walkFrom appends the members that are met clockwise from a token, until there are
// enough of them, in enough zones.
func (w *tokenRing) walkFrom(order []int16, from int, l *layout, skip func(m int16) bool) []int16 {
	w.met = slices.Grow(w.met, max(0, len(l.members)-len(w.met)))[:len(l.members)]
	w.walks++
	for i := range w.tokens {
		m := w.tokens[(from+i)%len(w.tokens)].member
		if w.met[m] == w.walks {
			continue
		}
		w.met[m] = w.walks
		if skip(m) {
			continue
		}
		if order = append(order, m); len(order) >= l.n && l.zonesOf(order) >= min(l.n, w.zones) {
			break
		}
	}
	return order
}

// skipDownMembers gives members no further ring partitions while they are down. These ring
// partitions go to other members instead.
func (w *tokenRing) skipDownMembers(l *layout, down []int16) {
	if w.down == nil {
		w.down = map[int16]bool{}
	}
	for _, m := range down {
		w.down[m] = true
	}
	w.fillTable(l)
}

// zonesOf returns how many zones the members span.
func (l *layout) zonesOf(members []int16) (n int) {
	for i, m := range members {
		if !slices.ContainsFunc(members[:i], func(o int16) bool { return l.members[o].zone == l.members[m].zone }) {
			n++
		}
	}
	return n
}

// pickOwners appends to dst, in order, the n owners (or all members, where there are fewer) of
// the ring partition at which the order begins. It takes the first member of each new zone, as
// far as there are zones, and then the first of the rest.
func pickOwners(dst, order []int16, n, zones int, zone func(m int16) int) []int16 {
	n = min(n, len(order))
	zones = min(n, zones)
	var chosen [MaxN]int16
	picked := chosen[:0]
	for i := 0; zones > 0; i++ {
		if !slices.ContainsFunc(picked, func(o int16) bool { return zone(o) == zone(order[i]) }) {
			picked = append(picked, order[i])
			zones--
		}
	}
	for i := 0; len(picked) < n; i++ {
		if !slices.Contains(picked, order[i]) {
			picked = append(picked, order[i])
		}
	}
	for i := 0; len(dst) < n; i++ {
		if slices.Contains(picked, order[i]) {
			dst = append(dst, order[i])
		}
	}
	return dst
}
