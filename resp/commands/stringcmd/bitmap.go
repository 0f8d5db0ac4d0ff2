package stringcmd

import (
	"encoding/binary"
	"math/bits"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/version"
)

var bitmapCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "setbit", Group: "bitmap", Since: "2.2.0", Arity: 4, Flags: "write denyoom",
			Syntax:  "key offset:int value:int",
			Keys:    spec.Keys{spec.Key(1, "RW access update")},
			Summary: "Write one bit of a string", Cost: spec.Constant,
			CostNote: "but the first call after another command has written the string costs its size",
		},
		Class: command.RMW, Needs: setBitPage, Parse: parseSetBit, Handler: setBit, Padding: setBitPadding,
	},
	{
		Spec: spec.Spec{
			Name: "getbit", Group: "bitmap", Since: "2.2.0", Arity: 3, Flags: "readonly fast",
			Syntax:  "key offset:int",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Read one bit of a string", Cost: spec.Constant,
		},
		Needs: getBitPage, NeedsBytes: getBitBytes, Handler: getBit,
	},
	{
		Spec: spec.Spec{
			Name: "bitcount", Group: "bitmap", Since: "2.6.0", Arity: -2, Flags: "readonly",
			Syntax:  "key index=[start:int end:int index_unit=[BYTE | BIT]@7.0.0]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Population count of a range", Cost: spec.PerItem,
		},
		NeedsBytes: bitCountBytes, Handler: bitCount,
	},
	{
		Spec: spec.Spec{
			Name: "bitpos", Group: "bitmap", Since: "2.8.7", Arity: -3, Flags: "readonly",
			Syntax:  "key bit:int index=[start:int end_index=[end:int index_unit=[BYTE | BIT]@7.0.0]]",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Locate the first 0 or 1 in a range", Cost: spec.PerItem,
		},
		NeedsBytes: bitPosBytes, Handler: bitPos,
	},
}

const (
	errBitOffset = command.Fault("ERR bit offset is not an integer or out of range")
	errBit       = command.Fault("ERR bit is not an integer or out of range")
	errBitArg    = command.Fault("ERR The bit argument must be 1 or 0.")
)

// parseBitOffset reads an offset in bits, which must lie within the longest string that
// Redis allows. After a # the offset counts fields of width bits.
func parseBitOffset(arg []byte, width int64) (int64, error) {
	unit := int64(1)
	if width > 0 && len(arg) > 0 && arg[0] == '#' {
		arg, unit = arg[1:], width
	}
	n, err := command.ParseInt(arg)
	if err != nil || n < 0 || n > proto.MaxBulk*8/unit || n*unit >= proto.MaxBulk*8 {
		return 0, errBitOffset
	}
	return n * unit, nil
}

// bitAt returns a bit of a value, counted from the highest bit of the first byte; 0 beyond
// the end of the value.
func bitAt(value []byte, at int64) byte {
	if at>>3 >= int64(len(value)) {
		return 0
	}
	return value[at>>3] >> (7 - at&7) & 1
}

func setBitAt(value []byte, at int64, bit byte) {
	mask := byte(1) << (7 - at&7)
	value[at>>3] &^= mask
	if bit != 0 {
		value[at>>3] |= mask
	}
}

func getBit(tx *command.Tx, c *command.Call) command.Reply {
	at, err := parseBitOffset(c.Args[2], 0)
	if err != nil {
		return tx.Fail(err)
	}
	v, _ := tx.Excerpt(c)
	return command.Int(int64(bitAt(v.Bytes, v.Bit(at))))
}

func parseSetBit(c *command.Call) (err error) {
	if c.Amount, err = parseBitOffset(c.Args[2], 0); err != nil {
		return err
	}
	if n, err := command.ParseInt(c.Args[3]); err != nil || n&^1 != 0 {
		return errBit
	}
	return c.Env.CheckLength(c.Amount>>3 + 1)
}

func setBitPadding(args [][]byte) int64 {
	offset, _ := parseBitOffset(args[2], 0) // a bad offset is 0, and stores nothing
	return offset >> 3
}

// setBitPage selects the length too if the bit is cleared: the command then has an event only if it was set, or if the string grows.
func setBitPage(c *command.Call) version.Projection {
	p := command.PageProjection(c.Amount >> 3)
	p.Counted = c.Args[3][0] == '0'
	return p
}

func setBit(tx *command.Tx, c *command.Call) command.Reply {
	var was byte
	bit := c.Args[3][0] - '0'
	grows := tx.PatchByte(int(c.Amount>>3), func(b []byte) {
		was = bitAt(b, c.Amount&7)
		setBitAt(b, c.Amount&7, bit)
	})
	tx.NoEvent = bit == was && !grows
	return command.Int(int64(was))
}

// bitRange is a range of BITCOUNT and BITPOS.
type bitRange struct {
	from, to int64 // negative: counted from the end
	inBits   bool  // the unit is bits, not bytes
}

