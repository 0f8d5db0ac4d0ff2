package stringcmd

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/storage/version"
)

var bitFieldCommands = []command.Command{
	{
		Spec: spec.Spec{
			Name: "bitfield", Group: "bitmap", Since: "3.2.0", Arity: -2, Flags: "write denyoom",
			Syntax: "key [operation=(GET (encoding offset:int) | write=([OVERFLOW (WRAP | SAT | FAIL)] " +
				"write_operation=(SET (encoding offset:int value:int) | " +
				"INCRBY (encoding offset:int increment:int))))...]",
			Keys:    spec.Keys{spec.VariableKey(1, "RW access update", bitFieldAccess)},
			Summary: "Read and change integers packed in a string", Cost: spec.ValueSize,
			CostNote: "but a call that has only GET costs the bytes that it reads",
		},
		Class: command.RMW, NeedsBytes: bitFieldBytes, Parse: parseBitField, Handler: bitField,
		Event: command.EventNamed("setbit"), Padding: bitFieldPadding,
	},
	{
		Spec: spec.Spec{
			Name: "bitfield_ro", Group: "bitmap", Since: "6.0.0", Arity: -2, Flags: "readonly fast",
			Syntax:  "key [GET (encoding offset:int)]...",
			Keys:    spec.Keys{spec.Key(1, "RO access")},
			Summary: "Read integers packed in a string", Cost: spec.PerItem,
		},
		NeedsBytes: bitFieldBytes, Handler: bitFieldRO,
	},
}

