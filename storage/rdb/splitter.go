package rdb

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/dynaring/dynaring/storage/codec"
)

// Splitter reads the values of an RDB file from a Scanner. It cuts a large collection between its
// items, and puts a count before each run of them: so a piece has the encoding of a small value,
// and the decoder of payloads decodes it.
type Splitter struct {
	s         *Scanner
	version   int
	pieceSize uint64
	templates map[uint64][][]byte // the field names of Redis 8.10's hash templates, by id

	current scannedValue
	encoded []byte // the current piece, with its type; empty if it has been decoded
}

// scannedValue is the state of the value that a Splitter is reading.
type scannedValue struct {
	*layout
	code         byte
	left         uint64 // items that have not been scanned
	metadataLeft bool   // nor has the stream's metadata
	seen         streamPosition
	earliest     []byte // of typeHashMetadata: the time that begins its header
	annex        annexReader
	err          error // why the rest cannot be decoded
}

// Scanned is what is known of a value before it is decoded.
type Scanned struct {
	Kind    Kind
	Empty   bool   // a collection without elements, which Redis ignores
	Payload []byte // nil if the value exceeds the size of a piece; valid until the next Begin
	Refusal error  // an Unsupported or a *SizeError, if dynaring cannot hold the value
}

// NewSplitter returns a Splitter for a file of the given RDB version.
func NewSplitter(s *Scanner, version, pieceSize int) *Splitter {
	return &Splitter{s: s, version: version, pieceSize: uint64(pieceSize), templates: map[uint64][][]byte{}}
}

// Begin starts to read a value of the given type, which the annex completes. Errors are left
// in the Scanner.
func (p *Splitter) Begin(code byte, annex Annex) Scanned {
	p.current, p.encoded = scannedValue{layout: layoutOf(code, p.version), code: code, left: 1}, p.encoded[:0]
	v, s := &p.current, p.s
	if v.layout == nil {
		v.left = 0
		return p.beginWithoutLayout()
	}
	v.err, v.metadataLeft, v.annex = v.refusal, v.kind == Stream, newAnnexReader(annex)
	s.setMark(noLimit)
	begin := s.Offset()
	if code == typeModule2 {
		v.err = moduleError(s.Number())
	} else if v.header != nil {
		v.left = v.header(s)
	}
	if v.err != nil {
		s.budget = p.pieceSize // it is never decoded, so it is kept only if it is small
	}
	header, found := s.Offset()-begin, Scanned{Kind: v.kind, Empty: v.left == 0 && v.kind != Stream}
	n, raw := p.scanItems()
	switch {
	case raw == nil:
	case p.scannedAll() && s.weight <= p.pieceSize:
		p.encoded = appendFooter(append(append(p.encoded, code), raw...), 0, v.version)
		if (v.version > streams || !annex.IsEmpty()) && v.err == nil && !found.Empty {
			p.rewritePayload()
		}
		found.Payload = p.encoded
	default:
		if code == typeHashMetadata {
			v.earliest = bytes.Clone(raw[:timeSize])
		}
		p.encodePiece(n, raw[header:])
	}
	found.Refusal = v.err
	return found
}

func (p *Splitter) scannedAll() bool { return p.current.left == 0 && !p.current.metadataLeft }

// scanItems consumes items until they fill a piece, and returns their number and the marked
// bytes. The metadata of a stream goes with the last items, whatever its size.
func (p *Splitter) scanItems() (n uint64, raw []byte) {
	v, s := &p.current, p.s
	for ; v.left > 0 && s.weight <= p.pieceSize && s.err == nil; n++ {
		v.item(s)
		v.left--
	}
	if v.left == 0 && v.metadataLeft {
		skipMetadata(s, v.code)
		v.metadataLeft = false
	}
	if s.tooLong > 0 && v.err == nil {
		v.err = &SizeError{Size: s.tooLong, AtLeast: v.kind != String}
	}
	return n, s.takeMarked()
}

// encodePiece makes a value of n items.
func (p *Splitter) encodePiece(n uint64, items []byte) {
	p.encoded = append(append(p.encoded[:0], p.current.code), p.current.earliest...)
	if p.current.header != nil {
		p.encoded = AppendNumber(p.encoded, n)
	}
	p.encoded = append(p.encoded, items...)
}

