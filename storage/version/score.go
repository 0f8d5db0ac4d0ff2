package version

import (
	"bytes"
	"encoding/binary"
	"math"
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

// maxWhole is the least whole number from which on a score may be the sum of others and not have all digits.
const maxWhole = 1 << 53

// Whole returns a score as a whole number, if it is one and can be added to without loss.
func Whole(score float64) (n int64, ok bool) {
	if score != math.Trunc(score) || math.Abs(score) >= maxWhole {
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
	value, ok := c.Shown(f)
	if !ok {
		return nil
	}
	return Member{f.Name[1:], scoreIn(value)}.appendOrder(dst)
}

// appendOrder appends to dst the place of a sorted set's member by its score: the order of these places, as bytes, is that
// of the members.
func (m Member) appendOrder(dst []byte) []byte {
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

// Places returns between which places by their scores all members lie that are meant: [from, to). If the bounds are
// names, it takes the first member to know which score all of them have.
func (a *Among) Places(first Member) (from, to []byte) {
	return a.From.place(a.ByName, first.Score, false), a.To.place(a.ByName, first.Score, true)
}

// place returns the least place that is not below a lower bound, or that is above an upper one.
func (b *Bound) place(byName bool, score float64, upper bool) []byte {
	switch {
	case b.None && upper:
		return []byte{inOrder + 1}
	case b.None:
		return []byte{inOrder}
	case byName && b.Open != upper: // the next name
		return append(Member{b.Name, score}.appendOrder(nil), 0)
	case byName:
		return Member{b.Name, score}.appendOrder(nil)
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
func (c *Cell) WithFirstPosition(place []byte) *Cell {
	if c.of(List).fields+c.of(Stream).fields > 0 {
		return c
	}
	next, about := *c, c.forChange()
	about.ends = &ends{{beyond: bytes.Clone(place[:min(len(place), MaxFirstPosition)])}, {beyond: []byte{inOrder + 1}}}
	next.Collection = &about
	next.encode()
	return &next
}

// ParseScorePosition returns the member that has a place by its score.
func ParseScorePosition(place []byte) (m Member, ok bool) {
	if len(place) < 1+8 || place[0] != inOrder {
		return m, false
	}
	bits := binary.BigEndian.Uint64(place[1:])
	if bits>>63 == 1 {
		bits &^= 1 << 63
	} else {
		bits = ^bits
	}
	return Member{place[1+8:], math.Float64frombits(bits)}, true
}
