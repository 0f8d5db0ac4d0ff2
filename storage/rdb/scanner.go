package rdb

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
)

const (
	scanBuffer = 64 << 10 // a Scanner's buffer at first
	unmarked   = -1
	noLimit    = math.MaxInt64 // for decoding bytes that the Scanner has bounded
)

// Scanner reads the lengths, strings and values of an RDB file from a source that cannot seek.
// It reads the source only when it needs more than it has buffered, and its buffer grows only
// with bytes that have arrived. Errors are sticky: after the first, everything reads as zero.
type Scanner struct {
	src       io.Reader
	maxString uint64
	err       error

	buf    []byte
	pos    int    // buf[pos:] is unread
	mark   int    // buf[mark:] must be kept, unless mark is unmarked
	offset int64  // of buf[0] in the source
	crc    uint64 // of all before buf[0]

	// Since the mark was set:
	weight  uint64 // the size of the strings, decompressed
	budget  uint64 // the weight beyond which the mark is dropped
	tooLong uint64 // the length of a string that exceeded maxString and dropped the mark
}

// NewScanner returns a Scanner that holds no string of more than maxString bytes in memory.
func NewScanner(src io.Reader, maxString int) *Scanner {
	return &Scanner{src: src, maxString: uint64(maxString), buf: make([]byte, 0, scanBuffer), mark: unmarked}
}

// Err returns the first error. It is io.ErrUnexpectedEOF if the source has ended.
func (s *Scanner) Err() error { return s.err }

// Fail sets the error, unless there is one.
func (s *Scanner) Fail(err error) {
	if s.err == nil {
		s.err = err
	}
}

// Offset returns the number of bytes consumed.
func (s *Scanner) Offset() int64 { return s.offset + int64(s.pos) }

// Checksum returns the checksum of the bytes consumed.
func (s *Scanner) Checksum() uint64 { return Checksum(s.crc, s.buf[:s.pos]) }

// Buffered returns the bytes that were read from the source, and not consumed.
func (s *Scanner) Buffered() []byte { return s.buf[s.pos:] }

// fill reads until n bytes are buffered, and reports whether they are.
func (s *Scanner) fill(n int) bool {
	for s.err == nil && len(s.buf)-s.pos < n {
		if len(s.buf) == cap(s.buf) {
			s.makeRoom()
		}
		got, err := io.ReadAtLeast(s.src, s.buf[len(s.buf):cap(s.buf)], 1)
		s.buf, s.err = s.buf[:len(s.buf)+got], err
		if errors.Is(err, io.EOF) {
			s.err = io.ErrUnexpectedEOF
		}
	}
	return s.err == nil
}

// makeRoom drops the bytes that are no longer needed, and grows the buffer if they were few.
func (s *Scanner) makeRoom() {
	drop := s.pos
	if s.mark != unmarked {
		drop, s.mark = s.mark, 0
	}
	s.crc, s.offset, s.pos = Checksum(s.crc, s.buf[:drop]), s.offset+int64(drop), s.pos-drop
	s.buf = s.buf[:copy(s.buf, s.buf[drop:])]
	s.buf = slices.Grow(s.buf, len(s.buf)/2)
}

// Take consumes n bytes, a small number. They are valid until the next call.
func (s *Scanner) Take(n int) []byte {
	if !s.fill(n) {
		return make([]byte, n)
	}
	s.pos += n
	return s.buf[s.pos-n : s.pos]
}

// Peek returns the next byte without consuming it.
func (s *Scanner) Peek() byte {
	if s.err == nil && s.pos < len(s.buf) || s.fill(1) {
		return s.buf[s.pos]
	}
	return 0
}

// Byte consumes a byte.
func (s *Scanner) Byte() byte {
	c := s.Peek()
	if s.err == nil {
		s.pos++
	}
	return c
}

// skip consumes n bytes.
func (s *Scanner) skip(n uint64) {
	for n > 0 && s.fill(1) {
		step := min(n, uint64(len(s.buf)-s.pos))
		s.pos, n = s.pos+int(step), n-step
	}
}

// length consumes a length, or the byte of a special form.
func (s *Scanner) length() (n uint64, form byte) {
	size := 1
	switch c := s.Peek(); {
	case c < 0x40:
		return uint64(s.Byte()), 0
	case c < 0x80:
		size = 2
	case c <= 0x81:
		size += 4 << (c & 1)
	}
	r := reader{Reader: codec.Read(s.Take(size))}
	if n, form = r.length(); r.Bad {
		s.Fail(errLength)
	}
	return n, form
}

// Number consumes a number that is written as a length.
func (s *Scanner) Number() uint64 {
	n, form := s.length()
	if form != 0 {
		s.Fail(errLength)
	}
	return n
}

// SkipNumbers consumes n numbers.
func (s *Scanner) SkipNumbers(n int) {
	for range n {
		s.Number()
	}
}

// Repeat consumes a count, and calls read that many times, or until an error.
func (s *Scanner) Repeat(read func()) {
	for n := s.Number(); n > 0 && s.err == nil; n-- {
		read()
	}
}

// SkipString consumes a string without decoding it.
func (s *Scanner) SkipString() {
	stored, form := s.length()
	size := stored
	switch form {
	case 0:
	case int8Form, int16Form, int32Form:
		stored = 1 << (form - int8Form)
	case lzfForm:
		stored, size = s.Number(), s.Number()
	default:
		s.Fail(errLength)
	}
	if size = max(size, stored); size > s.maxString {
		s.tooLong, s.mark = size, unmarked
	}
	s.charge(min(size, s.maxString))
	s.skip(stored)
}

// charge adds an item of n bytes to the weight.
func (s *Scanner) charge(n uint64) {
	if s.weight += n + overhead; s.weight > s.budget {
		s.mark = unmarked
	}
}

// setMark keeps the bytes from here on, while their weight is within budget.
func (s *Scanner) setMark(budget uint64) {
	s.mark, s.weight, s.budget, s.tooLong = s.pos, 0, budget, 0
}

// takeMarked returns the bytes consumed since setMark, or nil if they were not kept. They are
// valid until the next read.
func (s *Scanner) takeMarked() (b []byte) {
	if s.mark != unmarked && s.err == nil {
		b = s.buf[s.mark:s.pos]
	}
	s.mark = unmarked
	return b
}

// Bytes consumes and decodes a string. It is valid until the next call.
func (s *Scanner) Bytes() []byte {
	s.setMark(noLimit)
	s.SkipString()
	if s.tooLong > 0 {
		s.Fail(fmt.Errorf("%w: a name or field of %d bytes", ErrFormat, s.tooLong))
	}
	r := reader{Reader: codec.Read(s.takeMarked())}
	b := r.str(noLimit)
	if r.Bad {
		s.Fail(errCompressed)
	}
	return b
}

// The opcodes in a module's data.
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleString
)

// SkipModuleData consumes what a module has saved, up to its end mark.
func (s *Scanner) SkipModuleData() {
	for op := s.Number(); op != moduleEnd && s.err == nil; op = s.Number() {
		switch s.charge(0); op {
		case moduleSigned, moduleUnsigned:
			s.Number()
		case moduleFloat:
			s.skip(4)
		case moduleDouble:
			s.skip(8)
		case moduleString:
			s.SkipString()
		default:
			s.Fail(fmt.Errorf("%w: unknown opcode %d in a module's data", ErrFormat, op))
		}
	}
}

var (
	errLength     = fmt.Errorf("%w: an invalid length", ErrFormat)
	errCompressed = fmt.Errorf("%w: a compressed string does not decompress", ErrFormat)
)
