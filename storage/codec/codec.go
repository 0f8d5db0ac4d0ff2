package codec

import "encoding/binary"

// Reader decodes values in sequence. Errors are sticky: the first one sets Bad and empties
// Rest, so that every later value reads as zero.
type Reader struct {
	Rest []byte
	Bad  bool
}

// Read returns a reader of b.
func Read(b []byte) Reader { return Reader{Rest: b} }

// Check makes the reader Bad unless ok is true.
func (r *Reader) Check(ok bool) {
	if !ok {
		r.Bad, r.Rest = true, nil
	}
}

// Uint reads an unsigned varint.
func (r *Reader) Uint() uint64 {
	if len(r.Rest) > 0 && r.Rest[0] < 0x80 {
		n := r.Rest[0]
		r.Rest = r.Rest[1:]
		return uint64(n)
	}
	return r.longUint()
}

// longUint is Uint for a number of more than one byte, or a missing one.
func (r *Reader) longUint() uint64 {
	n, w := binary.Uvarint(r.Rest)
	if w <= 0 {
		r.Check(false)
		return 0
	}
	r.Rest = r.Rest[w:]
	return n
}

// Int reads a varint.
func (r *Reader) Int() int64 {
	n, w := binary.Varint(r.Rest)
	if w <= 0 {
		r.Check(false)
		return 0
	}
	r.Rest = r.Rest[w:]
	return n
}

// UpTo reads an unsigned varint that is at most limit.
func (r *Reader) UpTo(limit int) int {
	n := r.Uint()
	if n > uint64(limit) {
		r.Check(false)
		return 0
	}
	return int(n)
}

// Count reads a number of items that take at least size bytes each. It refuses more items than
// there are bytes for, so callers may allocate for all of them.
func (r *Reader) Count(size int) int {
	n := r.Uint()
	if rest := uint64(len(r.Rest)); n > rest || n*uint64(size) > rest { // a division is much slower
		r.Check(false)
		return 0
	}
	return int(n)
}

// Take reads n bytes. The result aliases the input.
func (r *Reader) Take(n int) []byte {
	if n < 0 || n > len(r.Rest) {
		r.Check(false)
		return nil
	}
	b := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return b
}

// Bytes reads what AppendBytes has written.
func (r *Reader) Bytes() []byte {
	n := r.Uint()
	r.Check(n <= uint64(len(r.Rest)))
	return r.Take(int(n))
}

// Byte reads a byte.
func (r *Reader) Byte() byte {
	if b := r.Take(1); b != nil {
		return b[0]
	}
	return 0
}

// Uint16 reads 2 bytes.
func (r *Reader) Uint16() uint16 {
	if b := r.Take(2); b != nil {
		return binary.LittleEndian.Uint16(b)
	}
	return 0
}

// Uint64 reads 8 bytes.
func (r *Reader) Uint64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Done reports whether everything was read, without an error.
func (r *Reader) Done() bool { return !r.Bad && len(r.Rest) == 0 }

// AppendBytes appends the length of b, and b.
func AppendBytes[T []byte | string](dst []byte, b T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}