// rewritePayload rewrites a payload with its annex, in the oldest form that can express them.
func (p *Splitter) rewritePayload() {
	v, err := Parse(p.encoded, noLimit/2)
	if err == nil {
		err = p.current.annex.complete(&v, true)
	}
	switch {
	case errors.Is(err, ErrFormat):
		p.s.Fail(errValue)
	case err != nil:
		p.current.err = err
	default:
		p.setValue(v)
	}
}

// setValue replaces the current value, all of which has been scanned.
func (p *Splitter) setValue(v Value) {
	p.encoded = Append(nil, v)
	p.current = scannedValue{layout: &layouts[p.encoded[0]], code: p.encoded[0]}
}

// Next decodes the next piece of the value, which the caller may keep, or returns io.EOF. A
// string is one piece. The last piece of a stream has its ids and groups. An Unsupported or a
// *SizeError concerns this value only; any other error is also left in the Scanner.
func (p *Splitter) Next() (Value, error) {
	v, s := &p.current, p.s
	if len(p.encoded) == 0 && v.err == nil && s.err == nil {
		if p.scannedAll() {
			return Value{}, io.EOF
		}
		s.setMark(noLimit)
		p.encodePiece(p.scanItems())
	}
	if err := cmp.Or(s.err, v.err); err != nil {
		return Value{}, err
	}
	piece, err := p.decodePiece()
	if err == nil {
		err = v.annex.complete(&piece, p.scannedAll())
	}
	if errors.Is(err, ErrFormat) {
		s.Fail(errValue)
		return Value{}, errValue
	}
	v.err = err
	return piece, err
}

func (p *Splitter) decodePiece() (Value, error) {
	v := &p.current
	r := reader{Reader: codec.Read(bytes.Clone(p.encoded)), version: v.version, remaining: noLimit / 2, seen: v.seen}
	p.encoded = p.encoded[:0]
	if !v.metadataLeft {
		return r.result(r.value())
	}
	r.Byte() // the type
	piece := Value{Kind: Stream, Stream: r.streamNodes()}
	v.seen = r.seen
	return r.result(piece, nil)
}

// Skip consumes what is left of the value.
func (p *Splitter) Skip() {
	for !p.scannedAll() && p.s.err == nil {
		p.s.setMark(0)
		p.scanItems()
	}
	p.current, p.encoded = scannedValue{}, p.encoded[:0]
}

// beginWithoutLayout reads a value whose end only its content tells.
func (p *Splitter) beginWithoutLayout() Scanned {
	switch code := p.current.code; {
	case p.version < valkey && (code == typeTemplatePack || code == typeTemplateTable):
		if hash := p.readTemplateHash(); p.s.err == nil {
			p.setValue(hash)
		}
		if uint64(len(p.encoded)) <= p.pieceSize {
			return Scanned{Kind: Hash, Payload: p.encoded}
		}
	case code == typeModule:
		p.s.Fail(fmt.Errorf("a value of a Redis module (%s) has the format of Redis 4.0's release candidates, "+
			"which only the module can skip: load the file into Redis, and save it again", ModuleName(p.s.Number())))
	default:
		p.s.Fail(fmt.Errorf("%w: unknown type %d", ErrFormat, code))
	}
	return Scanned{Kind: Hash}
}

// ReadTemplate consumes a hash template: its id, and its field names.
func (p *Splitter) ReadTemplate() {
	var names [][]byte
	id := p.s.Number()
	p.s.Repeat(func() { names = append(names, bytes.Clone(p.s.Bytes())) })
	p.templates[id] = names
}

// readTemplateHash consumes the id of a template, and a value for each of its names.
func (p *Splitter) readTemplateHash() Value {
	var names, values [][]byte
	if p.current.code == typeTemplateTable {
		names = p.templates[p.s.Number()]
		for range names {
			values = append(values, bytes.Clone(p.s.Bytes()))
		}
	} else {
		r := reader{Reader: codec.Read(p.s.Bytes()), remaining: noLimit}
		if words := r.list(r.listpack).Elements; !r.Bad {
			if id, err := strconv.ParseUint(string(words[0]), 10, 64); err == nil {
				names, values = p.templates[id], words[1:]
			}
		}
	}
	hash := Value{Kind: Hash}
	if len(names) == 0 || len(names) != len(values) {
		p.s.Fail(fmt.Errorf("%w: a hash does not match its template", ErrFormat))
		return hash
	}
	for i, name := range names {
		hash.Pairs = append(hash.Pairs, name, values[i])
	}
	return hash
}

var errValue = fmt.Errorf("%w: the value contradicts its own encoding", ErrFormat)
