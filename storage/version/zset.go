package version

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sort"
	"strconv"
)

// Member is a member of a sorted set.
type Member struct {
	Name  []byte
	Score float64
}

// compare orders members by their scores, and those with the same score by their names.
func (m Member) compare(o Member) int {
	switch { // no score is NaN, so this is faster than cmp.Compare
	case m.Score < o.Score:
		return -1
	case m.Score > o.Score:
		return 1
	}
	return bytes.Compare(m.Name, o.Name)
}

// ParseScore reads the value of a sorted set's field: an integer, a fraction or an infinity. -0
// is 0.
func ParseScore(value []byte) (score float64, ok bool) {
	if n, whole := ParseInteger(value); whole {
		return float64(n), true
	}
	score, err := strconv.ParseFloat(string(value), 64)
	switch {
	case err != nil && !math.IsInf(score, 0) || math.IsNaN(score):
		return 0, false
	case score == 0:
		return 0, true // -0, too
	}
	return score, true
}

// maxExactInteger is the magnitude from which a float64 sum of integers may lose digits.
const maxExactInteger = 1 << 53

// ScoreAsInteger returns a score as an integer, if it is one that can be incremented exactly.
func ScoreAsInteger(score float64) (n int64, ok bool) {
	if score != math.Trunc(score) || math.Abs(score) >= maxExactInteger {
		return 0, false
	}
	return int64(score), true
}

// FormatScore returns the field value for a score. Integers are formatted as integers, so that
// a counter can add to them.
func FormatScore(score float64) []byte {
	if n, ok := ScoreAsInteger(score); ok {
		return formatInteger(n)
	}
	switch {
	case math.IsInf(score, 1):
		return []byte("inf")
	case math.IsInf(score, -1):
		return []byte("-inf")
	}
	return strconv.AppendFloat(nil, score, 'g', -1, 64)
}

// scoreIn is ParseScore with 0 for a malformed value, because every member needs a position.
func scoreIn(value []byte) float64 {
	score, _ := ParseScore(value)
	return score
}

// Each member of a sorted set also has a score position, for its order row. Score positions
// sort after the positions of all fields.
const (
	// FirstOrder is the lowest first byte of a score position.
	FirstOrder = 0x40
	inOrder    = FirstOrder | byte(SortedSet)
)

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
	return Member{f.Name[1:], scoreIn(value)}.appendScorePosition(dst)
}

// appendScorePosition appends a member's score position to dst. Score positions sort bytewise
// in the order of the members.
func (m Member) appendScorePosition(dst []byte) []byte {
	return append(appendScore(append(dst, inOrder), m.Score), m.Name...)
}

func appendScore(dst []byte, score float64) []byte {
	return binary.BigEndian.AppendUint64(dst, orderOf(score))
}

// orderOf maps a score to an integer, preserving order and adjacency.
func orderOf(score float64) uint64 {
	bits := math.Float64bits(score)
	if score == 0 {
		bits = 0 // -0 has other bits
	}
	if bits>>63 == 0 {
		return bits | 1<<63
	}
	return ^bits
}

// Positions returns the score positions [from, to) of the members in the range. If the bounds
// are names, all members are taken to have the score of first.
func (a *MemberRange) Positions(first Member) (from, to []byte) {
	return a.From.position(a.ByName, first.Score, false), a.To.position(a.ByName, first.Score, true)
}

// position returns the lowest score position that is not below a lower bound, or that is above
// an upper one.
func (b *Bound) position(byName bool, score float64, upper bool) []byte {
	switch {
	case b.None && upper:
		return []byte{inOrder + 1}
	case b.None:
		return []byte{inOrder}
	case byName && b.Open != upper: // the next name
		return append(Member{b.Name, score}.appendScorePosition(nil), 0)
	case byName:
		return Member{b.Name, score}.appendScorePosition(nil)
	case b.Open != upper:
		return binary.BigEndian.AppendUint64([]byte{inOrder}, orderOf(b.Score)+1)
	}
	return appendScore([]byte{inOrder}, b.Score)
}

// FirstPosition returns a lower bound for the score positions of a large sorted set. It is
// stored, so that finding the first member does not scan past a million removed ones.
func (c *Cell) FirstPosition() []byte {
	if first, _ := c.endBounds(); len(first) > 0 && first[0] == inOrder { // else the bound is from when the key was a list
		return first
	}
	return []byte{inOrder}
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
	next, coll := *c, c.mutableCopy()
	coll.ends = &ends{{bound: bytes.Clone(position[:min(len(position), MaxFirstPosition)])}, {bound: []byte{inOrder + 1}}}
	next.Versions, coll.Fields, next.Collection = slices.Clone(c.Versions), slices.Clone(c.Fields), &coll
	next.encode()
	return &next
}

// ParseScorePosition returns the member at a score position.
func ParseScorePosition(position []byte) (m Member, ok bool) {
	if len(position) < 1+8 || position[0] != inOrder {
		return m, false
	}
	bits := binary.BigEndian.Uint64(position[1:])
	if bits>>63 == 1 {
		bits &^= 1 << 63
	} else {
		bits = ^bits
	}
	return Member{position[1+8:], math.Float64frombits(bits)}, true
}

