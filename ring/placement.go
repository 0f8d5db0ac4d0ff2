package ring

import "slices"

// layout says which members should own each of Q equal ring partitions. Under placement `equal`
// a change moves as little as possible, so each layout is a pure function of the one before.
// The other placements use a tokenRing. All arithmetic is on integers, so that every machine
// gets the same result (invariant: deterministic ring). balance.go says how and why.
type layout struct {
	n       int
	table   []int16      // n positions for each ring partition: its preference list, the first owner first
	members []memberLoad // by the members' numbers

	// clockwise is not nil in a cluster that was founded with LayoutClockwise, as long as it
	// has only grown. The switch to balancing is safe: every node makes it at the same event, and
	// balancing starts from the table as it stands.
	clockwise *clockwise
	tokenRing *tokenRing // not nil under placements `tokens` and `fixed`
	// seed returns the number that decides where a member's tokens are.
	seed func(m int16) uint64
	// holders returns the members that have the data of a ring partition, whether or not they
	// own it: making them owners moves no data. It may be nil.
	holders func(p int) []int16
	// skipped are the members that were down when others left, since the last redistribution.
	// Their own shares may have gone to others.
	skipped []int16
}

// memberLoad is a member's weight and zone, and what it owns in the layout.
type memberLoad struct {
	weight int // 0: not a member
	zone   int
	load   int // ring partitions that it owns
	first  int // ring partitions of which it is the first owner
}

// noMember fills the positions that stay empty if there are fewer members than n.
const noMember = -1

// maxMembers bounds the members of a ring; further joins are ignored.
const maxMembers = 1024

func newLayout(c Config) *layout {
	l := &layout{n: c.N, table: make([]int16, c.Partitions*c.N)}
	for i := range l.table {
		l.table[i] = noMember
	}
	switch {
	case c.Placement == PlacementTokens || c.Placement == PlacementFixed:
		l.tokenRing = newTokenRing(c)
	case c.Layout == LayoutClockwise:
		l.clockwise = newClockwise(c)
	}
	return l
}

// add gives a new member its share.
func (l *layout) add(m int16, weight, zone int) {
	l.register(m, weight, zone)
	l.redistribute()
}

// register makes m a member that owns nothing yet.
func (l *layout) register(m int16, weight, zone int) {
	for len(l.members) <= int(m) {
		l.members = append(l.members, memberLoad{})
	}
	l.members[m] = memberLoad{weight: weight, zone: zone}
	switch {
	case l.tokenRing != nil:
		l.tokenRing.add(m, weight, l.seed(m))
	case l.clockwise != nil:
		l.clockwise.add(weight, zone)
	}
}

// redistribute gives all members their shares, after the members have changed.
func (l *layout) redistribute() {
	l.skipped = slices.DeleteFunc(l.skipped, func(m int16) bool { return !l.isDown(m) })
	switch {
	case l.tokenRing != nil:
		l.tokenRing.fillTable(l)
	case l.clockwise != nil:
		l.clockwise.fillTable(l)
	default:
		l.balance()
	}
}

// isDown reports whether a member is marked as down. No change assigns such a member data that it
// does not hold yet.
func (l *layout) isDown(m int16) bool { return l.tokenRing != nil && l.tokenRing.down[m] }

// remove gives a member's share to the other members.
func (l *layout) remove(members ...int16) {
	l.clockwise = nil
	for _, m := range members {
		l.members[m].weight = 0
		if l.tokenRing != nil {
			l.tokenRing.remove(m)
		}
	}
	l.redistribute()
}

// replace gives the positions of one member to a new member, with the same weight and zone.
func (l *layout) replace(old, new int16) {
	l.clockwise = nil
	for len(l.members) <= int(new) {
		l.members = append(l.members, memberLoad{})
	}
	l.members[new], l.members[old] = l.members[old], memberLoad{}
	if l.tokenRing != nil {
		l.tokenRing.replace(old, new)
	}
	for _, list := range [][]int16{l.table, l.skipped} {
		for i, m := range list {
			if m == old {
				list[i] = new
			}
		}
	}
}

