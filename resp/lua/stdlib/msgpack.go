package stdlib

import (
	"encoding/binary"
	"math"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

func msgpackLibrary(th *vm.Thread) *vm.Table {
	t := Functions{
		"pack":         pack,
		"unpack":       func(th *vm.Thread) int { return unpackMessages(th, 0, 0) },
		"unpack_one":   func(th *vm.Thread) int { return unpackMessages(th, 1, th.OptInteger(2, 0)) },
		"unpack_limit": func(th *vm.Thread) int { return unpackMessages(th, th.CheckInteger(2), th.OptInteger(3, 0)) },
	}.Table(th)
	th.SetField(t, "_NAME", th.String("cmsgpack"))
	th.SetField(t, "_VERSION", th.String("lua-cmsgpack 0.4.0"))
	th.SetField(t, "_COPYRIGHT", th.String("Copyright (C) 2012, Salvatore Sanfilippo"))
	th.SetField(t, "_DESCRIPTION", th.String("MessagePack C implementation for Lua"))
	return t
}

// maxPacked is how deeply tables may be nested. What is deeper is packed as nil.
const maxPacked = 16

type packer struct {
	th *vm.Thread
	vm.Buffer
}

func pack(th *vm.Thread) int {
	n := th.Top()
	if n == 0 {
		th.FailArg(0, "MessagePack pack needs input.")
	}
	p := packer{th, th.NewBuffer()}
	for i := 1; i <= n; i++ {
		p.value(th.Arg(i), 0)
	}
	return th.Return(p.Finish())
}

func (p *packer) value(value vm.Value, depth int) {
	p.Grow(0)
	switch value.Kind() {
	case vm.KindString:
		s, _ := value.AsString()
		p.header(len(s), 32, 0xa0, 0xd9)
		p.Add(s)
	case vm.KindBoolean:
		p.B = append(p.B, 0xc2+byte(btoi(value.IsTrue())))
	case vm.KindNumber:
		f, _ := value.AsNumber()
		p.number(f)
	case vm.KindTable:
		if t, _ := value.AsTable(); depth < maxPacked {
			p.table(t, depth+1)
			return
		}
		p.B = append(p.B, 0xc0)
	default:
		p.B = append(p.B, 0xc0)
	}
}

// header appends the head of something that has n parts: one byte if n is below short, else a
// code and n. Only strings have a code for n in one byte.
func (p *packer) header(n, short int, fixed, code byte) {
	isString := code == 0xd9
	if isString {
		code++
	}
	switch {
	case n < short:
		p.B = append(p.B, fixed|byte(n))
	case isString && n <= math.MaxUint8:
		p.B = append(p.B, code-1, byte(n))
	case n <= math.MaxUint16:
		p.B = binary.BigEndian.AppendUint16(append(p.B, code), uint16(n))
	default:
		p.B = binary.BigEndian.AppendUint32(append(p.B, code+1), uint32(n))
	}
}

func (p *packer) table(t *vm.Table, depth int) {
	count, last := 0, 0
	isArray := true
	for key := range p.th.Pairs(t) {
		n, ok := key.AsNumber()
		if !ok || n <= 0 || n != float64(int32(number.Truncate(n))) {
			isArray = false
		} else {
			last = max(last, int(n))
		}
		count++
	}
	if isArray && last == count {
		p.header(count, 16, 0x90, 0xdc)
		for i := 1; i <= count; i++ {
			p.value(t.At(i), depth)
		}
		return
	}
	p.header(count, 16, 0x80, 0xde)
	for key, value := range p.th.Pairs(t) {
		p.value(key, depth)
		p.value(value, depth)
	}
}

func (p *packer) number(f float64) {
	n := number.Truncate(f)
	switch {
	case float64(n) != f:
		if single := float32(f); float64(single) == f {
			p.B = binary.BigEndian.AppendUint32(append(p.B, 0xca), math.Float32bits(single))
		} else {
			p.B = binary.BigEndian.AppendUint64(append(p.B, 0xcb), math.Float64bits(f))
		}
	case -32 <= n && n <= math.MaxInt8:
		p.B = append(p.B, byte(n))
	case 0 <= n && n <= math.MaxUint8:
		p.B = append(p.B, 0xcc, byte(n))
	case 0 <= n && n <= math.MaxUint16:
		p.B = binary.BigEndian.AppendUint16(append(p.B, 0xcd), uint16(n))
	case 0 <= n && n <= math.MaxUint32:
		p.B = binary.BigEndian.AppendUint32(append(p.B, 0xce), uint32(n))
	case 0 <= n:
		p.B = binary.BigEndian.AppendUint64(append(p.B, 0xcf), uint64(n))
	case n >= math.MinInt8:
		p.B = append(p.B, 0xd0, byte(n))
	case n >= math.MinInt16:
		p.B = binary.BigEndian.AppendUint16(append(p.B, 0xd1), uint16(n))
	case n >= math.MinInt32:
		p.B = binary.BigEndian.AppendUint32(append(p.B, 0xd2), uint32(n))
	default:
		p.B = binary.BigEndian.AppendUint64(append(p.B, 0xd3), uint64(n))
	}
}
