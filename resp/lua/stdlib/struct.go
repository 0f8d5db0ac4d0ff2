package stdlib

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

var structFunctions = Functions{"pack": structPack, "unpack": structUnpack, "size": structSize}

const (
	maxIntSize = 32
	maxAlign   = 8
)

// layout reads the format of a struct, such as ">i4 s".
type layout struct {
	th    *vm.Thread
	rest  string
	big   bool
	align int
	// lenient ignores unknown letters and digits, as struct.size does.
	lenient bool
}

func newLayout(th *vm.Thread) *layout {
	return &layout{th: th, rest: CString(th.CheckString(1)), align: 1}
}

func (l *layout) number(otherwise int) int {
	n, digits := 0, 0
	for ; digits < len(l.rest) && '0' <= l.rest[digits] && l.rest[digits] <= '9'; digits++ {
		if n = n*10 + int(l.rest[digits]-'0'); n > math.MaxInt32 {
			l.th.Fail("integral size overflow")
		}
	}
	l.rest = l.rest[digits:]
	if digits == 0 {
		return otherwise
	}
	return n
}

// next returns the next field of the struct: its kind, its size, and the padding before it at a
// position. Kind 0 is the end.
func (l *layout) next(at int) (kind byte, size, before int) {
	for l.rest != "" {
		l.th.Work(1)
		kind, l.rest = l.rest[0], l.rest[1:]
		switch kind {
		case 'B', 'b', 'x':
			size = 1
		case 'H', 'h':
			size = 2
		case 'f':
			size = 4
		case 'L', 'l', 'T', 'd':
			size = 8
		case 'c':
			return kind, l.number(1), 0
		case 's':
			return kind, 0, 0
		case 'i', 'I':
			if size = l.number(4); size > maxIntSize {
				l.th.Fail("integral size %d is larger than limit of %d", size, maxIntSize)
			}
		default:
			l.option(kind)
			continue
		}
		if size > 0 {
			to := min(size, l.align)
			before = (to - at&(to-1)) & (to - 1)
		}
		return kind, size, before
	}
	return 0, 0, 0
}

func (l *layout) option(c byte) {
	switch c {
	case ' ':
	case '>':
		l.big = true
	case '<':
		l.big = false
	case '!':
		l.align = l.number(maxAlign)
		if l.align <= 0 || l.align&(l.align-1) != 0 {
			l.th.Fail("alignment %d is not a power of 2", l.align)
		}
	default:
		if l.lenient && isClass(c, 'w') {
			return
		}
		l.th.FailArg(1, fmt.Sprintf("invalid format option '%s'", []byte{c}))
	}
}

func isInteger(kind byte) bool { return strings.IndexByte("bBhHlLTiI", kind) >= 0 }

func structPack(th *vm.Thread) int {
	l := newLayout(th)
	th.Push(vm.Nil) // as Redis does: it shows in the error for a missing argument
	out := th.NewBuffer()
	for arg := 2; ; arg++ {
		kind, size, before := l.next(len(out.B))
		if kind == 0 {
			break
		}
		out.Grow(before + maxIntSize)
		out.B = append(out.B, make([]byte, before)...)
		switch {
		case isInteger(kind):
			out.B = l.appendInteger(out.B, th.CheckNumber(arg), size)
		case kind == 'x':
			out.B = append(out.B, 0)
			arg--
		case kind == 'f':
			out.B = l.appendBytes(out.B, binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(th.CheckNumber(arg)))))
		case kind == 'd':
			out.B = l.appendBytes(out.B, binary.LittleEndian.AppendUint64(nil, math.Float64bits(th.CheckNumber(arg))))
		default:
			s := th.CheckString(arg)
			if size == 0 {
				size = len(s)
			}
			if len(s) < size {
				th.FailArg(arg+1, "string too short")
			}
			out.Add(s[:size])
			if kind == 's' {
				out.B = append(out.B, 0)
			}
		}
	}
	return th.Return(out.Finish())
}

// appendBytes appends bytes that are in little-endian order.
func (l *layout) appendBytes(out, b []byte) []byte {
	if l.big {
		slices.Reverse(b)
	}
	return append(out, b...)
}

func (l *layout) appendInteger(out []byte, f float64, size int) []byte {
	n := uint64(number.Truncate(f))
	if f >= math.MaxInt64 {
		n = uint64(f)
	}
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(n)
		n >>= 8
	}
	return l.appendBytes(out, b)
}

func (l *layout) integer(b []byte, signed bool) vm.Value {
	var n uint64
	for i := range b {
		if l.big {
			n = n<<8 | uint64(b[i])
		} else {
			n = n<<8 | uint64(b[len(b)-1-i])
		}
	}
	if !signed {
		return vm.Number(float64(n))
	}
	unused := uint(64-8*len(b)) & 63
	return vm.Number(float64(int64(n<<unused) >> unused))
}

func structUnpack(th *vm.Thread) int {
	l, data := newLayout(th), th.CheckString(2)
	at := th.OptInteger(3, 1) - 1
	if at < 0 {
		th.FailArg(3, "offset must be 1 or greater")
	}
	n := 0
	check := func(size int) {
		if size < 0 || size > len(data) || at > len(data)-size {
			th.FailArg(2, "data string too short")
		}
	}
	for {
		kind, size, before := l.next(at)
		if kind == 0 {
			break
		}
		at += before
		check(size)
		if !th.HasRoom(2) {
			th.Fail("stack overflow (too many results)")
		}
		field := data[at : at+size]
		switch {
		case isInteger(kind):
			th.Push(l.integer([]byte(field), kind >= 'a'))
		case kind == 'x':
			n--
		case kind == 'f' || kind == 'd':
			th.Push(l.float([]byte(field)))
		case kind == 'c':
			if size == 0 {
				f, ok := th.Arg(-1).ToNumber()
				if n == 0 || !ok {
					th.Fail("format 'c0' needs a previous size")
				}
				size = int(f)
				th.Pop()
				n--
				check(size)
			}
			th.Push(th.Substring(data[at : at+size]))
		case kind == 's':
			size = strings.IndexByte(data[at:], 0)
			if size < 0 {
				th.Fail("unfinished string in data")
			}
			th.Push(th.Substring(data[at : at+size]))
			size++
		}
		n++
		at += size
	}
	th.Push(vm.Int(at + 1))
	return n + 1
}

func (l *layout) float(b []byte) vm.Value {
	if l.big {
		slices.Reverse(b)
	}
	if len(b) == 4 {
		return vm.Number(float64(math.Float32frombits(binary.LittleEndian.Uint32(b))))
	}
	return vm.Number(math.Float64frombits(binary.LittleEndian.Uint64(b)))
}

func structSize(th *vm.Thread) int {
	l := newLayout(th)
	l.lenient = true
	at := 0
	for {
		kind, size, before := l.next(at)
		switch {
		case kind == 0:
			return th.Return(vm.Int(at))
		case kind == 's':
			th.FailArg(1, "option 's' has no fixed size")
		case kind == 'c' && size == 0:
			th.FailArg(1, "option 'c0' has no fixed size")
		}
		at += before + size
	}
}
