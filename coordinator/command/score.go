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
