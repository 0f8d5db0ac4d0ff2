package stringcmd

import (
	"bytes"
	"encoding/binary"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
)

var bitOpCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "bitop", Group: "bitmap", Since: "2.6.0", Arity: -4, Flags: "write denyoom",
			Syntax:  "operation destkey:key key...",
			Keys:    spec.Keys{spec.Key(2, "OW update"), spec.KeyRange(3, -1, 1, "RO access")},
			Summary: "Store AND, OR, XOR or NOT of strings", Cost: spec.ValueSize,
		},
		Class: command.RMW, Parse: parseBitOp, MultiHandler: bitOp, Event: command.EventNamed("set"),
	},
}

const errBitOpNot = command.Fault("ERR BITOP NOT must be called with a single source key.")

// bitwise is an operation of BITOP. The order is that of the keywords in parseBitOp.
type bitwise uint8

const (
	bitAnd bitwise = iota
	bitOr
	bitXor
	bitNot
)

func (op bitwise) word(x, y uint64) uint64 {
	switch op {
	case bitAnd:
		return x & y
	case bitOr:
		return x | y
	case bitXor:
		return x ^ y
	}
	return ^x
}

// into combines src into dst. src must not be longer than dst; if it is shorter, it counts
// as padded with zeros.
func (op bitwise) into(dst, src []byte) {
	rest := dst[len(src):]
	for ; len(src) >= 8; dst, src = dst[8:], src[8:] {
		binary.LittleEndian.PutUint64(dst, op.word(binary.LittleEndian.Uint64(dst), binary.LittleEndian.Uint64(src)))
	}
	for i, c := range src {
		dst[i] = byte(op.word(uint64(dst[i]), uint64(c)))
	}
	if op == bitAnd {
		clear(rest)
	}
}

func parseBitOp(c *command.Call) error {
	op := command.OneOf(c.Args[1], "AND", "OR", "XOR", "NOT")
	switch {
	case op < 0:
		return command.ErrSyntax
	case bitwise(op) == bitNot && len(c.Args) != 4:
		return errBitOpNot
	}
	c.Options = uint16(op)
	return nil
}

// bitOp writes the result of a bitwise operation on some values. Shorter values count as
// padded with zeros.
func bitOp(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	op := bitwise(c.Options)
	first, _ := s.Key(1).Get()
	out := bytes.Clone(first)
	for i := 2; i < s.Keys(); i++ {
		v, _ := s.Key(i).Get()
		if len(v) > len(out) {
			out = grown(out, len(v))
		}
		op.into(out, v)
	}
	if op == bitNot {
		op.into(out, out)
	}
	if dst := s.Key(0); len(out) > 0 {
		dst.Put(out, 0)
	} else if dst.Exists() {
		dst.Delete()
	}
	return command.Int(int64(len(out))), nil
}
