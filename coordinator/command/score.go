package command

import (
	"bytes"
	"math"
	"strconv"

	"github.com/dynaring/dynaring/storage/version"
)

// This file is how scores of sorted sets are read and shown.

const (
	errScoreRange = Fault("ERR min or max is not a float")
	errNameRange  = Fault("ERR min or max not valid string range item")
)

// ParseScore reads a score, or a weight.
func ParseScore(word []byte) (float64, error) {
	f, rounded, ok := parseDouble(string(word))
	if !ok || rounded && (f == 0 || math.IsInf(f, 0)) {
		return 0, errNotFloat
	}
	return f, nil
}

// AppendScore appends a score with 17 digits, as C prints it.
func AppendScore(dst []byte, f float64) []byte {
	switch {
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	}
	if n, whole := version.Whole(f); whole && n != 0 { // the same digits, with less work; 0 may have a sign
		return strconv.AppendInt(dst, n, 10)
	}
	return strconv.AppendFloat(dst, f, 'g', 17, 64)
}

// scoreReply answers the score that the value of a sorted set's field is.
func scoreReply(value []byte, ok bool) Reply {
	if !ok {
		return Reply{}
	}
	score, _ := version.ParseScore(value)
	return Score(score)
}

// scannedScore returns a score as ZSCAN shows it. Redis keeps those of small sets as whole numbers where it can.
func scannedScore(value []byte, isSmall bool) []byte {
	score, _ := version.ParseScore(value)
	if isSmall && score == math.Trunc(score) && math.Abs(score) <= math.MaxInt64/2+1 {
		return strconv.AppendInt(nil, int64(score), 10)
	}
	return AppendScore(nil, score)
}

// scoreBound reads one end of a range of scores. After a bracket, the score itself is not meant.
func scoreBound(word []byte) (b version.Bound, err error) {
	var ok bool
	word, b.Open = bytes.CutPrefix(word, []byte("("))
	if b.Score, _, ok = ParseLooseDouble(word); !ok {
		err = errScoreRange
	}
	return b, err
}

// nameBound reads one end of a range of names: after a bracket, or "-" and "+" for the ends of all names.
func nameBound(word []byte) (b version.Bound, err error) {
	switch text := Quote(string(word)); {
	case text == "-" || text == "+":
		b.None, b.Name = true, word[:1]
	case text != "" && (text[0] == '(' || text[0] == '['):
		b.Open, b.Name = text[0] == '(', word[1:]
	default:
		err = errNameRange
	}
	return b, err
}
