package stringcmd

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/version"
)

var rangeCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "getrange", Group: "string", Since: "2.4.0", Arity: 4, Flags: "readonly",
			Syntax:  "key start:int end:int",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Read a byte range of a string", Cost: spec.PerItem,
		},
		NeedsBytes: getRangeBytes, Handler: getRange,
	},
	{
		Spec: spec.Spec{
			Name: "substr", Group: "string", Since: "1.0.0", Arity: 4, Flags: "readonly",
			Syntax:  "key start:int end:int",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Old name of GETRANGE", Cost: spec.PerItem,
			Deprecated: "2.0.0", ReplacedBy: "GETRANGE",
		},
		NeedsBytes: getRangeBytes, Handler: getRange,
	},
	{
		Spec: spec.Spec{
			Name: "setrange", Group: "string", Since: "2.2.0", Arity: 4, Flags: "write denyoom",
			Syntax:  "key offset:int value",
			Keys:    spec.Keys{spec.Key(1, "RW update")},
			Summary: "Patch a string from a byte offset on", Cost: spec.ValueSize,
		},
		Class: command.RMW, Parse: parseSetRange, Handler: setRange, Padding: setRangePadding,
	},
}

const errOffset = command.Fault("ERR offset is out of range")

// getRange handles GETRANGE and SUBSTR.
func getRange(tx *command.Tx, c *command.Call) command.Reply {
	from, err := command.ParseInt(c.Args[2])
	if err != nil {
		return tx.Fail(err)
	}
	to, err := command.ParseInt(c.Args[3])
	if err != nil {
		return tx.Fail(err)
	}
	v, _ := tx.Excerpt(c)
	first, last, ok := clampRange(from, to, v.Length)
	if !ok || isReversed(from, to) {
		return command.Bulk(nil)
	}
	part := v.Bytes[first-v.Offset : last+1-v.Offset]
	if v.IsDraft || int64(len(v.Bytes)) < v.Length {
		part = slices.Clone(part) // a reply that waits for its client must not keep the whole value in memory
	}
	return command.Bulk(part)
}

// clampRange resolves a range in a value of length n to its first and last position. Negative
// positions count from the end. ok is false if the range is empty.
func clampRange(from, to, n int64) (first, last int64, ok bool) {
	if from < 0 {
		from = max(0, n+from)
	}
	if to < 0 {
		to = max(0, n+to)
	}
	to = min(to, n-1)
	return from, to, from <= to
}

// isReversed reports whether both positions count from the end, and from is after to. Most
// commands treat such a range as empty, although clamping could turn it into the first byte.
func isReversed(from, to int64) bool { return from < 0 && to < 0 && from > to }

func parseSetRange(c *command.Call) (err error) {
	c.Amount, err = command.ParseInt(c.Args[2])
	if err == nil && c.Amount < 0 {
		err = errOffset
	}
	return err
}

func setRangePadding(args [][]byte) int64 {
	offset, _ := command.ParseInt(args[2]) // a bad offset stores nothing
	return offset
}

// setRange handles SETRANGE. It pads the value with zeros if needed.
func setRange(tx *command.Tx, c *command.Call) command.Reply {
	offset, part := c.Amount, c.Args[3]
	old, _ := tx.Get()
	if len(part) == 0 {
		return command.Int(int64(len(old)))
	}
	if err := c.Env.CheckLength(min(offset, proto.MaxBulk) + int64(len(part))); err != nil {
		return tx.Fail(err)
	}
	size := max(len(old), int(offset)+len(part))
	tx.Patch(version.LastWriter, size, func(v []byte) { copy(v[offset:], part) })
	return command.Int(int64(size))
}

// bytesOf returns the bytes to load for a range. If the command's arguments are invalid, the
// range does not matter, because the handler fails.
func bytesOf(r bitRange) version.ByteRange {
	return func(length int) (from, to int) {
		first, last, ok := r.bits(int64(length))
		if !ok {
			return 0, 0
		}
		return int(first >> 3), int(last>>3) + 1
	}
}

func getRangeBytes(c *command.Call) version.ByteRange {
	from, _ := command.ParseInt(c.Args[2])
	to, _ := command.ParseInt(c.Args[3])
	return bytesOf(bitRange{from: from, to: to})
}
