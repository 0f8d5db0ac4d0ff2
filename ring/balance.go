package ring

import "slices"

// balancer computes one change of the layout under PlacementEqual, if there are more members
// than a ring partition has owners. It moves ring partitions greedily (moveGreedily), and
// finishes with augmenting paths (moveAlongPaths).
//
// A solution always exists, because a flow with integer bounds has an integer solution. Token allocators, as in the
// Dynamo paper or Cassandra, balance joins but not leaves. Riak's claim algorithms can move nearly everything. Garage
// also uses maximum flow, but solves the whole table for each change, which is too slow when every node replays
// every change.
type balancer struct {
	*layout
	surplus []int   // member → ring partitions that it owns beyond its target
	spread  int     // number of zones that the owners of each ring partition must span
	before  []int16 // the table before the change

	// shared counts, for each two members, the ring partitions that both own. The more even
	// these counts are, the more evenly the load of a failed member spreads.
	shared []int16
	rank   []int16 // member → its row and column in shared; 0 for all who left
	ranks  int
}

// balance gives all members their shares, after the members, their weights or their zones
// have changed.
func (l *layout) balance() {
	if l.size() <= l.n {
		l.assignToAll()
	} else {
		b := newBalancer(l)
		shares := l.shares()
		b.returnToHolders(shares)
		for m, target := range l.targets(shares) {
			b.surplus[m] = l.members[m].load - target
		}
		b.spreadOverZones()
		b.moveGreedily()
		b.moveAlongPaths()
	}
	l.balanceFirstOwners()
}

// assignToAll makes all members owners of all ring partitions. Current owners keep their
// positions in the preference lists.
func (l *layout) assignToAll() {
	for m := range l.members {
		l.members[m].load, l.members[m].first = 0, 0
	}
	for p := range l.partitions() {
		positions := l.positions(p)
		owners := slices.DeleteFunc(positions, func(m int16) bool { return m == noMember || !l.has(m) })
		for m := range l.members {
			if !l.has(int16(m)) {
				continue
			}
			l.members[m].load++
			if !slices.Contains(owners, int16(m)) {
				owners = append(owners, int16(m))
			}
		}
		for i := len(owners); i < l.n; i++ {
			positions[i] = noMember
		}
		if len(owners) > 0 {
			l.members[owners[0]].first++
		}
	}
}

func newBalancer(l *layout) *balancer {
	b := &balancer{layout: l, surplus: make([]int, len(l.members)), before: slices.Clone(l.table), rank: make([]int16, len(l.members)), ranks: 1}
	var zones []int
	for m, s := range l.members {
		if s.weight == 0 {
			continue
		}
		b.rank[m] = int16(b.ranks)
		b.ranks++
		if !slices.Contains(zones, s.zone) {
			zones = append(zones, s.zone)
		}
	}
	b.spread = min(len(zones), l.n)
	b.shared = make([]int16, b.ranks*b.ranks)
	for p := range l.partitions() {
		positions := l.positions(p)
		for i, m := range positions {
			for _, o := range positions[:i] {
				*b.share(m, o)++
				*b.share(o, m)++
			}
		}
	}
	return b
}

func (b *balancer) share(m, o int16) *int16 { return &b.shared[int(b.rank[m])*b.ranks+int(b.rank[o])] }

// transfer moves ring partition p from its i-th owner to m.
func (b *balancer) transfer(p, i int, m int16) {
	positions := b.positions(p)
	from := positions[i]
	for k, o := range positions {
		if k != i {
			*b.share(from, o)--
			*b.share(o, from)--
			*b.share(m, o)++
			*b.share(o, m)++
		}
	}
	positions[i] = m
	b.surplus[from]--
	b.surplus[m]++
	b.members[from].load--
	b.members[m].load++
	if i == 0 {
		b.members[from].first--
		b.members[m].first++
	}
}

// canTransfer reports whether the i-th owner of p can give it to m: m must not own it already,
// and the owners must not span fewer zones than before.
func (b *balancer) canTransfer(p, i int, m int16) bool {
	positions := b.positions(p)
	return !slices.Contains(positions, m) &&
		(b.spread == 1 || b.zonesWith(p, i, m) >= b.zonesWith(p, i, positions[i]))
}

