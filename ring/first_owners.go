package ring

import "slices"

// balanceFirstOwners spreads the role of first owner as evenly as the ring partitions: each
// member is first owner of 1/n of the ring partitions that it owns. This moves no data.
func (l *layout) balanceFirstOwners() {
	per := min(l.n, l.size())
	over := make([]int, len(l.members))
	for _, most := range []bool{true, false} {
		for m, s := range l.members {
			if s.weight == 0 {
				continue
			}
			over[m] = s.first - s.load/per
			if most && s.load%per > 0 {
				over[m]--
			}
		}
		l.moveFirstOwners(over)
	}
	l.balanceSecondOwners()
}

// moveFirstOwners moves the role of first owner from members that have it too often to members
// that have it too rarely, as long as there are both.
func (l *layout) moveFirstOwners(over []int) {
	pass := func(p, i int) {
		positions := l.positions(p)
		over[positions[0]]--
		over[positions[i]]++
		l.members[positions[0]].first--
		l.members[positions[i]].first++
		positions[0], positions[i] = positions[i], positions[0]
	}
	for p := range l.partitions() {
		owners := l.owners(p)
		for i := 1; i < len(owners) && over[owners[0]] > 0; i++ {
			if over[owners[i]] < 0 {
				pass(p, i)
			}
		}
	}
	takers := func(p, i int, _ []int16) []int16 {
		if i > 0 {
			return nil
		}
		return l.owners(p)[1:]
	}
	for {
		path := l.augmentingPath(over, takers, func(int, int, int16) bool { return true })
		if path == nil {
			return
		}
		for _, h := range path {
			pass(h.p, slices.Index(l.positions(h.p), h.to))
		}
	}
}

// balanceSecondOwners spreads the role of second owner among the ring partitions that one
// member leads, because the second owner leads while that member is down.
func (l *layout) balanceSecondOwners() {
	if min(l.n, l.size()) < 3 {
		return
	}
	// A linked list: m leads last[m], before[last[m]] and so on, each less 1.
	last, before := make([]int, len(l.members)), make([]int, l.partitions())
	for p := range before {
		m := l.positions(p)[0]
		last[m], before[p] = p+1, last[m]
	}
	seconds := make([]int, len(l.members))
	for _, end := range last {
		for p := end; p > 0; p = before[p-1] {
			seconds[l.positions(p - 1)[1]]++
		}
		for p := end; p > 0; p = before[p-1] {
			owners := l.owners(p - 1)
			for i := 2; i < len(owners); i++ {
				if seconds[owners[i]]+1 < seconds[owners[1]] {
					seconds[owners[1]]--
					seconds[owners[i]]++
					owners[1], owners[i] = owners[i], owners[1]
				}
			}
		}
		for p := end; p > 0; p = before[p-1] {
			seconds[l.positions(p - 1)[1]] = 0
		}
	}
}
