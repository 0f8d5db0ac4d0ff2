package receipt

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
)

// ID identifies a delegated request.
//
//	origin as bytes, time 8, nonce 8
type ID struct {
	Origin string
	Time   uint64 // by the origin's hybrid clock
	Nonce  uint64
}

func (id ID) append(dst []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(codec.AppendBytes(dst, id.Origin), id.Time), id.Nonce)
}

func readID(d *codec.Reader) ID {
	return ID{Origin: string(d.Bytes()), Time: d.Uint64(), Nonce: d.Uint64()}
}

// Holder is a process that may store a request's commit record.
//
//	name as bytes, start 8
type Holder struct {
	Name  string
	Start uint64 // identifies the process
}

func appendHolders(dst []byte, holders []Holder) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(holders)))
	for _, h := range holders {
		dst = binary.LittleEndian.AppendUint64(codec.AppendBytes(dst, h.Name), h.Start)
	}
	return dst
}

func readHolders(d *codec.Reader) []Holder {
	const leastBytes = 1 + 8
	holders := make([]Holder, d.Count(leastBytes))
	for i := range holders {
		holders[i] = Holder{Name: string(d.Bytes()), Start: d.Uint64()}
	}
	return holders
}

// Request is what all nodes know of a delegated request.
//
//	ID, delegate as bytes, n, n × holder, R 1, W 1
type Request struct {
	ID
	Delegate string
	Holders  []Holder
	R, W     uint8 // as the origin resolves them: another node may have other defaults
	// Epoch is that of package commitpoint, whose copies may carry the receipt instead of a record; 0: they may not. Append leaves it out.
	Epoch uint64
}

// Append appends the encoding of r.
func (r *Request) Append(dst []byte) []byte {
	return append(appendHolders(codec.AppendBytes(r.ID.append(dst), r.Delegate), r.Holders), r.R, r.W)
}

// ReadRequest reads what Append has encoded.
func ReadRequest(d *codec.Reader) Request {
	return Request{ID: readID(d), Delegate: string(d.Bytes()), Holders: readHolders(d), R: d.Byte(), W: d.Byte()}
}

// Bundle is the receipts of one commit record. The zero Bundle is empty.
//
//	n, n × holder, then for each receipt: ID, outcome as bytes
type Bundle struct {
	holders  []Holder // that all of the requests name
	receipts []byte
	epoch    uint64 // the earliest; it is not encoded
}

// Add adds a request's receipt.
func (b *Bundle) Add(r *Request, outcome []byte) {
	if b.IsEmpty() {
		b.holders, b.epoch = slices.Clone(r.Holders), r.Epoch
	}
	b.epoch = min(b.epoch, r.Epoch)
	b.holders = slices.DeleteFunc(b.holders, func(h Holder) bool { return !slices.Contains(r.Holders, h) })
	b.receipts = codec.AppendBytes(r.ID.append(b.receipts), outcome)
}

// IsEmpty reports whether the record needs no receipt.
func (b *Bundle) IsEmpty() bool { return len(b.receipts) == 0 }

// Size returns the bytes of the receipts.
func (b *Bundle) Size() int { return len(b.receipts) }

// Holders returns those that all of the requests name.
func (b *Bundle) Holders() []Holder { return b.holders }

// Epoch returns the earliest of the requests.
func (b *Bundle) Epoch() uint64 { return b.epoch }

// Permits reports whether the record may be sent to another node.
func (b *Bundle) Permits(node string) bool {
	return b.IsEmpty() || slices.ContainsFunc(b.holders, func(h Holder) bool { return h.Name == node })
}

// Encode returns the encoding of b, which is nil if b is empty.
func (b *Bundle) Encode() []byte {
	if b.IsEmpty() {
		return nil
	}
	return append(appendHolders(nil, b.holders), b.receipts...)
}

// decodeBundle returns a Bundle that aliases encoded.
func decodeBundle(encoded []byte) (b Bundle, ok bool) {
	d := codec.Read(encoded)
	b.holders = readHolders(&d)
	for b.receipts = d.Rest; len(d.Rest) > 0 && !d.Bad; d.Bytes() {
		readID(&d)
	}
	return b, !d.Bad
}

// All yields each request and its outcome.
func (b *Bundle) All() iter.Seq2[ID, []byte] {
	return func(yield func(ID, []byte) bool) {
		for d := codec.Read(b.receipts); len(d.Rest) > 0; {
			if !yield(readID(&d), d.Bytes()) {
				return
			}
		}
	}
}
