package zset

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"sort"
)

// Bound is one end of a range of scores or names.
type Bound struct {
	Score float64 // may be infinite
	Name  []byte
	Open  bool // the bound is exclusive
	None  bool // there is no bound
}

// Range is a query for the members of a sorted set between two bounds.
type Range struct {
	From, To    Bound // the lower one comes first, also with Back
	ByName      bool  // the bounds are names, and all members have the same score; else they are scores
	Back        bool  // from the highest to the lowest
	Skip, Limit int   // as OFFSET and LIMIT; a limit of 0: all
	Count       bool  // only the number of members is needed
	// Matches tells the load of a large set which scores the command has a use for; nil: all. The command has to
	// check them again, since a small set is loaded whole. Such a range has no Skip, Limit or Count.
	Matches func(score float64) bool
}

// RangesAround is a query whose ranges depend on the score of the member Name. It finds nothing if
// that member does not exist.
type RangesAround struct {
	Name   []byte
	Ranges func(score float64) []Range
}

// RangeResult is the members in a range, or their number.
type RangeResult struct {
	Range
	Members []Member
	N       int
}

// Equal reports whether two ranges of one projection are the same query. It cannot compare Matches.
func (a *Range) Equal(b *Range) bool {
	return a.From.equals(&b.From) && a.To.equals(&b.To) &&
		a.ByName == b.ByName && a.Back == b.Back && a.Skip == b.Skip && a.Limit == b.Limit && a.Count == b.Count
}

func (b *Bound) equals(c *Bound) bool {
	return b.Score == c.Score && bytes.Equal(b.Name, c.Name) && b.Open == c.Open && b.None == c.None
}

// Within returns those of the sorted members that lie in the range.
func (a *Range) Within(all []Member) []Member {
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

// Positions returns the score positions [from, to) of the members in the range. If the bounds
// are names, all members are taken to have the score of first.
func (a *Range) Positions(first Member) (from, to []byte) {
	return a.From.position(a.ByName, first.Score, false), a.To.position(a.ByName, first.Score, true)
}

// position returns the lowest score position that is not below a lower bound, or that is above
// an upper one.
func (b *Bound) position(byName bool, score float64, upper bool) []byte {
	switch {
	case b.None && upper:
		return []byte{Prefix + 1}
	case b.None:
		return []byte{Prefix}
	case byName && b.Open != upper: // the next name
		return append(Member{b.Name, score}.AppendPosition(nil), 0)
	case byName:
		return Member{b.Name, score}.AppendPosition(nil)
	case b.Open != upper:
		return binary.BigEndian.AppendUint64([]byte{Prefix}, orderOf(b.Score)+1)
	}
	return appendScore([]byte{Prefix}, b.Score)
}
