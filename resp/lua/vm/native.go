package vm

import "github.com/dynaring/dynaring/resp/lua/number"

// FailArg raises the error for a wrong argument of the running native function.
func (th *Thread) FailArg(n int, text string) {
	name := "?"
	if o, ok := th.callee(); ok {
		if name = o.Name; o.Origin == Method {
			if n--; n == 0 {
				th.Fail("calling '%s' on bad self (%s)", name, text)
			}
		}
	}
	th.Fail("bad argument #%d to '%s' (%s)", n, name, text)
}

// callee returns the variable through which Lua code has called the running function.
func (th *Thread) callee() (Operand, bool) {
	caller := th.frameAt(1)
	if caller == nil || caller.fn.proto == nil {
		return Operand{}, false
	}
	p, pc := caller.fn.proto, max(caller.pc-1, 0)
	if in := p.Code[pc]; in.Op == OpCall || in.Op == OpTailCall || in.Op == OpIterate {
		return p.operand(pc, int(in.A))
	}
	return Operand{}, false
}

func (th *Thread) failType(n int, wanted Kind) {
	got := "no value"
	if n <= th.Top() {
		got = th.Arg(n).Kind().String()
	}
	th.FailArg(n, wanted.String()+" expected, got "+got)
}

// CheckAny returns an argument, which must be given but may be nil.
func (th *Thread) CheckAny(n int) Value {
	if n > th.Top() {
		th.FailArg(n, "value expected")
	}
	th.scanValue(th.Arg(n))
	return th.Arg(n)
}

// Check returns an argument, which must be of a kind.
func (th *Thread) Check(n int, kind Kind) Value {
	v := th.Arg(n)
	if !v.is(kind) {
		th.failType(n, kind)
	}
	return v
}

// CheckTable returns an argument, which must be a table.
func (th *Thread) CheckTable(n int) *Table { return th.Check(n, KindTable).table() }

// CheckString returns an argument, which must be a string or a number. It counts the work of reading it once.
func (th *Thread) CheckString(n int) string {
	s, ok := th.Arg(n).ToString()
	if !ok {
		th.failType(n, KindString)
	}
	th.Scan(len(s))
	return s
}

// CheckNumber returns an argument, which must be a number or the text of one.
func (th *Thread) CheckNumber(n int) float64 {
	f, ok := th.toNumber(th.Arg(n))
	if !ok {
		th.failType(n, KindNumber)
	}
	return f
}

// CheckInteger is CheckNumber, truncated to 64 bits.
func (th *Thread) CheckInteger(n int) int { return int(number.Truncate(th.CheckNumber(n))) }

// CheckInt is CheckInteger, wrapped to the 32 bits of C's int.
func (th *Thread) CheckInt(n int) int { return int(int32(th.CheckInteger(n))) }

// OptString is CheckString with a default for nil.
func (th *Thread) OptString(n int, otherwise string) string {
	if th.Arg(n).IsNil() {
		return otherwise
	}
	return th.CheckString(n)
}

// OptInteger is CheckInteger with a default for nil.
func (th *Thread) OptInteger(n, otherwise int) int {
	if th.Arg(n).IsNil() {
		return otherwise
	}
	return th.CheckInteger(n)
}

// OptInt is CheckInt with a default for nil.
func (th *Thread) OptInt(n, otherwise int) int { return int(int32(th.OptInteger(n, otherwise))) }

// Buffer is a text that a native function builds. Its memory counts toward the limit.
type Buffer struct {
	// B is the text. A caller may append a few bytes itself, but must call Add or Grow in each
	// round of a loop.
	B      []byte
	th     *Thread
	pinned int
}

// smallBuffer is the size up to which a buffer is left to append, and not counted.
const smallBuffer = 4096

// NewBuffer returns an empty buffer.
func (th *Thread) NewBuffer() Buffer { return Buffer{th: th} }

// Grow makes room for n more bytes, or ends the script if they do not fit into its memory.
func (b *Buffer) Grow(n int) {
	b.th.Work(1 + n/bytesPerStep)
	if need := len(b.B) + n; need > max(b.pinned, smallBuffer) {
		size := max(need+smallBuffer, b.pinned+b.pinned/2)
		b.th.Pin(size - b.pinned)
		b.B, b.pinned = append(make([]byte, 0, size), b.B...), size
	}
}

// Add appends a string.
func (b *Buffer) Add(s string) {
	b.Grow(len(s))
	b.B = append(b.B, s...)
}

// Finish returns the text as a string. The buffer must not be used afterwards.
func (b *Buffer) Finish() Value {
	b.th.Unpin(b.pinned)
	return b.th.Bytes(b.B)
}
