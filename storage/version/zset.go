package version

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/storage/version/zset"
)

// FirstOrder is the lowest first byte of the position of an order row. These rows sort after those of
// all fields. The byte's lower bits are the kind.
const FirstOrder = 0x40

// AppendScorePosition appends to dst the score position of f in the sorted set whose head is c.
// It returns nil if f is invisible, or no member.
func (c *Cell) AppendScorePosition(dst []byte, f *Field) []byte {
	if Kind(f.Name[0]) != SortedSet {
		return nil
	}
	value, ok := c.VisibleValue(f)
	if !ok {
		return nil
	}
	return zset.Member{Name: f.Name[1:], Score: zset.ScoreIn(value)}.AppendPosition(dst)
}

// FirstPosition returns a lower bound for the score positions of a large sorted set. It is
// stored, so that finding the first member does not scan past a million removed ones.
func (c *Cell) FirstPosition() []byte {
	if first, _ := c.endBounds(); len(first) > 0 && first[0] == zset.Prefix { // else the bound is from when the key was a list
		return first
	}
	return []byte{zset.Prefix}
}

// MaxFirstPosition is how many bytes of that bound a head keeps: every write stores the head
// again, and a member may be as large as a value. A prefix of a lower bound is a lower bound
// too.
const MaxFirstPosition = 1 << 10

// WithFirstPosition returns the head with another lower bound. It does nothing while the key
// still has list or stream fields, which need the ends for themselves.
func (c *Cell) WithFirstPosition(position []byte) *Cell {
	if c.of(List).fields+c.of(Stream).fields > 0 {
		return c
	}
	coll := c.mutableCopy()
	coll.ends = &ends{{bound: bytes.Clone(position[:min(len(position), MaxFirstPosition)])}, {bound: []byte{zset.Prefix + 1}}}
	coll.Fields = slices.Clone(c.Fields)
	return c.withCollection(&coll)
}

// Members gives access to a sorted set by score. For a large set it can only answer the queries
// of the projection that was loaded.
type Members struct {
	view   View
	sorted []zset.Member // nil: not sorted yet
	result *QueryResult
}

// QueryResult holds the answers to a projection's queries on a large sorted set or stream.
type QueryResult struct {
	Intervals []Interval         // of Projection.Ranks
	Members   []zset.Member      // in Intervals
	Ranges    []zset.RangeResult // one for each range of the projection
	Rank      int                // of Projection.RankOf; negative: no such member

	Counts        map[string][]KeyCount  // of the indexes that Projection.DryRun has counted, by their IDs
	Cardinalities map[string]Cardinality // likewise
}

// IsSortedSet reports whether the cell is the head of a large sorted set.
func (c *Cell) IsSortedSet() bool { return c.IsLarge() && c.Kind() == SortedSet }

// NumMembers returns how many members of a large sorted set are visible.
func (c *Cell) NumMembers() int { return int(c.of(SortedSet).visible) }

// WithResult returns the head with the answers to a projection's queries.
func (c *Cell) WithResult(f *QueryResult) *Cell {
	next, coll := *c, *c.Collection
	coll.result, next.Collection = f, &coll
	return &next
}

// Fields returns a blank field for each member in the result.
func (f *QueryResult) Fields() []Field {
	all := slices.Clip(f.Members)
	for i := range f.Ranges {
		all = append(all, f.Ranges[i].Members...)
	}
	fields := make([]Field, len(all))
	for i := range all {
		fields[i] = newField(SortedSet, all[i].Name)
	}
	return fields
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

// of returns the result for a range.
func (f *QueryResult) of(a *zset.Range) *zset.RangeResult {
	for i := range f.Ranges {
		if f.Ranges[i].Range.Equal(a) {
			return &f.Ranges[i]
		}
	}
	return &zset.RangeResult{}
}
