package rdb

import (
	"errors"
	"fmt"
	"math"
)

// pagedNodeEntries is the number of entries in each node of a stream that an Encoder writes. The
// number of nodes precedes them, so it cannot depend on the entries' sizes; and a node is built
// in memory, so it has few.
const pagedNodeEntries = 16

var errNodeSize = errors.New("consecutive entries of a stream exceed the 4 GiB of a listpack")

// Encoder encodes a value for an RDB file of version 10, page by page, without its type code.
type Encoder struct {
	kind        Kind
	count, done int

	// Of a stream:
	metadata StreamData // of the latest page
	first    ID
	node     pack
	nodeID   ID
	names    [][]byte // of the node's fields
}

// Begin starts a value of count elements, fields or entries. A string counts as one.
func (e *Encoder) Begin(dst []byte, kind Kind, count int) []byte {
	*e = Encoder{kind: kind, count: count}
	switch kind {
	case String:
		return dst
	case Stream:
		count = (count + pagedNodeEntries - 1) / pagedNodeEntries
	}
	return appendLength(dst, count)
}

// AppendPage appends the next elements. The last page of a stream also has its ids and groups,
// which must not change until End. Nothing else of a page is kept.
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
	e.done += n
	return appendElements(dst, &page), nil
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