// unit parses the keyword BYTE or BIT.
func (r *bitRange) unit(arg []byte) error {
	switch {
	case command.Is(arg, "BIT"):
		r.inBits = true
	case !command.Is(arg, "BYTE"):
		return command.ErrSyntax
	}
	return nil
}

// bits returns the first and last bit of the range in a value of n bytes; ok is
// false where it is empty.
func (r *bitRange) bits(n int64) (first, last int64, ok bool) {
	if r.inBits {
		return clampRange(r.from, r.to, 8*n)
	}
	first, last, ok = clampRange(r.from, r.to, n)
	return 8 * first, 8*last + 7, ok
}

// parseCountRange reads BITCOUNT's range. ok is false for a range that is empty in every
// value: Redis answers that before it looks at the unit.
func parseCountRange(args [][]byte) (r bitRange, ok bool, err error) {
	switch len(args) {
	case 0:
		return bitRange{to: -1}, true, nil
	case 2, 3:
	default:
		return r, false, command.ErrSyntax
	}
	if r.from, err = command.ParseInt(args[0]); err != nil {
		return r, false, err
	}
	if r.to, err = command.ParseInt(args[1]); err != nil || isReversed(r.from, r.to) {
		return r, false, err
	}
	if len(args) > 2 {
		err = r.unit(args[2])
	}
	return r, err == nil, err
}

// bitCount handles BITCOUNT. Like Redis, it checks for the key before it checks the other
// arguments.
func bitCount(tx *command.Tx, c *command.Call) command.Reply {
	v, found := tx.Excerpt(c)
	if !found {
		return command.Int(0)
	}
	r, ok, err := parseCountRange(c.Args[2:])
	if err != nil {
		return tx.Fail(err)
	}
	first, last, some := r.bits(v.Length)
	if !ok || !some {
		return command.Int(0)
	}
	return command.Int(countBits(v.Bytes, v.Bit(first), v.Bit(last)))
}

func countBits(value []byte, first, last int64) int64 {
	part, n := value[first>>3:last>>3+1], 0
	n -= bits.OnesCount8(part[0] &^ (0xff >> (first & 7)))
	n -= bits.OnesCount8(part[len(part)-1] & (0x7f >> (last & 7)))
	for ; len(part) >= 8; part = part[8:] {
		n += bits.OnesCount64(binary.LittleEndian.Uint64(part))
	}
	for _, c := range part {
		n += bits.OnesCount8(c)
	}
	return int64(n)
}

// parsePosRange parses the range of BITPOS. Like Redis, it checks the unit before the end
// position.
func parsePosRange(args [][]byte) (r bitRange, err error) {
	r.to = -1
	if len(args) > 3 {
		return r, command.ErrSyntax
	}
	if len(args) > 0 {
		r.from, err = command.ParseInt(args[0])
	}
	if err == nil && len(args) > 2 {
		err = r.unit(args[2])
	}
	if err == nil && len(args) > 1 {
		r.to, err = command.ParseInt(args[1])
	}
	return r, err
}

// bitPos handles BITPOS. Bits beyond the end of the value count as clear, unless the client
// gave an end position.
func bitPos(tx *command.Tx, c *command.Call) command.Reply {
	want, err := command.ParseInt(c.Args[2])
	if err == nil && want&^1 != 0 {
		err = errBitArg
	}
	if err != nil {
		return tx.Fail(err)
	}
	v, found := tx.Excerpt(c)
	if !found {
		return command.Int(-want)
	}
	r, err := parsePosRange(c.Args[3:])
	if err != nil {
		return tx.Fail(err)
	}
	first, last, ok := r.bits(v.Length)
	if !ok {
		return command.Int(-1)
	}
	switch at := findBit(v.Bytes, byte(want), v.Bit(first), v.Bit(last)); {
	case at >= 0:
		return command.Int(at + 8*v.Offset)
	case want == 0 && len(c.Args) < 5:
		return command.Int(8 * v.Length)
	}
	return command.Int(-1)
}

// findBit returns the first position in [first, last] that holds bit; -1 if there is none.
func findBit(value []byte, bit byte, first, last int64) int64 {
	without := ^uint64(0) // 64 bits that can be skipped
	if bit != 0 {
		without = 0
	}
	for at := first; at <= last; {
		if i := at >> 3; at&7 == 0 && i+8 <= int64(len(value)) && binary.LittleEndian.Uint64(value[i:]) == without {
			at += 64
			continue
		}
		if bitAt(value, at) == bit {
			return at
		}
		at++
	}
	return -1
}

func getBitPage(c *command.Call) version.Projection {
	at, _ := parseBitOffset(c.Args[2], 0)
	return command.PageProjection(at >> 3)
}

func getBitBytes(c *command.Call) version.ByteRange {
	at, _ := parseBitOffset(c.Args[2], 0)
	return bytesOf(bitRange{from: at, to: at, inBits: true})
}

func bitCountBytes(c *command.Call) version.ByteRange {
	r, _, _ := parseCountRange(c.Args[2:])
	return bytesOf(r)
}

func bitPosBytes(c *command.Call) version.ByteRange {
	r, _ := parsePosRange(c.Args[3:])
	return bytesOf(r)
}
