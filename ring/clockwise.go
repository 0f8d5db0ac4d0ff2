package ring

// clockwise is LayoutClockwise. A cluster that was founded with it uses it as long as it has
// only grown, because that is where its data is. It says which member has the token of each
// ring partition.
//
// A ring partition's preference list is the distinct members met walking clockwise from its own
// token. So a member's replica load is N times its tokens exactly if no N neighbouring tokens
// hold a member twice (or a zone, where there are at least N zones). The tokens of a new member
// are chosen to achieve that.
type clockwise struct {
	n       int
	tokens  []int16 // ring partition → member
	count   []int   // member → its tokens
	weights []int   // member → weight
	zones   []int   // member → zone
	nzones  int
}

func newClockwise(c Config) *clockwise {
	return &clockwise{n: c.N, tokens: make([]int16, c.Partitions)}
}

// add gives a new member its tokens.
func (l *clockwise) add(weight, zone int) {
	l.weights = append(l.weights, weight)
	l.zones = append(l.zones, zone)
	l.nzones = max(l.nzones, zone+1)
	l.count = append(l.count, 0)
	if len(l.weights) <= l.n {
		l.dealRoundRobin()
		return
	}
	l.placeJoiner(l.quotas())
}

// dealRoundRobin gives the tokens out round-robin. It is for up to N members: each of them owns
// every slot, so no data moves with the tokens.
func (l *clockwise) dealRoundRobin() {
	clear(l.count)
	for p := range l.tokens {
		m := p % len(l.weights)
		l.tokens[p] = int16(m)
		l.count[m]++
	}
}

// shares returns the tokens that each member should have, scaled by shareUnit: by weight, but
// at most every N-th token, because a preference list cannot use more. If there are at least N
// zones, the same limit holds for each zone.
func (l *clockwise) shares() []int {
	total := len(l.tokens) * shareUnit
	if l.nzones < l.n {
		return apportion(total, l.weights, total/min(l.n, len(l.weights)))
	}
	zoneWeights := make([]int, l.nzones)
	for m, z := range l.zones {
		zoneWeights[z] += l.weights[m]
	}
	zoneShares := apportion(total, zoneWeights, total/l.n)
	out := make([]int, len(l.weights))
	for m, z := range l.zones {
		out[m] = zoneShares[z] * l.weights[m] / zoneWeights[z]
	}
	return out
}

// quotas returns how many tokens the newest member takes from each other member. It takes
// them one by one from the member that is furthest above its share, as long as this makes
// the shares more even.
func (l *clockwise) quotas() []int {
	shares := l.shares()
	joiner := len(l.weights) - 1
	quota := make([]int, joiner)
	excess := func(m int) int { return l.count[m]*shareUnit - shares[m] }
	for {
		most := 0
		for m := range quota {
			if excess(m) > excess(most) {
				most = m
			}
		}
		if l.count[most] == 0 || excess(most)-excess(joiner) <= shareUnit {
			return quota
		}
		l.count[most]--
		l.count[joiner]++
		quota[most]++
	}
}

// The cost of two tokens that are less than N apart and share a member or a zone.
const (
	sameMember = 64
	sameZone   = 16 // where every list can have N zones
	nearZone   = 1  // where it cannot
)

// conflict returns what it costs if m has the token p, next to the tokens around it.
func (l *clockwise) conflict(p int, m int16) (cost int) {
	zoneCost := nearZone
	if l.nzones >= l.n {
		zoneCost = sameZone
	}
	if l.nzones == 1 {
		zoneCost = 0
	}
	q := len(l.tokens)
	for d := 1; d < l.n && d < q; d++ {
		for _, o := range [2]int16{l.tokens[(p+d)%q], l.tokens[(p+q-d)%q]} {
			switch {
			case o == m:
				cost += sameMember
			case l.zones[o] == l.zones[m]:
				cost += zoneCost
			}
		}
	}
	return cost
}

