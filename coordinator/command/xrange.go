package command

import (
	"math"

	"github.com/dynaring/dynaring/coordinator/command/stream"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is how clients read ranges of a stream's entries.

const (
	errFromID = Fault("ERR invalid start ID for the interval")
	errToID   = Fault("ERR invalid end ID for the interval")
)

// interval is a range of ids, as XRANGE names it.
type interval struct{ from, to stream.ID }

// bound reads one end of an interval.
func bound(word []byte, missing uint64) (id stream.ID, open bool, err error) {
	if open = len(word) > 1 && word[0] == '('; open {
		word = word[1:]
	}
	switch {
	case !open && string(word) == "-":
		return stream.ID{}, false, nil
	case !open && string(word) == "+":
		return stream.Last, false, nil
	}
	if id, err = stream.Parse(word, missing); err != nil {
		err = errStreamID
	}
	return id, open, err
}

func fromID(word []byte) (stream.ID, error) {
	id, open, err := bound(word, 0)
	if err == nil && open {
		next, ok := id.Next()
		if !ok {
			return id, errFromID
		}
		return next, nil
	}
	return id, err
}

func toID(word []byte) (stream.ID, error) {
	id, open, err := bound(word, math.MaxUint64)
	if err == nil && open {
		before, ok := id.Before()
		if !ok {
			return id, errToID
		}
		return before, nil
	}
	return id, err
}

func intervalOf(from, to []byte) (i interval, err error) {
	if i.from, err = fromID(from); err == nil {
		i.to, err = toID(to)
	}
	return i, err
}

// spanning is the words of XRANGE or XREVRANGE.
type spanning struct {
	interval
	back  bool
	count int64 // -1: all
}

func xRangeOf(args [][]byte) (r spanning, err error) {
	from, to := args[2], args[3]
	if r.back = Is(args[0], "XREVRANGE"); r.back {
		from, to = to, from
	}
	if r.interval, err = intervalOf(from, to); err != nil {
		return r, err
	}
	r.count = -1
	for words := args[4:]; len(words) > 0; words = words[2:] {
		if len(words) < 2 || !Is(words[0], "COUNT") {
			return r, ErrSyntax
		}
		if r.count, err = ParseInt(words[1]); err != nil {
			return r, err
		}
		r.count = max(r.count, 0)
	}
	return r, nil
}

func parseXRange(c *Call) error {
	_, err := xRangeOf(c.Args)
	return err
}

// take returns up to so many entries of a range; a negative number: all.
func (s entries) take(i interval, back bool, count int64) (list []Reply) {
	if count == 0 {
		return nil
	}
	s.each(i.from, i.to, back, func(e entry) bool {
		list = append(list, e.reply())
		return int64(len(list)) != count
	})
	return list
}

// see looks at the entries that take returns.
func (s entries) see(i interval, back bool, count int64) {
	if count == 0 {
		return
	}
	s.each(i.from, i.to, back, func(entry) bool {
		count--
		return count != 0
	})
}

func xRangePart(c *Call) version.Projection {
	r, _ := xRangeOf(c.Args) // checked before
	return looking(func(s entries) { s.see(r.interval, r.back, r.count) })
}

func xRange(tx *Tx, c *Call) Reply {
	r, _ := xRangeOf(c.Args)
	s := tx.stream()
	if r.count == 0 && tx.Exists() {
		return NullArray()
	}
	return Array(s.take(r.interval, r.back, r.count)...)
}