// set changes a member's weight and zone.
func (l *layout) set(m int16, weight, zone int) {
	l.clockwise = nil
	l.members[m].weight, l.members[m].zone = weight, zone
	if l.tokenRing != nil {
		l.tokenRing.remove(m)
		l.tokenRing.add(m, weight, l.seed(m))
	}
	l.redistribute()
}

// markBack records that a member that was down has announced something. The next change gives
// it its share. Nothing moves before that.
func (l *layout) markBack(m int16) {
	if l.tokenRing != nil {
		delete(l.tokenRing.down, m)
	}
}

// has reports whether m is a member.
func (l *layout) has(m int16) bool { return int(m) < len(l.members) && l.members[m].weight > 0 }

// size returns the number of members.
func (l *layout) size() (n int) {
	for _, s := range l.members {
		if s.weight > 0 {
			n++
		}
	}
	return n
}

// tokens returns the number of ring partitions of which m is the first owner.
func (l *layout) tokens(m int16) int { return l.members[m].first }

// owners returns who owns a ring partition, its first owner first. It is not to be changed, and
// valid until the next change.
func (l *layout) owners(p int) []int16 {
	positions := l.positions(p)
	if i := slices.Index(positions, noMember); i >= 0 {
		return positions[:i:i]
	}
	return positions
}

func (l *layout) positions(p int) []int16 { return l.table[p*l.n : (p+1)*l.n : (p+1)*l.n] }

func (l *layout) partitions() int { return len(l.table) / l.n }

// forEachOrder calls fn for each ring partition, last to first, with all members in the order
// in which they are met clockwise from it as first owners. Members that are nowhere the first
// owner come last. The slice is only valid during the call.
func (l *layout) forEachOrder(fn func(p int, order []int16)) {
	q := l.partitions()
	order := make([]int16, 0, len(l.members))
	met := make([]bool, len(l.members))
	meet := func(m int16) {
		if !met[m] {
			met[m] = true
			order = append(order, m)
		}
	}
	size := l.size()
	for p := 0; p < q && len(order) < size; p++ {
		meet(l.positions(p)[0])
	}
	for m := range l.members {
		if l.has(int16(m)) {
			meet(int16(m))
		}
	}
	// The partition before has the same order, but with its own first owner moved to the
	// front.
	for p := q - 1; p >= 0; p-- {
		if size > 0 {
			i := slices.Index(order, l.positions(p)[0])
			copy(order[1:], order[:i])
			order[0] = l.positions(p)[0]
		}
		fn(p, order)
	}
}

// Layout is a placement by itself, without slots or history, for comparing placement
// strategies. It can have more ring partitions than there are slots, but under PlacementEqual
// their number must be a power of two.
type Layout struct {
	l     *layout
	seeds []uint64
}

// NewLayout returns a layout without members. Of the limits on c, only those of N and
// Tokens apply.
func NewLayout(c Config) *Layout {
	l := &Layout{l: newLayout(c)}
	l.l.seed = func(m int16) uint64 { return l.seeds[m] }
	return l
}

// Join adds members of weight 1. The seeds decide where their tokens are.
func (l *Layout) Join(seeds ...uint64) {
	for _, seed := range seeds {
		m := int16(len(l.seeds))
		l.seeds = append(l.seeds, seed)
		l.l.register(m, 1, 0)
		if l.l.tokenRing == nil {
			l.l.redistribute()
		}
	}
	if l.l.tokenRing != nil {
		l.l.redistribute() // once is enough: a tokenRing computes the whole table each time
	}
}

// Leave takes a member out.
func (l *Layout) Leave(member int) { l.l.remove(int16(member)) }

// Owners returns who owns a ring partition: not to be changed, and valid until the next change
// of the layout.
func (l *Layout) Owners(partition int) []int16 { return l.l.owners(partition) }
