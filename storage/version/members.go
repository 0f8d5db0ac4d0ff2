package version

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
)

// Members are those of a sorted set, in the order of their scores. Of a large set they know what was asked for.
type Members struct {
	view   View
	sorted []Member // nil: that took no sorting yet
	found  *QueryResult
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
	Stretches []Interval    // of Projection.Ranks
	Members   []Member      // in them
	Among     []RangeResult // one for each of Projection.Among or Projection.Around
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
func (c *Cell) NumMembers() int { return int(c.of(SortedSet).shown) }

// WithResult returns the head with the answer to the questions of a part.
func (c *Cell) WithResult(f *QueryResult) *Cell {
	next, about := *c, *c.Collection
	about.found, next.Collection = f, &about
	return &next
}

// Names returns the names of all members that were found, as fields.
func (f *QueryResult) Names() []Field {
	all := slices.Clip(f.Members)
	for i := range f.Among {
		all = append(all, f.Among[i].Members...)
	}
	fields := make([]Field, len(all))
	for i := range all {
		fields[i] = newField(SortedSet, all[i].Name)
	}
	return fields
}

// Members returns the members of a sorted set in their order.
func (v View) Members() Members { return Members{view: v, found: v.found} }

// Len returns how many there are.
func (m *Members) Len() int { return m.view.n }

// At returns the i-th one from the lowest score on.
func (m *Members) At(i int) Member {
	if m.found == nil {
		return m.all()[i]
	}
	at := 0
	for _, s := range m.found.Stretches {
		if i < s.At+s.N {
			at += i - s.At
			break
		}
		at += s.N
	}
	return m.found.Members[at]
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
	if m.found != nil {
		return max(0, m.found.Rank), m.found.Rank >= 0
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
	if m.found != nil {
		return m.found.of(a).Members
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
	if m.found != nil {
		return m.found.of(a).N
	}
	return len(a.within(m.all()))
}

// of returns the answer to one question.
func (f *QueryResult) of(a *Among) *RangeResult {
	for i := range f.Among {
		if f.Among[i].Among.equals(a) {
			return &f.Among[i]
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