// gain returns how much the cost changes if m takes the token p: the lower, the better.
func (l *clockwise) gain(p int, m int16) int { return l.conflict(p, m) - l.conflict(p, l.tokens[p]) }

// placeJoiner moves quota[m] tokens of each m to the newest member: first in even steps around
// the ring, each where it fits best, and then what is left of the quotas. After that it
// improves the tokens that are in conflict.
func (l *clockwise) placeJoiner(quota []int) {
	joiner := int16(len(l.weights) - 1)
	q, want := len(l.tokens), l.count[joiner]
	if want == 0 {
		return
	}
	from := make(map[int]int16, want) // the joiner's tokens → who had them
	take := func(p int) {
		from[p] = l.tokens[p]
		quota[l.tokens[p]]--
		l.tokens[p] = joiner
	}
	start := l.bestIn(0, q, 0, joiner, quota)
	reach := max(q/want/2, l.n)
	for k := range want {
		at := start + k*q/want
		if p := l.bestIn(at-reach, at+reach+1, at, joiner, quota); p >= 0 {
			take(p)
		}
	}
	for len(from) < want {
		take(l.bestIn(0, q, 0, joiner, quota))
	}
	for range improvements {
		if !l.improve(joiner, from) {
			return
		}
	}
}

// improvements bounds the rounds of improve, and improveReach how far it looks for a better
// token, so that a join costs little even on 16384 partitions.
const (
	improvements = 4
	improveReach = 64
)

// bestIn returns the place from lo up to hi, around the ring, where the joiner fits best:
// lowest cost, then most tokens still to give, then nearest to at. It returns -1 if no member
// there has a token to give.
func (l *clockwise) bestIn(lo, hi, at int, joiner int16, quota []int) int {
	q := len(l.tokens)
	hi = min(hi, lo+q)
	best, bestGain := -1, 0
	var bestQuota, bestDistance int
	for i := lo; i < hi; i++ {
		p := ((i % q) + q) % q
		m := l.tokens[p]
		if m == joiner || quota[m] == 0 {
			continue
		}
		g, distance := l.gain(p, joiner), max(i-at, at-i)
		better := best < 0 || g < bestGain
		if best >= 0 && g == bestGain {
			better = quota[m] > bestQuota || quota[m] == bestQuota && distance < bestDistance
		}
		if better {
			best, bestGain, bestQuota, bestDistance = p, g, quota[m], distance
		}
	}
	return best
}

// improve exchanges tokens of the joiner that are in conflict for better ones of the same
// giver. It reports whether it improved anything.
func (l *clockwise) improve(joiner int16, from map[int]int16) (better bool) {
	q := len(l.tokens)
	for p := range q {
		if l.tokens[p] != joiner || l.conflict(p, joiner) == 0 {
			continue
		}
		giver := from[p]
		l.tokens[p] = giver
		best, bestGain := p, l.gain(p, joiner)
		for d := -min(improveReach, q/2); d < min(improveReach, q/2); d++ {
			o := (p + d + q) % q
			if l.tokens[o] != giver {
				continue
			}
			if g := l.gain(o, joiner); g < bestGain {
				best, bestGain = o, g
			}
		}
		l.tokens[best] = joiner
		if best != p {
			delete(from, p)
			from[best] = giver
			better = true
		}
	}
	return better
}

// fillTable writes the layout's table: each ring partition is owned by the first members met
// clockwise from its token, in new zones as far as there are any.
func (l *clockwise) fillTable(to *layout) {
	for p, m := range l.tokens {
		to.positions(p)[0] = m
	}
	to.forEachOrder(func(p int, order []int16) {
		pickOwners(to.positions(p)[:0], order, l.n, l.nzones, func(m int16) int { return l.zones[m] })
	})
	for m := range to.members {
		to.members[m].load, to.members[m].first = 0, l.count[m]
	}
	for p := range l.tokens {
		for _, m := range to.owners(p) {
			to.members[m].load++
		}
	}
}
