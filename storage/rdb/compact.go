package rdb

import (
	"bytes"
	"iter"
)

const (
	end       = 0xff   // follows the last entry of a zipmap, ziplist or listpack
	uncounted = 0xffff // in a header: too many entries to count
	longForm  = 0xfe   // in place of a length of one byte: four bytes follow
)

// inside reads a compact encoding, which is wrapped in one string.
func (r *reader) inside(encoding iter.Seq[[]byte]) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		// No encoding spends much more on a string than the overhead that is charged for it. So
		// a longer wrapper, which a few bytes of LZF could stand for, is not decompressed.
		s := r.str(r.remaining + r.remaining/4 + 64)
		if !r.Bad {
			after := r.Rest
			r.Rest = s
			encoding(yield)
			r.Rest = after
		}
	}
}

// uint32 reads 4 bytes.
func (r *reader) uint32() uint32 { return uint32(r.signed(4)) }

// intset reads integers, all of the same width.
func (r *reader) intset(yield func([]byte) bool) {
	width, n := r.uint32(), r.uint32()
	r.Check(width == 2 || width == 4 || width == 8)
	r.Check(uint64(n)*uint64(width) == uint64(len(r.Rest)))
	for len(r.Rest) > 0 {
		if !yield(decimal(r.signed(int(width)))) {
			return
		}
	}
}

func (r *reader) listpack(yield func([]byte) bool) {
	size := len(r.Rest)
	r.Check(uint64(r.uint32()) == uint64(size))
	r.entries(r.Uint16(), r.listpackEntry, yield)
}

func (r *reader) ziplist(yield func([]byte) bool) {
	size := len(r.Rest)
	r.Check(uint64(r.uint32()) == uint64(size))
	r.uint32() // where the last entry begins, for readers that go backwards
	r.entries(r.Uint16(), r.ziplistEntry, yield)
}

// entries reads n entries up to the end mark.
func (r *reader) entries(n uint16, next func() []byte, yield func([]byte) bool) {
	count := 0
	for ; len(r.Rest) > 0 && r.Rest[0] != end; count++ {
		if s := next(); r.Bad || !yield(s) {
			return
		}
	}
	r.Check(len(r.Rest) == 1 && (n == uncounted || count == int(n)))
}

func (r *reader) listpackEntry() (s []byte) {
	from := len(r.Rest)
	switch c := r.Byte(); {
	case c < 0x80:
		s = decimal(int64(c))
	case c < 0xc0:
		s = r.Take(int(c & 0x3f))
	case c < 0xe0:
		n := int64(c&0x1f)<<8 | int64(r.Byte())
		s = decimal(n << (64 - 13) >> (64 - 13)) // with the sign of 13 bits
	case c < 0xf0:
		s = r.Take(int(c&0x0f)<<8 | int(r.Byte()))
	case c == 0xf0:
		s = r.Take(int(r.uint32()))
	case c <= 0xf3:
		s = decimal(r.signed(int(c-0xf1) + 2))
	case c == 0xf4:
		s = decimal(r.signed(8))
	default:
		r.Check(false)
	}
	r.backLength(from - len(r.Rest))
	return s
}

// backLength reads what follows a listpack entry of n bytes, in the form of any server. It is checked, so that
// a wrong guess at its size cannot shift all later entries.
func (r *reader) backLength(n int) {
	if isAmbiguous(n) && len(r.Rest) > 0 && r.Rest[0] == 0 {
		r.Byte()
		r.Check(bytes.Equal(r.Take(backLengthSize(n)), bytes.Repeat([]byte{0xff}, backLengthSize(n))))
		return
	}
	var scratch [5]byte
	want := appendBackLength(scratch[:0], n)
	r.Check(bytes.Equal(r.Take(len(want)), want))
}

func (r *reader) ziplistEntry() []byte {
	if r.Byte() == longForm { // the size of the entry before, for readers that go backwards
		r.uint32()
	}
	n, form := r.length() // the lengths of strings are written as outside of ziplists
	switch {
	case form == 0:
		return r.Take(int(n))
	case form == 0xc0:
		return decimal(r.signed(2))
	case form == 0xd0:
		return decimal(r.signed(4))
	case form == 0xe0:
		return decimal(r.signed(8))
	case form == 0xf0:
		return decimal(r.signed(3))
	case form == 0xfe:
		return decimal(r.signed(1))
	case form > 0xf0 && form < 0xfe:
		return decimal(int64(form) - 0xf1)
	}
	r.Check(false)
	return nil
}

func (r *reader) zipmap(yield func([]byte) bool) {
	n, count := r.Byte(), 0
	for ; len(r.Rest) > 0 && r.Rest[0] != end; count++ {
		field := r.Take(r.zipmapLength())
		size := r.zipmapLength()
		unused := int(r.Byte())
		value := r.Take(size)
		r.Take(unused)
		if r.Bad || !yield(field) || !yield(value) {
			return
		}
	}
	r.Check(len(r.Rest) == 1 && (n == longForm || count == int(n)))
}

func (r *reader) zipmapLength() int {
	c := r.Byte()
	if c == longForm {
		return int(r.uint32())
	}
	r.Check(c < longForm)
	return int(c)
}
