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

// Member is one of a sorted set.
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

// ParseScore reads the value of a sorted set's field. It takes all that commands write: whole numbers, fractions,
// infinite ones. -0 is 0.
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

// maxExactInteger is the least whole number from which on a score may be the sum of others and not have all digits.
const maxExactInteger = 1 << 53

// Whole returns a score as a whole number, if it is one and can be added to without loss.
func Whole(score float64) (n int64, ok bool) {
	if score != math.Trunc(score) || math.Abs(score) >= maxExactInteger {
		return 0, false
	}
	return int64(score), true
}

// FormatScore returns the value of a field that has a score. Whole numbers are whole there, too: so increments add up.
func FormatScore(score float64) []byte {
	if n, ok := Whole(score); ok {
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

// scoreIn is ParseScore where every value has to have a place: what is no score counts as 0.
func scoreIn(value []byte) float64 {
	score, _ := ParseScore(value)
	return score
}

// Members of sorted sets have a second place, by their scores. These places come after those of all fields.
const (
	// FirstOrder is the least byte with which such a place begins.
	FirstOrder = 0x40
	inOrder    = FirstOrder | byte(SortedSet)
)

// AppendScorePosition appends to dst the place by its score of a member of the large sorted set whose head is c; nil: f is not shown, or
// is no member.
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

// appendScorePosition appends to dst the place of a sorted set's member by its score: the order of these places, as bytes, is that
// of the members.
func (m Member) appendScorePosition(dst []byte) []byte {
	return append(appendScore(append(dst, inOrder), m.Score), m.Name...)
}

func appendScore(dst []byte, score float64) []byte {
	return binary.BigEndian.AppendUint64(dst, orderOf(score))
}

// orderOf returns a number for a score: they have the same order, and neighbours have neighbours.
func orderOf(score float64) uint64 {
	bits := math.Float64bits(score)
	if score == 0 {
		bits = 0 // that of -0 is another one
	}
	if bits>>63 == 0 {
		return bits | 1<<63
	}
	return ^bits
}

// Positions returns between which places by their scores all members lie that are meant: [from, to). If the bounds are
// names, it takes the first member to know which score all of them have.
func (a *Among) Positions(first Member) (from, to []byte) {
	return a.From.position(a.ByName, first.Score, false), a.To.position(a.ByName, first.Score, true)
}

// position returns the least place that is not below a lower bound, or that is above an upper one.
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

// FirstPosition returns a place by the score before which no member of a large sorted set lies. It is stored, so that nobody has
// to look for the first member behind a million that were removed.
func (c *Cell) FirstPosition() []byte {
	if first, _ := c.EndBounds(); len(first) > 0 && first[0] == inOrder { // else it is that of a list which the key has been
		return first
	}
	return []byte{inOrder}
}

// MaxFirstPosition is how many bytes of that place a head keeps: every write stores the head again, and a member may be as large as a
// value. A prefix of the place is a lower bound, too.
const MaxFirstPosition = 1 << 10

// WithFirstPosition returns the head with another such place. If the key has lately been a list or a stream, too, the ends are theirs.
func (c *Cell) WithFirstPosition(position []byte) *Cell {
	if c.of(List).fields+c.of(Stream).fields > 0 {
		return c
	}
	next, coll := *c, c.mutableCopy()
	coll.ends = &ends{{bound: bytes.Clone(position[:min(len(position), MaxFirstPosition)])}, {bound: []byte{inOrder + 1}}}
	next.Collection = &coll
	next.encode()
	return &next
}

// ParseScorePosition returns the member that has a place by its score.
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

// Members are those of a sorted set, in the order of their scores. Of a large set they know what was asked for.
type Members struct {
	view   View
	sorted []Member // nil: that took no sorting yet
	result *QueryResult
}

// Bound is one end of a stretch of scores or of names.
type Bound struct {
	Score float64 // may be infinite
	Name  []byte
	Open  bool // the bound itself is not meant
	None  bool // there is no bound
}

// Among are the members of a sorted set between two bounds.
type Among struct {
	From, To   Bound // the lower one comes first, also with Back
	ByName     bool  // the bounds are names, and all members have the same score; else they are scores
	Back       bool  // from the highest to the lowest
	Skip, Most int   // the first ones are left out, and no more are needed; Most 0: all
	Count      bool  // nothing is needed but how many there are
}

// Around are the members among some bounds that follow from the score of one of them; none if that is not there.
type Around struct {
	Name  []byte
	Among func(score float64) []Among
}

// QueryResult is what a replica has found of a large sorted set or stream: the answer to the questions of a part.
type QueryResult struct {
	Intervals []Interval    // of Projection.Ranks
	Members   []Member      // in them
	Ranges    []RangeResult // one for each of Projection.Among or Projection.Around
	Rank      int           // of Projection.RankOf; negative: it is not there

	Counts map[string][]KeyCount // of the indexes that Projection.DryRun has counted, by their prefixes
}

// RangeResult are the members between two bounds, or how many they are.
type RangeResult struct {
	Among
	Members []Member
	N       int
}

// IsSortedSet reports whether the cell is the head of a large sorted set.
func (c *Cell) IsSortedSet() bool { return c.IsLarge() && c.Kind() == SortedSet }

// NumMembers returns how many members a large sorted set shows.
func (c *Cell) NumMembers() int { return int(c.of(SortedSet).visible) }

// WithResult returns the head with the answer to the questions of a part.
func (c *Cell) WithResult(f *QueryResult) *Cell {
	next, coll := *c, *c.Collection
	coll.result, next.Collection = f, &coll
	return &next
}

// Fields returns the names of all members that were found, as fields.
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

// Len returns how many there are.
func (m *Members) Len() int { return m.view.n }

// At returns the i-th one from the lowest score on.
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

// all returns the members of a set that is here as a whole.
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

// Rank returns how many members come before one.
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

// Among returns those between two bounds.
func (m *Members) Among(a *Among) []Member {
	if m.result != nil {
		return m.result.of(a).Members
	}
	all := slices.Clone(a.within(m.all()))
	if a.Back {
		slices.Reverse(all)
	}
	if all = all[min(a.Skip, len(all)):]; a.Most > 0 {
		all = all[:min(a.Most, len(all))]
	}
	return all
}

// Count returns how many there are between two bounds, whatever limit there is.
func (m *Members) Count(a *Among) int {
	if m.result != nil {
		return m.result.of(a).N
	}
	return len(a.within(m.all()))
}

// of returns the answer to one question.
func (f *QueryResult) of(a *Among) *RangeResult {
	for i := range f.Ranges {
		if f.Ranges[i].Among.equals(a) {
			return &f.Ranges[i]
		}
	}
	return &RangeResult{}
}

func (a *Among) equals(b *Among) bool {
	return a.From.equals(&b.From) && a.To.equals(&b.To) &&
		a.ByName == b.ByName && a.Back == b.Back && a.Skip == b.Skip && a.Most == b.Most && a.Count == b.Count
}

func (b *Bound) equals(c *Bound) bool {
	return b.Score == c.Score && bytes.Equal(b.Name, c.Name) && b.Open == c.Open && b.None == c.None
}

// within returns those of some members that lie between the bounds.
func (a *Among) within(all []Member) []Member {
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
