package rdb

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
)

// pagedNodeEntries is the number of entries in each node of a stream that an Encoder writes. The
// number of nodes precedes them, so it cannot depend on the entries' sizes; and a node is built
// in memory, so it has few.
const pagedNodeEntries = 16

var errNodeSize = errors.New("consecutive entries of a stream exceed the 4 GiB of a listpack")

// Prologue is what a file has to say of a value before its elements.
type Prologue struct {
	Kind        Kind
	Count       int          // of elements, fields or entries; a string counts as one
	Expiries    ExpiryList   // of a Hash
	Idempotence *Idempotence // of a Stream
}

// PrologueOf returns the prologue of a whole value.
func PrologueOf(v Value) Prologue {
	p := Prologue{Kind: v.Kind, Count: v.Len()}
	switch v.Kind {
	case String:
		p.Count = 1
	case Stream:
		p.Idempotence = v.Stream.Idempotence
	}
	for _, expiry := range v.Expiries {
		p.Expiries.Add(expiry)
	}
	return p
}

// Encoder encodes a value for an RDB file, page by page.
type Encoder struct {
	kind        Kind
	count, done int

	// Of a hash of typeHashMetadata:
	earliest int64 // 0: it has another type
	expiries expiryReader

	// Of a stream:
	metadata StreamData // of the latest page
	first    ID
	node     pack
	nodeID   ID
	names    [][]byte // of the node's fields
}

// Prepare starts a value for a file of an RDB version, 10 or later. It returns the value's type
// code, and what that type leaves out.
func (e *Encoder) Prepare(p *Prologue, version int) (code byte, annex Annex) {
	*e = Encoder{kind: p.Kind, count: p.Count}
	if p.Expiries.earliest != 0 && version >= redis74 {
		e.earliest, e.expiries.Reader = p.Expiries.earliest, codec.Read(p.Expiries.packed)
		return typeHashMetadata, annex
	}
	if annex.FieldExpiries = p.Expiries.packed; p.Idempotence != nil {
		annex.Idempotence = p.Idempotence.Append(nil)
	}
	return p.Kind.Type(), annex
}

// AppendHeader appends what precedes the elements.
func (e *Encoder) AppendHeader(dst []byte) []byte {
	switch {
	case e.kind == String:
		return dst
	case e.kind == Stream:
		return appendLength(dst, (e.count+pagedNodeEntries-1)/pagedNodeEntries)
	case e.earliest != 0:
		return appendExpiringHeader(dst, e.earliest, e.count)
	}
	return appendLength(dst, e.count)
}

// AppendPage appends the next elements. The last page of a stream also has its ids and groups,
// which must not change until End. Nothing else of a page is kept. Field expiries are those of
// the prologue.
func (e *Encoder) AppendPage(dst []byte, page Value) ([]byte, error) {
	n := page.Len()
	if page.Kind == String {
		n = 1
	}
	switch {
	case page.Kind != e.kind:
		return dst, errors.New("the pages of a value differ in type")
	case e.done+n > e.count:
		return dst, fmt.Errorf("the value has more than the %d elements that were announced", e.count)
	case e.kind == Stream:
		e.metadata = *page.Stream
		return e.appendEntries(dst, page.Stream.Entries)
	}
	if e.done += n; e.earliest == 0 {
		return appendElements(dst, &page), nil
	}
	for pair := range slices.Chunk(page.Pairs, 2) {
		dst = appendExpiringField(dst, pair, e.expiries.next(), e.earliest)
	}
	return dst, nil
}

func (e *Encoder) appendEntries(dst []byte, entries []Entry) ([]byte, error) {
	for _, entry := range entries {
		if e.done == 0 {
			e.first = entry.ID
		}
		if e.done%pagedNodeEntries == 0 {
			e.node, e.nodeID = pack{b: e.node.b[:0], redis7: true}, entry.ID
			e.names = e.node.beginNode(min(pagedNodeEntries, e.count-e.done), entry)
		}
		e.node.entry(entry, e.nodeID, e.names)
		if e.done++; e.done%pagedNodeEntries != 0 && e.done != e.count {
			continue
		}
		node := e.node.whole()
		if uint64(len(node)) > math.MaxUint32 {
			return dst, errNodeSize
		}
		dst = appendRaw(appendRaw(dst, appendID(nil, e.nodeID)), node)
	}
	return dst, nil
}

// End completes the value.
func (e *Encoder) End(dst []byte) ([]byte, error) {
	switch {
	case e.done != e.count:
		return dst, fmt.Errorf("the value has %d of the %d elements that were announced", e.done, e.count)
	case e.kind == Stream:
		return appendMetadata(dst, &e.metadata, e.count, e.first, typeStream2), nil
	case e.count == 0:
		return dst, errors.New("the collection is empty")
	}
	return dst, nil
}
