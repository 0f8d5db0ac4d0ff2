package rdb

import (
	"encoding/binary"
	"math"
	"strconv"

	"github.com/dynaring/dynaring/storage/codec"
)

// The first bytes of the special string encodings.
const (
	special   = 0xc0
	int8Form  = special
	int16Form = special | 1
	int32Form = special | 2
	lzfForm   = special | 3
)

const maxIntegerDigits = 11 // of what is tried as an integer

// AppendString appends a string with its length, or as an integer if it is one.
func AppendString(dst, s []byte) []byte {
	if n, ok := integer(s); ok {
		return appendInteger(dst, n)
	}
	return append(appendLength(dst, len(s)), s...)
}

// integer parses a string that can be encoded as a 32-bit integer.
func integer(value []byte) (int32, bool) {
	if len(value) == 0 || len(value) > maxIntegerDigits || value[0] > '9' {
		return 0, false
	}
	n, err := strconv.ParseInt(string(value), 10, 32)
	return int32(n), err == nil && strconv.FormatInt(n, 10) == string(value)
}

func appendInteger(dst []byte, n int32) []byte {
	switch {
	case n == int32(int8(n)):
		return append(dst, int8Form, byte(n))
	case n == int32(int16(n)):
		return binary.LittleEndian.AppendUint16(append(dst, int16Form), uint16(n))
	}
	return binary.LittleEndian.AppendUint32(append(dst, int32Form), uint32(n))
}

func appendLength(dst []byte, n int) []byte {
	switch {
	case n < 1<<6:
		return append(dst, byte(n))
	case n < 1<<14:
		return append(dst, 0x40|byte(n>>8), byte(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, 0x80), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, 0x81), uint64(n))
}

// str reads a string of at most the given length.
func (r *reader) str(most uint64) (s []byte) {
	n, form := r.length()
	switch form {
	case 0:
		if r.fits(n, most) {
			s = r.Take(int(n))
		}
	case int8Form, int16Form, int32Form:
		s = decimal(r.signed(1 << (form - int8Form)))
		r.fits(uint64(len(s)), most)
	case lzfForm:
		packed, form := r.length()
		size, form2 := r.length()
		r.Check(form == 0 && form2 == 0)
		if r.fits(size, most) {
			s = r.unpack(r.Take(int(packed)), size)
		}
	default:
		r.Check(false)
	}
	return s
}

// signed reads a signed integer of the given width in bytes.
func (r *reader) signed(width int) int64 {
	var b [8]byte // the number is in the highest bytes, so that shifting it down keeps its sign
	copy(b[8-width:], r.Take(width))
	return int64(binary.LittleEndian.Uint64(b[:])) >> (64 - 8*width)
}

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// length reads a length, or the byte of a special form.
func (r *reader) length() (n uint64, form byte) {
	switch c := r.Byte(); {
	case c < 0x40:
		return uint64(c), 0
	case c < 0x80:
		return uint64(c&0x3f)<<8 | uint64(r.Byte()), 0
	case c <= 0x81:
		var b [8]byte
		width := 4 << (c & 1)
		copy(b[8-width:], r.Take(width))
		return binary.BigEndian.Uint64(b[:]), 0
	case c >= special:
		return 0, c
	}
	r.Check(false)
	return 0, 0
}

// Limits of LZF. A control byte c below maxLiteral is followed by c+1 literal bytes. Otherwise
// its upper bits are the length of a back-reference, and its lower bits the high bits of the
// distance.
const (
	maxLiteral = 1 << 5
	longCopy   = 7
	minCopy    = 2
)

// unpack decompresses LZF. The output must have exactly size bytes.
func (r *reader) unpack(in []byte, size uint64) []byte {
	// A back-reference of three bytes yields at most 264, so never allocate more than the input
	// could fill.
	if r.Bad || size == 0 || size > uint64(len(in))*100 {
		r.Check(false)
		return nil
	}
	out := make([]byte, 0, size)
	p := codec.Read(in)
	for len(p.Rest) > 0 {
		c := int(p.Byte())
		if c < maxLiteral {
			out = append(out, p.Take(c+1)...)
			continue
		}
		n := c>>5 + minCopy
		if c>>5 == longCopy {
			n += int(p.Byte())
		}
		from := len(out) - 1 - (c&(maxLiteral-1)<<8 | int(p.Byte()))
		if p.Check(from >= 0 && uint64(len(out)+n) <= size); p.Bad {
			break
		}
		for i := range n {
			out = append(out, out[from+i]) // the source may overlap the output
		}
	}
	if r.Check(!p.Bad && uint64(len(out)) == size); r.Bad {
		return nil
	}
	return out
}