// zonesWith returns how many zones the owners of p span if the i-th owner is m. An owner that
// has left counts as a zone of its own, because its position can still go to any zone.
func (b *balancer) zonesWith(p, i int, m int16) int {
	var zones [MaxN]int
	n := 0
	for k, o := range b.positions(p) {
		if k == i {
			o = m
		}
		zone := b.members[o].zone
		if b.members[o].weight == 0 {
			zone = -1 - k
		}
		if !slices.Contains(zones[:n], zone) {
			zones[n] = zone
			n++
		}
	}
	return min(n, b.spread)
}

// returnToHolders gives the positions of members that left to members that still hold the data,
// as far as their shares allow.
func (b *balancer) returnToHolders(shares []int) {
	if b.holders == nil {
		return
	}
	for p := range b.partitions() {
		for i, from := range b.positions(p) {
			if b.has(from) {
				continue
			}
			for _, m := range b.holders(p) {
				if b.has(m) && b.members[m].load*shareUnit < shares[m] && b.canTransfer(p, i, m) {
					b.transfer(p, i, m)
					break
				}
			}
		}
	}
}

// spreadOverZones brings the owners of each ring partition into as many zones as necessary. It
// has work when a zone is new, or a member's zone was changed.
func (b *balancer) spreadOverZones() {
	if b.spread == 1 {
		return
	}
	for p := range b.partitions() {
		positions := b.positions(p)
		for zones := b.zonesWith(p, 0, positions[0]); zones < b.spread; zones++ {
			position, to, best := -1, int16(0), 0
			for m, s := range b.members {
				if s.weight == 0 || slices.ContainsFunc(positions, func(o int16) bool { return b.members[o].zone == s.zone }) {
					continue
				}
				for i, o := range positions {
					if evens := b.surplus[o] - b.surplus[m]; (position < 0 || evens > best) && b.zonesWith(p, i, int16(m)) > zones {
						position, to, best = i, int16(m), evens
					}
				}
			}
			if position < 0 {
				break
			}
			b.transfer(p, position, to)
		}
	}
}

// moveGreedily moves ring partitions from members that own too many, or have left, to those
// that own too few, in rounds: the cheapest offers first. An offer that earlier moves have made
// too expensive waits for the next round.
func (b *balancer) moveGreedily() {
	var needy []int16
	worse := 0 // how much an offer's cost may rise: a quarter of what two members share
	for m, over := range b.surplus {
		if over < 0 {
			needy = append(needy, int16(m))
			even := (b.n - 1) * (b.members[m].load - over) / b.ranks
			worse = max(worse, (b.n-1)*even/2)
		}
	}
	// The loop visits ring partitions in a scattered order, in which i is the position. A ring
	// partition without an offer never has one again: it does not change, and no member gets
	// more than its target.
	const scatter = 0x9e3779b9
	q := b.partitions()
	open := make([]int, q)
	for i := range open {
		open[i] = i
	}
	offers := make([]int, 0, q) // cost * q + i
	for len(needy) > 0 {
		offers = offers[:0]
		open = slices.DeleteFunc(open, func(i int) bool {
			o, ok := b.bestOffer(i*scatter&(q-1), needy)
			if ok {
				offers = append(offers, o.cost*q+i)
			}
			return !ok
		})
		if len(offers) == 0 {
			return
		}
		slices.Sort(offers)
		for _, was := range offers {
			i := was & (q - 1)
			o, ok := b.bestOffer(i*scatter&(q-1), needy)
			if !ok || o.cost > (was-i)/q+worse {
				continue
			}
			b.transfer(o.p, o.i, o.to)
			if b.surplus[o.to] < 0 {
				continue
			}
			needy = slices.DeleteFunc(needy, func(m int16) bool { return m == o.to })
			if len(needy) == 0 {
				return
			}
		}
	}
}

