package ring

// shareUnit is one ring partition in the fixed-point numbers of shares. MaxN times 2^14 ring
// partitions times the sum of all weights (2^20) stay below 2^63.
const shareUnit = 1 << 24

// targets returns how many ring partitions each member should own: by weight, but at most all
// of them, and so that the owners of each span as many zones as possible. Targets are rounded
// towards what the members own now.
func (l *layout) targets(shares []int) []int {
	zones := make([]int, l.zoneEnd())
	now, near := make([]int, len(l.members)), make([]int, len(zones))
	for m, s := range l.members {
		if s.weight > 0 {
			now[m] = roundTowards(s.load, shares[m])
			zones[s.zone] += shares[m]
			near[s.zone] += now[m]
		}
	}
	for z := range near {
		near[z] = roundTowards(near[z], zones[z])
	}
	all := make([]int, len(zones))
	for z := range all {
		all[z] = z
	}
	adjustToTotal(near, zones, all, len(l.table))
	for z, total := range near {
		var in []int
		for m, s := range l.members {
			if s.weight > 0 && s.zone == z {
				in = append(in, m)
			}
		}
		adjustToTotal(now, shares, in, total)
	}
	return now
}

// roundTowards rounds a share down or up, to the whole number that is nearer to now.
func roundTowards(now, share int) int {
	// Shares are truncated, so their sum may be a little too low. Without this margin, a zone
	// that has to have every ring partition could be one short.
	const cutOff = shareUnit >> 10
	return min(max(now, (share+cutOff)/shareUnit), (share+shareUnit-1)/shareUnit)
}

// adjustToTotal changes the numbers with the indexes in some by one at a time, until they sum
// up to total. It always changes the number that is furthest from its share (largest
// remainder).
func adjustToTotal(numbers, shares []int, some []int, total int) {
	for _, i := range some {
		total -= numbers[i]
	}
	step := 1
	if total < 0 {
		step = -1
	}
	for ; total != 0 && len(some) > 0; total -= step {
		best := some[0]
		for _, i := range some {
			if step*(shares[i]-numbers[i]*shareUnit) > step*(shares[best]-numbers[best]*shareUnit) {
				best = i
			}
		}
		numbers[best] += step
	}
}

func (l *layout) zoneEnd() (end int) {
	for _, s := range l.members {
		if s.weight > 0 {
			end = max(end, s.zone+1)
		}
	}
	return end
}

// shares returns the exact shares that targets rounds, scaled by shareUnit.
func (l *layout) shares() []int {
	all := l.partitions() * shareUnit
	weights, zones := make([]int, len(l.members)), make([]int, l.zoneEnd())
	for m, s := range l.members {
		weights[m] = s.weight
		if s.weight > 0 {
			zones[s.zone] += s.weight
		}
	}
	live := 0
	for _, w := range zones {
		if w > 0 {
			live++
		}
	}
	if live >= l.n { // no zone has a ring partition twice
		out := apportion(all*l.n, zones, all)
		shares := make([]int, len(l.members))
		for m, s := range l.members {
			if s.weight > 0 {
				shares[m] = out[s.zone] * s.weight / zones[s.zone]
			}
		}
		return shares
	}
	// Every zone has every ring partition: a zone that would have less gets them all, and the
	// other zones share the rest.
	out := make([]int, len(l.members))
	rest := all * l.n
	for again := true; again; {
		again = false
		shares := apportion(rest, weights, all)
		sums := make([]int, len(zones))
		for m, s := range l.members {
			if weights[m] > 0 {
				sums[s.zone] += shares[m]
			}
		}
		for z := range zones {
			if zones[z] == 0 || sums[z] >= all {
				continue
			}
			for m, s := range l.members {
				if weights[m] > 0 && s.zone == z {
					out[m], weights[m] = all*s.weight/zones[z], 0
				}
			}
			zones[z], rest, again = 0, rest-all, true
		}
		if !again {
			for m, w := range weights {
				if w > 0 {
					out[m] = shares[m]
				}
			}
		}
	}
	return out
}

// apportion divides total by weight, and caps each share at most.
func apportion(total int, weights []int, most int) []int {
	out := make([]int, len(weights))
	left, sum := total, 0
	for _, w := range weights {
		sum += w
	}
	for again := true; again; {
		again = false
		for i, w := range weights {
			if out[i] == 0 && sum > 0 && left*w/sum > most {
				out[i] = most
				left, sum, again = left-most, sum-w, true
			}
		}
	}
	for i, w := range weights {
		if out[i] == 0 && sum > 0 {
			out[i] = left * w / sum
		}
	}
	return out
}
