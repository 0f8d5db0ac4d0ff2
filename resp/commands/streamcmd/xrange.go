package streamcmd

import (
	"math"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/stream"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has XRANGE and XREVRANGE, and the ID intervals that other commands use too.

var xRangeCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "xrange", Group: "stream", Since: "5.0.0", Arity: -4, Flags: "readonly",
			Syntax:  "key start end [COUNT count:int]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Read entries between two IDs", Cost: spec.PerItem,
		},
		Kind: version.Stream, Needs: xRangeProjection, Parse: parseXRange, Handler: xRange,
		ChunkHandler: xRangeChunks,
	},
	{
		Spec: spec.Spec{
			Name: "xrevrange", Group: "stream", Since: "5.0.0", Arity: -4, Flags: "readonly",
			Syntax:  "key end start [COUNT count:int]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "XRANGE, newest first", Cost: spec.PerItem,
		},
		Kind: version.Stream, Needs: xRangeProjection, Parse: parseXRange, Handler: xRange,
		ChunkHandler: xRangeChunks,
	},
}

const (
	errFromID = command.Fault("ERR invalid start ID for the interval")
	errToID   = command.Fault("ERR invalid end ID for the interval")
)

// interval is an inclusive range of entry IDs.
type interval struct{ from, to stream.ID }

// parseIDBound parses one end of an interval. missing is the default sequence number.
func parseIDBound(arg []byte, missing uint64) (id stream.ID, open bool, err error) {
	if open = len(arg) > 1 && arg[0] == '('; open {
		arg = arg[1:]
	}
	switch {
	case !open && string(arg) == "-":
		return stream.ID{}, false, nil
	case !open && string(arg) == "+":
		return stream.Last, false, nil
	}
	if id, err = stream.Parse(arg, missing); err != nil {
		err = errStreamID
	}
	return id, open, err
}

func parseStartID(arg []byte) (stream.ID, error) {
	id, open, err := parseIDBound(arg, 0)
	if err == nil && open {
		next, ok := id.Next()
		if !ok {
			return id, errFromID
		}
		return next, nil
	}
	return id, err
}

func parseEndID(arg []byte) (stream.ID, error) {
	id, open, err := parseIDBound(arg, math.MaxUint64)
	if err == nil && open {
		before, ok := id.Before()
		if !ok {
			return id, errToID
		}
		return before, nil
	}
	return id, err
}

func parseInterval(from, to []byte) (i interval, err error) {
	if i.from, err = parseStartID(from); err == nil {
		i.to, err = parseEndID(to)
	}
	return i, err
}

// xRangeArgs are the parsed arguments of XRANGE or XREVRANGE.
type xRangeArgs struct {
	interval
	back  bool
	count int64 // -1: all
}

func parseXRangeArgs(args [][]byte) (r xRangeArgs, err error) {
	from, to := args[2], args[3]
	if r.back = command.Is(args[0], "XREVRANGE"); r.back {
		from, to = to, from
	}
	if r.interval, err = parseInterval(from, to); err != nil {
		return r, err
	}
	r.count = -1
	for rest := args[4:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) < 2 || !command.Is(rest[0], "COUNT") {
			return r, command.ErrSyntax
		}
		if r.count, err = command.ParseInt(rest[1]); err != nil {
			return r, err
		}
		r.count = max(r.count, 0)
	}
	return r, nil
}

func parseXRange(c *command.Call) error {
	_, err := parseXRangeArgs(c.Args)
	return err
}

// rangeReplies returns up to count entries of an interval; all if count is negative.
func (s streamView) rangeReplies(i interval, back bool, count int64) (list []command.Reply) {
	if count == 0 {
		return nil
	}
	expected := max(1, min(count, int64(s.Loaded().Len())))
	s.eachEntry(i.from, i.to, back, func(e entry) bool {
		if list == nil {
			list = make([]command.Reply, 0, expected)
		}
		list = append(list, e.reply())
		return int64(len(list)) != count
	})
	return list
}

// touchRange reads the same entries as rangeReplies, for a dry run.
func (s streamView) touchRange(i interval, back bool, count int64) {
	if count == 0 {
		return
	}
	s.eachEntry(i.from, i.to, back, func(entry) bool {
		count--
		return count != 0
	})
}

func xRangeProjection(c *command.Call) version.Projection {
	r, _ := parseXRangeArgs(c.Args) // validated by Parse
	return dryRun(func(s streamView) { s.touchRange(r.interval, r.back, r.count) })
}

func xRange(tx *command.Tx, c *command.Call) command.Reply {
	r, _ := parseXRangeArgs(c.Args)
	s := streamOf(tx)
	if r.count == 0 && tx.Exists() {
		return command.NullArray()
	}
	return command.Array(s.rangeReplies(r.interval, r.back, r.count)...)
}

// xRangeChunks walks the range twice: the number of entries comes first in the reply.
func xRangeChunks(f command.Snapshot, c *command.Call) (command.Sequence, error) {
	r, _ := parseXRangeArgs(c.Args) // validated by Parse
	s, n := streamView{View: f.View}, 0
	s.eachEntry(r.from, r.to, r.back, func(entry) bool {
		n++
		return int64(n) != r.count
	})
	return command.ArraySeq(n, func(yield func(command.Reply) bool) {
		s.eachEntry(r.from, r.to, r.back, func(e entry) bool { return yield(e.reply()) })
	}), nil
}
