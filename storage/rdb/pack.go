package rdb

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
)

// pack is a listpack that is being written.
type pack struct {
	b []byte // the entries
	n int    // how many

	ambiguous bool // servers disagree on the back-length of an entry
	redis7    bool // write the back-length of such an entry in the form of Redis 7
}

func (p *pack) strings(all [][]byte) {
	for _, s := range all {
		p.string(s)
	}
}

func (p *pack) string(s []byte) {
	from := len(p.b)
	switch n := len(s); {
	case n < 1<<6:
		p.b = append(p.b, 0x80|byte(n))
	case n < 1<<12:
		p.b = append(p.b, 0xe0|byte(n>>8), byte(n))
	default:
		p.b = binary.LittleEndian.AppendUint32(append(p.b, 0xf0), uint32(n))
	}
	p.b = append(p.b, s...)
	p.ends(from)
}

func (p *pack) number(n uint64) {
	from := len(p.b)
	switch i := int64(n); {
	case n < 1<<7:
		p.b = append(p.b, byte(n))
	case i == int64(int16(i)):
		p.b = binary.LittleEndian.AppendUint16(append(p.b, 0xf1), uint16(n))
	case i == int64(int32(i)):
		p.b = binary.LittleEndian.AppendUint32(append(p.b, 0xf3), uint32(n))
	default:
		p.b = binary.LittleEndian.AppendUint64(append(p.b, 0xf4), n)
	}
	p.ends(from)
}

// ends appends the back-length of the entry that begins at from.
func (p *pack) ends(from int) {
	n := len(p.b) - from
	p.ambiguous = p.ambiguous || isAmbiguous(n)
	if p.redis7 && isAmbiguous(n) {
		p.b = append(append(p.b, 0), bytes.Repeat([]byte{0xff}, backLengthSize(n))...)
	} else {
		p.b = appendBackLength(p.b, n)
	}
	p.n++
}

// appendBackLength appends the size of an entry for readers that go backwards: seven bits a byte, with the
// high bit set in all but the first.
func appendBackLength(dst []byte, n int) []byte {
	at := backLengthSize(n) - 1
	dst = append(dst, byte(n>>(7*at)))
	for at--; at >= 0; at-- {
		dst = append(dst, byte(n>>(7*at))|0x80)
	}
	return dst
}

func backLengthSize(n int) int { return max(1, (bits.Len(uint(n))+6)/7) }

// isAmbiguous reports whether servers disagree on the back-length of an entry of n bytes. Redis 7 puts a zero
// before these three, Redis 8.8 and Valkey 9.1 do not, and each server crashes on the other form.
func isAmbiguous(n int) bool { return n == 1<<14-1 || n == 1<<21-1 || n == 1<<28-1 }

// whole returns the finished listpack.
func (p *pack) whole() []byte {
	b := make([]byte, 0, len(p.b)+7)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(p.b)+7))
	b = binary.LittleEndian.AppendUint16(b, uint16(min(p.n, math.MaxUint16)))
	return append(append(b, p.b...), end)
}
