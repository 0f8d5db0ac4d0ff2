package replica

import (
	"bytes"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/replica/rank"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file finds members of large sorted sets by their scores and ranks, in the rows of their order (order.go).

// ordered are the members of a set in their order at one moment.
type ordered struct {
	row  []byte // of the head
	head *version.Cell
	name []byte                                      // what all rows beside it begin with
	set  []byte                                      // what the index calls it
	rows rowWalk                                     // the rows of the order; nil: only what the index holds is at hand
	get  func(*version.Field) (*version.Cell, error) // the row of a member

	index  *rank.Index
	stored *version.Cell // the head that the store has: the state for the index
	since  *changes      // what a group has changed since then; nil: nothing
	budget *loadBudget   // of the part that is being found
	far    bool          // it walks past any number of members, whatever the index knows
}

var (
	// errBehind: the index is not at the moment of the head. It will be soon.
	errBehind = errors.New("the index is at another moment")
	// errNotHeld: the rows have to be read.
	errNotHeld = errors.New("the index does not hold these members")
)

// begin returns the members of a set to whose order the index pays attention from now on.
func (o ordered) begin() *ordered {
	o.name, o.set = listName(o.row, o.head.Rows), orderName(o.row, o.head.Rows)
	if o.rows != nil && o.stored.IsLarge() && o.stored.Rows == o.head.Rows && !o.index.Knows(o.set) {
		o.index.Begin(o.set, o.stored.Digest(), o.stored.NumMembers())
	}
	return &o
}

// all are the places between which all members lie.
var allFrom, allTo = (&version.Among{From: version.Bound{None: true}, To: version.Bound{None: true}}).Places(version.Member{})

// find answers the questions of a part. It also returns the members that these name.
func (o *ordered) find(part version.Projection) (f *version.QueryResult, named []version.Field, err error) {
	o.budget = budgetOf(part)
	f = &version.QueryResult{Stretches: version.Stretches(part.Ranks, o.head.NumMembers()), Rank: -1}
	for _, s := range f.Stretches {
		some, err := o.stretch(s.At, s.N)
		if err != nil {
			return nil, nil, err
		}
		f.Members = append(f.Members, some...)
	}
	if part.RankOf != nil {
		m, place, err := o.member(part.RankOf)
		if err == nil && place != nil {
			named = append(named, *m)
			f.Rank, err = o.rankOf(place)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	among := part.Among
	if part.Around != nil {
		m, place, err := o.member(part.Around.Name)
		if err != nil {
			return nil, nil, err
		}
		if center, ok := version.ParseScorePosition(place); ok {
			named, among = append(named, *m), part.Around.Among(center.Score)
		}
	}
	for _, a := range among {
		found, err := o.among(a)
		if err != nil {
			return nil, nil, err
		}
		f.Among = append(f.Among, found)
	}
	return f, named, nil
}

// member returns a member, and its place by its score; nil: it is not there.
func (o *ordered) member(name []byte) (m *version.Field, place []byte, err error) {
	f := version.Projection{Kind: version.SortedSet, Names: [][]byte{name}}.Fields()[0]
	c, err := o.get(&f)
	if c == nil || err != nil {
		return nil, nil, err
	}
	m = &c.Fields[0]
	if place = o.head.AppendScorePosition(nil, m); place == nil || o.rows != nil {
		return m, place, nil
	}
	now := false // it may have been read later than the head
	err = o.walk(place, allTo, false, func(at []byte) bool {
		now = bytes.Equal(at, place)
		return false
	})
	if err == nil && !now {
		err = errBehind
	}
	return m, place, err
}

// stretch returns n members from the at-th on. If there are fewer, rows are missing.
func (o *ordered) stretch(at, n int) (found []version.Member, err error) {
	if found, err = o.upTo(at, n); err == nil && len(found) < n {
		err = storage.DamagedRow(o.set, 0, "the order of a sorted set has fewer members than the set")
	}
	return found, err
}

// upTo is stretch without that check.
func (o *ordered) upTo(at, n int) (found []version.Member, err error) {
	take := func(place []byte) bool {
		found = append(found, memberAt(place))
		return len(found) < n
	}
	if behind := o.head.NumMembers() - at - n; behind < min(at, rank.Apart) {
		err = o.walk(allFrom, allTo, true, func(place []byte) bool {
			behind--
			return behind >= 0 || take(place)
		})
		slices.Reverse(found)
		return found, err
	}
	from, before, err := o.seek(at, nil)
	if err != nil {
		return nil, err
	}
	err = o.count(from, allTo, before, func(i int, place []byte) bool { return i < at || take(place) })
	return found, err
}

// memberAt returns the member that has a place, which is valid only now.
func memberAt(place []byte) version.Member {
	m, _ := version.ParseScorePosition(bytes.Clone(place))
	return m
}

// rankOf returns how many members come before a place.
func (o *ordered) rankOf(place []byte) (n int, err error) {
	if o.since != nil {
		return o.ranks().Rank(o.at(place))
	}
	from, n, err := o.seek(0, place)
	if err != nil {
		return 0, err
	}
	err = o.count(from, place, n, func(i int, _ []byte) bool {
		n = i + 1
		return true
	})
	return n, err
}

// among returns the members between two bounds, or how many they are.
func (o *ordered) among(a version.Among) (f version.RangeResult, err error) {
	f.Among = a
	var first version.Member
	if a.ByName && o.head.NumMembers() > 0 {
		some, err := o.stretch(0, 1)
		if err != nil {
			return f, err
		}
		first = some[0]
	}
	from, to := a.Places(first)
	if bytes.Compare(from, to) >= 0 {
		return f, nil
	}
	if a.Count || a.Skip > rank.Apart {
		err = o.byRank(&f, from, to)
		return f, err
	}
	skip := a.Skip
	err = o.walk(from, to, a.Back, func(place []byte) bool {
		if skip > 0 {
			skip--
			return true
		}
		f.Members = append(f.Members, memberAt(place))
		return a.Most == 0 || len(f.Members) < a.Most
	})
	return f, err
}

// byRank is among where members are counted, or many are left out.
func (o *ordered) byRank(f *version.RangeResult, from, to []byte) error {
	first, err := o.rankOf(from)
	if err != nil {
		return err
	}
	end, err := o.rankOf(to)
	if f.N = end - first; err != nil || f.Count {
		return err
	}
	n := f.N - f.Skip
	if f.Most > 0 {
		n = min(n, f.Most)
	}
	if n <= 0 {
		return nil
	}
	at := first + f.Skip
	if f.Back {
		at = end - f.Skip - n
	}
	if f.Members, err = o.stretch(at, n); f.Back {
		slices.Reverse(f.Members)
	}
	return err
}

// nearFirst is how many members a walk passes in the time that it takes to select one among a group's changes.
const nearFirst = 64

// seek returns a place, and how many members come before it, from which one may walk on to the at-th member, or, if it is
// not nil, to another place.
func (o *ordered) seek(at int, place []byte) (from []byte, before int, err error) {
	known, state := false, o.stored.Digest()
	switch {
	case place != nil:
		from, before, known = o.index.Near(o.set, state, place)
	case at == 0 || o.since != nil && at < nearFirst:
		return allFrom, 0, nil
	case o.since != nil:
		row, err := o.ranks().Select(at)
		if row == nil {
			return allFrom, 0, err
		}
		return row[len(o.name):], at, err
	default:
		from, before, known = o.index.Seek(o.set, state, at)
	}
	switch {
	case known && from != nil:
		return from, before, nil
	case known || o.far || o.rows != nil && o.head.NumMembers() <= rank.Loadable:
		return allFrom, 0, nil
	}
	return nil, 0, errBehind
}

// count calls fn with the places of members in [from, to), until it wants no more. The first one has the number i. If the way is
// long, the index learns what has which number.
func (o *ordered) count(from, to []byte, i int, fn func(i int, place []byte) bool) error {
	var marks []rank.Mark
	begin := i
	err := o.walk(from, to, false, func(place []byte) bool {
		if i > begin && (i-begin)%rank.Apart == 0 {
			marks = append(marks, rank.Mark{Place: bytes.Clone(place), Rank: i})
		}
		i++
		return fn(i-1, place)
	})
	if len(marks) > 0 && o.since == nil {
		o.index.Learn(o.set, o.stored.Digest(), marks)
	}
	return err
}

// walk calls fn with the places of members in [from, to), or back, until it wants no more. They are valid only in the call.
func (o *ordered) walk(from, to []byte, back bool, fn func(place []byte) bool) error {
	if first := o.head.FirstPosition(); bytes.Compare(from, first) < 0 {
		from = first
	}
	if bytes.Compare(from, to) >= 0 {
		return nil
	}
	rows := rowWalk(o.walkHeld)
	if o.since != nil {
		if !o.hasStoredOrder() {
			rows = noRows
		}
		rows = o.since.orderRows().Over(rows)
	}
	return o.budget.meter(rows)(o.at(from), o.at(to), back, func(row, _ []byte, damaged error) (bool, error) {
		if damaged != nil {
			return false, damaged
		}
		return fn(row[len(o.name):]), nil
	})
}

// at returns the row of a place.
func (o *ordered) at(place []byte) []byte { return slices.Concat(o.name, place) }
