package zset

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/storage/codec"
)

// Member is a member of a sorted set.
type Member struct {
	Name  []byte
	Score float64
}

// Compare orders members by their scores, and those with the same score by their names.
func (m Member) Compare(o Member) int {
	switch { // no score is NaN, so this is faster than cmp.Compare
	case m.Score < o.Score:
		return -1
	case m.Score > o.Score:
		return 1
	}
	return bytes.Compare(m.Name, o.Name)
}

// Sort sorts members by their scores, and those with the same score by their names.
func Sort(all []Member) { slices.SortFunc(all, Member.Compare) }

// ParseScore reads the value of a sorted set's field: an integer, a fraction or an infinity. -0
// is 0.
func ParseScore(value []byte) (score float64, ok bool) {
	if n, whole := codec.ParseInteger(value); whole {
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
		return codec.FormatInteger(n)
	}
	switch {
	case math.IsInf(score, 1):
		return []byte("inf")
	case math.IsInf(score, -1):
		return []byte("-inf")
	}
	return strconv.AppendFloat(nil, score, 'g', -1, 64)
}

// ScoreIn is ParseScore with 0 for a malformed value, because every member needs a position.
func ScoreIn(value []byte) float64 {
	score, _ := ParseScore(value)
	return score
}

// Prefix is the first byte of every score position. It sorts after the positions of all fields.
const Prefix = 0x44

// AppendPosition appends a member's score position to dst. Score positions sort bytewise
// in the order of the members.
func (m Member) AppendPosition(dst []byte) []byte {
	return append(appendScore(append(dst, Prefix), m.Score), m.Name...)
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

// ParsePosition returns the member at a score position.
func ParsePosition(position []byte) (m Member, ok bool) {
	if len(position) < 1+8 || position[0] != Prefix {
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
