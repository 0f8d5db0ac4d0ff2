package hyperloglog

import (
	"encoding/binary"
	"errors"
)

const (
	registers  = 1 << indexBits
	indexBits  = 14
	rankBits   = 64 - indexBits // of a hash, whose zeros are counted
	headerSize = 16
	denseSize  = headerSize + registers*6/8

	encodingDense  = 0
	encodingSparse = 1

	// maxSparse is the size up to which a sketch stays sparse, its header
	// included: Redis's hll-sparse-max-bytes.
	maxSparse = 3000
)

var magic = []byte("HYLL")

// Errors for values that are not sketches, or are damaged.
var (
	ErrNotSketch = errors.New("not a valid HyperLogLog string value")
	ErrCorrupted = errors.New("corrupted HyperLogLog")
)

// Sketch is a HyperLogLog. The zero value is invalid: use New or Parse.
type Sketch struct {
	b        []byte
	borrowed bool // b is still the caller's of Parse
}

// New returns an empty sketch.
func New() *Sketch {
	b := make([]byte, headerSize, headerSize+2)
	copy(b, magic)
	b[4] = encodingSparse
	return &Sketch{b: append(b, 0x40|(registers-1)>>8, (registers-1)&0xff)}
}

// Is reports whether a value has the header of a sketch.
func Is(b []byte) bool {
	if len(b) < headerSize || string(b[:len(magic)]) != string(magic) || b[4] > encodingSparse {
		return false
	}
	return b[4] == encodingSparse || len(b) == denseSize
}

// Parse returns the sketch in b, or ErrNotSketch. Its first change copies b. Damage inside a sparse
// sketch is reported as ErrCorrupted only when it is read.
func Parse(b []byte) (*Sketch, error) {
	if !Is(b) {
		return nil, ErrNotSketch
	}
	return &Sketch{b: b, borrowed: true}, nil
}

// own must precede each change of the sketch's bytes.
func (s *Sketch) own() {
	if s.borrowed {
		s.b, s.borrowed = append(make([]byte, 0, len(s.b)+8), s.b...), false
	}
}

// Bytes returns the sketch as it is stored. The slice must not be changed.
func (s *Sketch) Bytes() []byte { return s.b }

func (s *Sketch) dense() bool { return s.b[4] == encodingDense }

// Outdate marks the count that the header caches as out of date, as every write
// of a sketch does.
func (s *Sketch) Outdate() {
	s.own()
	s.b[headerSize-1] |= 0x80
}

// cached returns the count that the header holds, if it is up to date.
func (s *Sketch) cached() (n uint64, ok bool) {
	n = binary.LittleEndian.Uint64(s.b[8:])
	return n, n>>63 == 0
}

// Add counts an element, and reports whether that changed a register.
func (s *Sketch) Add(element []byte) (changed bool, err error) {
	h := hash(element)
	index := int(h & (registers - 1))
	rank := uint8(1)
	for rest := h>>indexBits | 1<<rankBits; rest&1 == 0; rest >>= 1 {
		rank++
	}
	return s.raise(index, rank)
}

// raise sets a register if it is lower.
func (s *Sketch) raise(index int, rank uint8) (changed bool, err error) {
	if !s.dense() {
		if changed, done, err := s.raiseSparse(index, rank); done || err != nil {
			return changed, err
		}
		if err := s.makeDense(); err != nil {
			return false, err
		}
	}
	if denseAt(s.b[headerSize:], index) >= rank {
		return false, nil
	}
	s.own()
	setDense(s.b[headerSize:], index, rank)
	s.Outdate()
	return true, nil
}

func denseAt(r []byte, index int) uint8 {
	at, shift := index*6/8, index*6%8
	v := uint(r[at]) >> shift
	if shift > 2 {
		v |= uint(r[at+1]) << (8 - shift)
	}
	return uint8(v & 63)
}

func setDense(r []byte, index int, rank uint8) {
	at, shift := index*6/8, index*6%8
	r[at] = r[at]&^(63<<shift) | rank<<shift
	if shift > 2 {
		r[at+1] = r[at+1]&^(63>>(8-shift)) | rank>>(8-shift)
	}
}

// Registers are the registers of a sketch, one in each byte.
type Registers [registers]uint8

// Merge raises the registers to those of a sketch.
func (r *Registers) Merge(s *Sketch) error {
	if s.dense() {
		r.mergeDense((*[denseSize]byte)(s.b))
		return nil
	}
	at := 0
	for b := s.b[headerSize:]; len(b) > 0; {
		rank, n, size := runAt(b)
		if size == 0 || at+n > registers {
			return ErrCorrupted
		}
		for ; n > 0; n-- {
			r[at] = max(r[at], rank)
			at++
		}
		b = b[size:]
	}
	if at != registers {
		return ErrCorrupted
	}
	return nil
}

// mergeDense is Merge for a dense sketch. It takes eight registers at a time, which are six bytes.
func (r *Registers) mergeDense(sketch *[denseSize]byte) {
	for i, end := 0, headerSize+6; i < registers; i, end = i+8, end+6 {
		packed := binary.LittleEndian.Uint64(sketch[end-8:end]) >> 16
		own := r[i : i+8]
		binary.LittleEndian.PutUint64(own, maxOfBytes(binary.LittleEndian.Uint64(own), unpack(packed)))
	}
}

// unpack gives each of eight packed registers a byte. It moves the upper four apart from the lower, then pairs, and then
// single registers.
func unpack(x uint64) uint64 {
	x = x&0xffffff | (x>>24)<<32
	x = x&0x00000fff00000fff | (x&0x00fff00000fff000)<<4
	return x&0x003f003f003f003f | (x&0x0fc00fc00fc00fc0)<<2
}

// maxOfBytes returns the higher of each pair of bytes, which are below 128.
func maxOfBytes(a, b uint64) uint64 {
	const high = 0x8080808080808080
	isA := (((a | high) - b) & high) >> 7 * 0xff // a byte keeps its high bit unless b's is higher
	return a&isA | b&^isA
}

// Merge raises each register to its maximum over all sketches. The result is dense if any of
// the sketches is.
func (s *Sketch) Merge(others ...*Sketch) error {
	var r Registers
	dense := false
	for _, o := range others {
		if err := r.Merge(o); err != nil {
			return err
		}
		dense = dense || o.dense()
	}
	if dense {
		if err := s.makeDense(); err != nil {
			return err
		}
	}
	for i, rank := range r {
		if rank == 0 {
			continue
		}
		if _, err := s.raise(i, rank); err != nil {
			return err
		}
	}
	return nil
}