// offer is a possible move: the i-th owner of p gives p to a member. Its cost is the growth of
// the sum of squares of balancer.shared. Among equal costs, the best offer moves the role of
// first owner from a member that has it too often to one that has it too rarely, so that no
// other member's role has to change.
type offer struct {
	p, i int
	to   int16
	cost int
}

// bestOffer returns the cheapest offer of a ring partition, if there is one.
func (b *balancer) bestOffer(p int, needy []int16) (best offer, ok bool) {
	positions := b.positions(p)
	for i, from := range positions {
		if b.surplus[from] <= 0 {
			continue
		}
		left := !b.has(from)
		shares, leads := 0, false
		if !left {
			shares, leads = b.sharedWith(from, positions, i), b.firstOwnerSurplus(from) > 0
		}
		for _, to := range needy {
			if !b.canTransfer(p, i, to) {
				continue
			}
			cost := 2 * (b.sharedWith(to, positions, i) - shares)
			if !left && (i == 0) != (leads && b.firstOwnerSurplus(to) < 0) {
				cost++
			}
			if !ok || cost < best.cost {
				best, ok = offer{p, i, to, cost}, true
			}
		}
	}
	return best, ok
}

// sharedWith returns how many ring partitions a member shares with the given owners, not
// counting the i-th and those that left.
func (b *balancer) sharedWith(m int16, owners []int16, i int) (sum int) {
	row := b.shared[int(b.rank[m])*b.ranks:][:b.ranks]
	for k, o := range owners {
		if r := b.rank[o]; k != i && r > 0 {
			sum += int(row[r])
		}
	}
	return sum
}

// firstOwnerSurplus is above 0 if a member leads more ring partitions than it will have to, and
// below 0 if it leads fewer.
func (b *balancer) firstOwnerSurplus(m int16) int {
	return b.members[m].first*b.n - (b.members[m].load - b.surplus[m])
}

// hop is one step of an augmenting path: the i-th owner of p gives something to a member.
type hop struct {
	p, i int
	to   int16
}

// augmentingPath finds the shortest chain by which a member with a surplus can pass one unit to
// a member with a deficit, by breadth-first search as in maximum flow. takers returns the
// members to which the i-th owner of p may give; near are the members that the search reached
// last. can reports whether that transfer is allowed.
func (l *layout) augmentingPath(over []int, takers func(p, i int, near []int16) []int16, can func(p, i int, m int16) bool) []hop {
	if !slices.ContainsFunc(over, func(o int) bool { return o > 0 }) {
		return nil
	}
	hops := make([]hop, len(l.members))
	round := make([]int, len(l.members)) // the round in which a member was reached; 0: not yet
	var near []int16                     // members reached in the last round
	for m, o := range over {
		if o < 0 {
			near = append(near, int16(m))
			round[m] = 1
		}
	}
	for r := 1; len(near) > 0; r++ {
		var next []int16
		for p := range l.partitions() {
			for i, from := range l.owners(p) {
				if round[from] > 0 {
					continue
				}
				for _, m := range takers(p, i, near) {
					if round[m] == r && can(p, i, m) {
						round[from], hops[from] = r+1, hop{p, i, m}
						next = append(next, from)
						break
					}
				}
				if round[from] == 0 || over[from] <= 0 {
					continue
				}
				path := []hop{hops[from]}
				for range r - 1 {
					path = append(path, hops[path[len(path)-1].to])
				}
				return path
			}
		}
		near = next
	}
	return nil
}

// moveAlongPaths finishes the balancing where moveGreedily is stuck, because the members below
// their targets already own every ring partition on offer. As long as possible, it reassigns
// only ring partitions that moved in this very change, so that no extra data moves.
func (b *balancer) moveAlongPaths() {
	free := true
	takers := func(p, i int, near []int16) []int16 {
		m := b.positions(p)[i]
		if free && b.has(m) && slices.Contains(b.before[p*b.n:(p+1)*b.n], m) {
			return nil
		}
		return near
	}
	for {
		path := b.augmentingPath(b.surplus, takers, b.canTransfer)
		if path == nil && !free {
			return
		}
		free = path != nil
		for _, h := range path {
			b.transfer(h.p, h.i, h.to)
		}
	}
}
