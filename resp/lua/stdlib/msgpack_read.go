package stdlib

import (
	"encoding/binary"
	"math"

	"github.com/dynaring/dynaring/resp/lua/vm"
)

type unpacker struct {
	th *vm.Thread
	s  string // what is left
}

// unpackMessages pushes what a string holds, from an offset on and at most limit values. If limit or
// offset is given, it first pushes where to go on: -1 at the end.
func unpackMessages(th *vm.Thread, limit, offset int) int {
	s := th.CheckString(1)
	if offset < 0 || limit < 0 {
		th.Fail("Invalid request to unpack with offset of %d and limit of %d.", offset, len(s))
	}
	if offset > len(s) {
		th.Fail("Start offset %d greater than input length %d.", offset, len(s))
	}
	everything := limit == 0 && offset == 0
	if everything {
		limit = math.MaxInt32
	}
	th.SetTop(1)
	u := unpacker{th: th, s: s[offset:]}
	n := 0
	for ; u.s != "" && n < limit; n++ {
		if !th.HasRoom(1) {
			th.Fail("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
		}
		th.Push(u.value(0))
	}
	if everything {
		return n
	}
	at := len(s) - len(u.s)
	if u.s == "" {
		at = -1
	}
	th.Insert(2, vm.Int(at))
	return n + 1
}

// take returns the next n bytes.
func (u *unpacker) take(n int) string {
	if n > len(u.s) {
		u.th.Fail("Missing bytes in input.")
	}
	b := u.s[:n]
	u.s = u.s[n:]
	return b
}

// uint reads a number of some bytes.
func (u *unpacker) uint(bytes int) uint64 {
	var b [8]byte
	copy(b[8-bytes:], u.take(bytes))
	return binary.BigEndian.Uint64(b[:])
}

// maxUnpacked is how deeply tables may be nested: each level takes stack.
const maxUnpacked = 10_000

func (u *unpacker) value(depth int) vm.Value {
	u.th.Work(1)
	if depth > maxUnpacked {
		u.th.Fail("stack overflow (in function mp_decode_to_lua_array)")
	}
	switch c := u.take(1)[0]; {
	case c < 0x80:
		return vm.Number(float64(c))
	case c >= 0xe0:
		return vm.Number(float64(int8(c)))
	case c < 0x90:
		return u.hash(int(c&0xf), depth)
	case c < 0xa0:
		return u.array(int(c&0xf), depth)
	case c < 0xc0:
		return u.string(int(c & 0x1f))
	case c == 0xc0:
		return vm.Nil
	case c == 0xc2 || c == 0xc3:
		return vm.Bool(c == 0xc3)
	case c == 0xca:
		return vm.Number(float64(math.Float32frombits(uint32(u.uint(4)))))
	case c == 0xcb:
		return vm.Number(math.Float64frombits(u.uint(8)))
	case 0xcc <= c && c <= 0xcf:
		return vm.Number(float64(u.uint(1 << (c - 0xcc))))
	case 0xd0 <= c && c <= 0xd3:
		bytes := 1 << (c - 0xd0)
		unused := 64 - 8*bytes
		return vm.Number(float64(int64(u.uint(bytes)<<unused) >> unused))
	case 0xd9 <= c && c <= 0xdb:
		return u.string(int(u.uint(1 << (c - 0xd9))))
	case c == 0xdc || c == 0xdd:
		return u.array(int(u.uint(2<<(c-0xdc))), depth)
	case c == 0xde || c == 0xdf:
		return u.hash(int(u.uint(2<<(c-0xde))), depth)
	}
	u.th.Fail("Bad data format in input.")
	return vm.Nil
}

func (u *unpacker) string(n int) vm.Value { return u.th.Substring(u.take(n)) }

// table returns a new table. It stays on the stack while it is filled, so that its memory counts.
func (u *unpacker) table() *vm.Table {
	t := u.th.NewTable(0, 0)
	u.th.Push(t.Value())
	return t
}

func (u *unpacker) array(n, depth int) vm.Value {
	t := u.table()
	for i := 1; i <= n; i++ {
		u.th.SetAt(t, i, u.value(depth+1))
	}
	return u.th.Pop()
}

func (u *unpacker) hash(n, depth int) vm.Value {
	t := u.table()
	for range n {
		u.th.Push(u.value(depth + 1))
		value := u.value(depth + 1)
		u.th.Set(t, u.th.Pop(), value)
	}
	return u.th.Pop()
}