const (
	errOverflowType = command.Fault("ERR Invalid OVERFLOW type specified")
	errFieldType    = command.Fault("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
	errFieldRO      = command.Fault("ERR BITFIELD_RO only supports the GET subcommand")
)

// fieldOp is one operation of BITFIELD on the integer of width bits at an
// offset.
type fieldOp struct {
	kind     fieldKind
	overflow overflow
	signed   bool
	width    int64 // 1 to 64
	at       int64 // in bits
	by       int64 // the value, or the increment
}

type fieldKind uint8

const (
	fieldGet fieldKind = iota
	fieldSet
	fieldIncr
)

// overflow is the OVERFLOW policy. The order is that of the keywords in parseFields.
type overflow uint8

const (
	overflowWrap overflow = iota
	overflowSat
	overflowFail
)

// parseFields reads BITFIELD's operations from args[2:].
func parseFields(args [][]byte, readOnly bool) (ops []fieldOp, err error) {
	mode, writes := overflowWrap, false
	for i := 2; i < len(args); i++ {
		left := len(args) - i - 1
		op := fieldOp{overflow: mode}
		switch {
		case command.Is(args[i], "GET") && left >= 2:
			op.kind = fieldGet
		case command.Is(args[i], "SET") && left >= 3:
			op.kind = fieldSet
		case command.Is(args[i], "INCRBY") && left >= 3:
			op.kind = fieldIncr
		case command.Is(args[i], "OVERFLOW") && left >= 1:
			i++
			n := command.OneOf(args[i], "WRAP", "SAT", "FAIL")
			if n < 0 {
				return nil, errOverflowType
			}
			mode = overflow(n)
			continue
		default:
			return nil, command.ErrSyntax
		}
		if op.signed, op.width, err = parseFieldType(args[i+1]); err != nil {
			return nil, err
		}
		if op.at, err = parseBitOffset(args[i+2], op.width); err != nil {
			return nil, err
		}
		i += 2
		if op.kind != fieldGet {
			writes = true
			i++
			if op.by, err = command.ParseInt(args[i]); err != nil {
				return nil, err
			}
		}
		ops = append(ops, op)
	}
	if writes && readOnly {
		return nil, errFieldRO
	}
	return ops, nil
}

// parseFieldType reads i1 to i64 and u1 to u63.
func parseFieldType(arg []byte) (signed bool, width int64, err error) {
	if len(arg) == 0 || arg[0] != 'i' && arg[0] != 'u' {
		return false, 0, errFieldType
	}
	signed = arg[0] == 'i'
	width, err = command.ParseInt(arg[1:])
	if err != nil || width < 1 || signed && width > 64 || !signed && width > 63 {
		return false, 0, errFieldType
	}
	return signed, width, nil
}

// run applies the operation to a value that is long enough for it. The reply is null on an
// overflow under the policy FAIL.
func (op *fieldOp) run(value []byte) command.Reply {
	old := op.load(value)
	if op.kind == fieldGet {
		return command.Int(old)
	}
	from, by := old, op.by
	if op.kind == fieldSet {
		from, by = op.by, 0
	}
	n, ok := op.fit(from, by)
	if !ok {
		return command.Reply{}
	}
	op.store(value, n)
	if op.kind == fieldSet {
		return command.Int(old)
	}
	return command.Int(n)
}

func (op *fieldOp) load(value []byte) int64 {
	var u uint64
	for i := range op.width {
		u = u<<1 | uint64(bitAt(value, op.at+i))
	}
	return op.extend(u)
}

// extend returns the lowest width bits of u, sign-extended if the field is signed.
func (op *fieldOp) extend(u uint64) int64 {
	shift := 64 - op.width
	if op.signed {
		return int64(u<<shift) >> shift
	}
	return int64(u << shift >> shift)
}

func (op *fieldOp) store(value []byte, n int64) {
	for i := range op.width {
		setBitAt(value, op.at+i, byte(n>>(op.width-1-i)&1))
	}
}

// fit returns n + by, wrapped or saturated if the field cannot hold it; ok is false where
// the operation must fail instead.
func (op *fieldOp) fit(n, by int64) (_ int64, ok bool) {
	lowest, highest := int64(0), int64(1)<<(op.width&63)-1
	if op.signed {
		highest = int64(uint64(1)<<(op.width-1) - 1)
		lowest = -highest - 1
	}
	// A number that is set in an unsigned field counts as unsigned, so a negative one is
	// too large.
	over := n > highest || by > 0 && uint64(by) > uint64(highest)-uint64(n) || !op.signed && n < 0
	under := !over && (n < lowest || by < 0 && -uint64(by) > uint64(n)-uint64(lowest))
	switch {
	case !over && !under:
		return n + by, true
	case op.overflow == overflowFail:
		return 0, false
	case op.overflow == overflowWrap:
		return op.extend(uint64(n) + uint64(by)), true
	case over:
		return highest, true
	}
	return lowest, true
}

// bitFieldRO handles BITFIELD_RO.
func bitFieldRO(tx *command.Tx, c *command.Call) command.Reply {
	ops, err := parseFields(c.Args, true)
	if err != nil {
		return tx.Fail(err)
	}
	return getFields(tx, c, ops)
}

func getFields(tx *command.Tx, c *command.Call, ops []fieldOp) command.Reply {
	v, _ := tx.Excerpt(c)
	for i := range ops {
		ops[i].at = v.Bit(ops[i].at)
	}
	return runFields(ops, v.Bytes)
}

// bitFieldAccess returns the key flags of BITFIELD, which changes nothing if it has only GETs.
func bitFieldAccess(args [][]byte) string {
	for ops := args[2:]; len(ops) > 0; {
		switch {
		case command.Is(ops[0], "GET") && len(ops) > 2:
			ops = ops[3:]
		case command.Is(ops[0], "OVERFLOW") && len(ops) > 1:
			ops = ops[2:]
		default:
			return "RW access update"
		}
	}
	return "RO access"
}

func parseBitField(c *command.Call) error {
	ops, err := parseFields(c.Args, false)
	if err != nil {
		return err
	}
	return c.Env.CheckLength(fieldsEnd(ops))
}

func bitFieldPadding(args [][]byte) int64 {
	ops, _ := parseFields(args, false) // bad arguments store nothing
	return fieldsEnd(ops)
}

// fieldsEnd returns the length in bytes that the writing operations need; 0 if all operations
// only read.
func fieldsEnd(ops []fieldOp) (size int64) {
	for i := range ops {
		if ops[i].kind != fieldGet {
			size = max(size, (ops[i].at+ops[i].width+7)/8)
		}
	}
	return size
}

func bitField(tx *command.Tx, c *command.Call) command.Reply {
	ops, _ := parseFields(c.Args, false) // parseBitField has checked them
	size := fieldsEnd(ops)
	if size == 0 {
		return getFields(tx, c, ops)
	}
	var results command.Reply
	tx.Patch(version.LastWriter, int(size), func(v []byte) { results = runFields(ops, v) })
	return results
}

// runFields applies the operations to v in order.
func runFields(ops []fieldOp, v []byte) command.Reply {
	results := make([]command.Reply, len(ops))
	for i := range ops {
		results[i] = ops[i].run(v)
	}
	return command.Array(results...)
}

// bitFieldBytes returns the byte range that covers all fields; nil (the whole string) if the
// command writes.
func bitFieldBytes(c *command.Call) version.ByteRange {
	ops, _ := parseFields(c.Args, false)
	switch {
	case len(ops) == 0:
		return version.NoBytes
	case fieldsEnd(ops) > 0:
		return nil
	}
	r := bitRange{from: ops[0].at, inBits: true}
	for i := range ops {
		r.from, r.to = min(r.from, ops[i].at), max(r.to, ops[i].at+ops[i].width-1)
	}
	return bytesOf(r)
}
