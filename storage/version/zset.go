package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/zset"
)

// Members gives access to a sorted set by score. For a large set it can only answer the queries
// of the projection that was loaded.
type Members struct {
	view   View
	sorted []zset.Member // nil: not sorted yet
	result *QueryResult
}

// Members returns the members of a sorted set in their order.
func (v View) Members() Members { return Members{view: v, result: v.result} }

// Len returns the number of members.
func (m *Members) Len() int { return m.view.n }

// At returns the member of rank i.
func (m *Members) At(i int) zset.Member {
	if m.result == nil {
		return m.all()[i]
	}
	at := 0
	for _, s := range m.result.Intervals {
		if i < s.At+s.N {
			at += i - s.At
			break
		}
		at += s.N
	}
	return m.result.Members[at]
}

// all returns the sorted members of a set that is loaded whole.
func (m *Members) all() []zset.Member {
	if m.sorted == nil {
		m.sorted = make([]zset.Member, 0, m.view.n)
		for name, value := range m.view.All() {
			m.sorted = append(m.sorted, zset.Member{Name: name, Score: zset.ScoreIn(value)})
		}
		zset.Sort(m.sorted)
	}
	return m.sorted
}

// Rank returns a member's rank.
func (m *Members) Rank(name []byte) (rank int, ok bool) {
	if m.result != nil {
		return max(0, m.result.Rank), m.result.Rank >= 0
	}
	value, ok := m.view.Get(name)
	if !ok {
		return 0, false
	}
	own := zset.Member{Name: name, Score: zset.ScoreIn(value)}
	for name, value := range m.view.All() {
		if own.Compare(zset.Member{Name: name, Score: zset.ScoreIn(value)}) > 0 {
			rank++
		}
	}
	return rank, true
}

// InRange returns the members in a range.
func (m *Members) InRange(a *zset.Range) []zset.Member {
	if m.result != nil {
		return m.result.of(a).Members
	}
	all := slices.Clone(a.Within(m.all()))
	if a.Back {
		slices.Reverse(all)
	}
	if all = all[min(a.Skip, len(all)):]; a.Limit > 0 {
		all = all[:min(a.Limit, len(all))]
	}
	return all
}

// Count returns the number of members in a range, ignoring its offset and limit.
func (m *Members) Count(a *zset.Range) int {
	if m.result != nil {
		return m.result.of(a).N
	}
	return len(a.Within(m.all()))
}