// Members gives access to a sorted set by score. For a large set it can only answer the queries
// of the projection that was loaded.
type Members struct {
	view   View
	sorted []Member // nil: not sorted yet
	result *QueryResult
}

// Bound is one end of a range of scores or names.
type Bound struct {
	Score float64 // may be infinite
	Name  []byte
	Open  bool // the bound is exclusive
	None  bool // there is no bound
}

// MemberRange is a query for the members of a sorted set between two bounds.
type MemberRange struct {
	From, To    Bound // the lower one comes first, also with Back
	ByName      bool  // the bounds are names, and all members have the same score; else they are scores
	Back        bool  // from the highest to the lowest
	Skip, Limit int   // as OFFSET and LIMIT; a limit of 0: all
	Count       bool  // only the number of members is needed
}

// RangesAround is a query whose ranges depend on the score of the member Name. It finds nothing if
// that member does not exist.
type RangesAround struct {
	Name   []byte
	Ranges func(score float64) []MemberRange
}

// QueryResult holds the answers to a projection's queries on a large sorted set or stream.
type QueryResult struct {
	Intervals []Interval    // of Projection.Ranks
	Members   []Member      // in Intervals
	Ranges    []RangeResult // one for each range of the projection
	Rank      int           // of Projection.RankOf; negative: no such member

	Counts        map[string][]KeyCount  // of the indexes that Projection.DryRun has counted, by their IDs
	Cardinalities map[string]Cardinality // likewise
}

// RangeResult is the members in a range, or their number.
type RangeResult struct {
	MemberRange
	Members []Member
	N       int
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
func (m *Members) At(i int) Member {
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
func (m *Members) all() []Member {
	if m.sorted == nil {
		m.sorted = make([]Member, 0, m.view.n)
		for name, value := range m.view.All() {
			m.sorted = append(m.sorted, Member{name, scoreIn(value)})
		}
		SortMembers(m.sorted)
	}
	return m.sorted
}

// SortMembers sorts members by their scores, and those with the same score by their names.
func SortMembers(all []Member) { slices.SortFunc(all, Member.compare) }

// Rank returns a member's rank.
func (m *Members) Rank(name []byte) (rank int, ok bool) {
	if m.result != nil {
		return max(0, m.result.Rank), m.result.Rank >= 0
	}
	value, ok := m.view.Get(name)
	if !ok {
		return 0, false
	}
	own := Member{name, scoreIn(value)}
	for name, value := range m.view.All() {
		if own.compare(Member{name, scoreIn(value)}) > 0 {
			rank++
		}
	}
	return rank, true
}

// InRange returns the members in a range.
func (m *Members) InRange(a *MemberRange) []Member {
	if m.result != nil {
		return m.result.of(a).Members
	}
	all := slices.Clone(a.within(m.all()))
	if a.Back {
		slices.Reverse(all)
	}
	if all = all[min(a.Skip, len(all)):]; a.Limit > 0 {
		all = all[:min(a.Limit, len(all))]
	}
	return all
}

// Count returns the number of members in a range, ignoring its offset and limit.
func (m *Members) Count(a *MemberRange) int {
	if m.result != nil {
		return m.result.of(a).N
	}
	return len(a.within(m.all()))
}

// of returns the result for a range.
func (f *QueryResult) of(a *MemberRange) *RangeResult {
	for i := range f.Ranges {
		if f.Ranges[i].MemberRange.equals(a) {
			return &f.Ranges[i]
		}
	}
	return &RangeResult{}
}

func (a *MemberRange) equals(b *MemberRange) bool {
	return a.From.equals(&b.From) && a.To.equals(&b.To) &&
		a.ByName == b.ByName && a.Back == b.Back && a.Skip == b.Skip && a.Limit == b.Limit && a.Count == b.Count
}

func (b *Bound) equals(c *Bound) bool {
	return b.Score == c.Score && bytes.Equal(b.Name, c.Name) && b.Open == c.Open && b.None == c.None
}

// within returns those of the sorted members that lie in the range.
func (a *MemberRange) within(all []Member) []Member {
	from := sort.Search(len(all), func(i int) bool { return a.From.None || a.From.precedes(&all[i], a.ByName) })
	to := sort.Search(len(all), func(i int) bool { return !a.To.None && a.To.exceeds(&all[i], a.ByName) })
	return all[from:max(from, to)]
}

// compare compares a bound with a member.
func (b *Bound) compare(m *Member, byName bool) int {
	if byName {
		return bytes.Compare(b.Name, m.Name)
	}
	return cmp.Compare(b.Score, m.Score)
}

// precedes reports whether a member is not below the lower bound b.
func (b *Bound) precedes(m *Member, byName bool) bool {
	c := b.compare(m, byName)
	return c < 0 || c == 0 && !b.Open
}

// exceeds reports whether a member is above the upper bound b.
func (b *Bound) exceeds(m *Member, byName bool) bool {
	c := b.compare(m, byName)
	return c < 0 || c == 0 && b.Open
}
