package stringcmd

import (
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
			Summary: "Combine strings bit by bit", Cost: spec.ValueSize,
		},
		Class: command.RMW, Parse: parseBitOp, MultiHandler: bitOp, ReadsStrings: true, Event: command.EventNamed("set"),
	},
}

const errBitOpNot = command.Fault("ERR BITOP NOT must be called with a single source key.")

// bitwise is an operation of BITOP. The order is that of bitwiseNames.
type bitwise uint8

const (
	bitAnd bitwise = iota
	bitOr
	bitXor
	bitNot
	bitDiff  // set in the first source, and in no other
	bitDiff1 // not set in the first source, but in another
	bitAndOr // set in the first source, and in another
	bitOne   // set in exactly one source
)

var bitwiseNames = []string{"AND", "OR", "XOR", "NOT", "DIFF", "DIFF1", "ANDOR", "ONE"}

func (op bitwise) word(x, y uint64) uint64 {
	switch op {
	case bitAnd, bitAndOr:
		return x & y
	case bitOr:
		return x | y
	case bitXor:
		return x ^ y
	case bitDiff:
		return x &^ y
	case bitDiff1:
		return y &^ x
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
	if op == bitAnd || op == bitAndOr || op == bitDiff1 {
		clear(rest)
	}
}

// fold combines values from left to right into a new string of a size that none exceeds.
func (op bitwise) fold(values [][]byte, size int) []byte {
	out := make([]byte, size)
	copy(out, values[0])
	for _, v := range values[1:] {
		op.into(out, v)
	}
	return out
}

// apply returns the result of the operation, which is as long as the longest source.
func (op bitwise) apply(sources [][]byte) []byte {
	size := 0
	for _, v := range sources {
		size = max(size, len(v))
	}
	switch op {
	case bitNot:
		return op.fold([][]byte{sources[0], sources[0]}, size)
	case bitDiff1, bitAndOr:
		return op.fold([][]byte{sources[0], bitOr.fold(sources[1:], size)}, size)
	case bitOne:
		return bitsSetOnce(sources, size)
	}
	return op.fold(sources, size)
}

// bitsSetOnce returns the bits that are set in exactly one source.
func bitsSetOnce(sources [][]byte, size int) []byte {
	seen, repeated := make([]byte, size), make([]byte, size)
	for _, v := range sources {
		for i, b := range v {
			repeated[i] |= seen[i] & b
			seen[i] |= b
		}
	}
	bitDiff.into(seen, repeated)
	return seen
}

func parseBitOp(c *command.Call) error {
	i := command.OneOf(c.Args[1], bitwiseNames...)
	if i < 0 {
		return command.ErrSyntax
	}
	c.Options = uint16(i)
	switch op, sources := bitwise(i), len(c.Args)-3; {
	case op == bitNot && sources > 1:
		return errBitOpNot
	case op <= bitNot:
		return nil
	case op != bitOne && sources < 2:
		return command.Fault("ERR BITOP " + bitwiseNames[op] + " must be called with at least two source keys.")
	}
	return nil
}

// bitOp writes the result of a bitwise operation on some values. Shorter values count as
// padded with zeros.
func bitOp(s *command.MultiKey, c *command.Call) (command.Reply, error) {
	sources := make([][]byte, s.Keys()-1)
	for i := range sources {
		sources[i], _ = s.Key(1 + i).Get()
	}
	out := bitwise(c.Options).apply(sources)
	if dst := s.Key(0); len(out) > 0 {
		dst.Put(out, 0)
	} else if dst.Exists() {
		dst.Delete()
	}
	return command.Int(int64(len(out))), nil
}
