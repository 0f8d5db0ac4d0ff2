package recent

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"sync"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// maxBytes bounds what is remembered of all collections: the oldest is forgotten first.
	maxBytes   = 16 << 20
	chunkBytes = 64 << 10
	// The writes that are told of one collection may take as much as this share of its own size, or the least.
	// Beyond that, comparing the fields costs less.
	sizeDivisor     = 4
	defaultMinBytes = 64 << 10
)

// Log has the writes to all collections one after the other, as bytes, each with a link to the one before of the same
// collection. So to add one touches little memory, and the garbage collector has nothing to look at. The zero Log is empty.
// Its methods may be used concurrently.
type Log struct {
	MinBytes int // bytes of writes that are told of any collection; 0: 64 KiB

	mu            sync.Mutex
	newest        map[uint64]newest // by the hash of a collection's row
	chunks        [][]byte          // of entries, which never change; the oldest first
	droppedChunks uint32            // chunks that were forgotten
	bytes         int
}

// link says where an entry is: the number of its chunk, from 1 on, and 32 bits for where it begins there; 0: there is none.
type link uint64

// newest is the last entry of a collection.
type newest struct {
	at     link
	digest uint64 // of its head
}

// entry is one state of a collection. It is encoded in the order of its fields.
type entry struct {
	hash   uint64
	before link   // the state from which it came; 0: that is not known
	row    []byte // hashes may be equal
	head   []byte
	write  []byte // that was merged since the state before; empty: nothing that settles anything
}

// Change is a write that was merged into a large collection.
type Change struct {
	Row      []byte // of the collection
	Hash     uint64 // of Row
	Was, Now *version.Cell
	Write    *version.Cell // nil: it has taken in fields of another replica's, which settles nothing yet
}

// Add remembers changes, in their order.
func (l *Log) Add(changes []Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.newest == nil {
		l.newest = map[uint64]newest{}
	}
	for i := range changes {
		c := &changes[i]
		if !c.Now.IsLarge() {
			delete(l.newest, c.Hash)
			continue
		}
		e := entry{hash: c.Hash, row: c.Row, head: c.Now.Bytes()}
		if write := c.Write.Bytes(); len(write) <= l.maxDeltaBytes(c.Now) {
			last, known := l.newest[c.Hash]
			if !known || last.digest != c.Was.Digest() {
				last.at = l.append(&entry{hash: c.Hash, row: c.Row, head: c.Was.Bytes()})
			}
			e.before, e.write = last.at, write
		}
		l.newest[c.Hash] = newest{l.append(&e), c.Now.Digest()}
	}
	for l.bytes > maxBytes {
		l.dropChunk()
	}
}

// Forget forgets the writes to a collection that has changed in another way.
func (l *Log) Forget(hash uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.newest, hash)
}

// maxDeltaBytes returns how many bytes of writes are told of a collection.
func (l *Log) maxDeltaBytes(head *version.Cell) int {
	return min(max(cmp.Or(l.MinBytes, defaultMinBytes), head.Size()/sizeDivisor), maxBytes/2)
}

func (l *Log) append(e *entry) link {
	size, last := 16+3*binary.MaxVarintLen32+len(e.row)+len(e.head)+len(e.write), len(l.chunks)-1
	if last < 0 || cap(l.chunks[last])-len(l.chunks[last]) < size {
		l.chunks, last = append(l.chunks, make([]byte, 0, max(size, chunkBytes))), last+1
		l.bytes += cap(l.chunks[last])
	}
	b := l.chunks[last]
	at := l.link(last, len(b))
	b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, e.hash), uint64(e.before))
	l.chunks[last] = codec.AppendBytes(codec.AppendBytes(codec.AppendBytes(b, e.row), e.head), e.write)
	return at
}

func (l *Log) link(chunk, at int) link { return link(l.droppedChunks+uint32(chunk)+1)<<32 | link(at) }

func decodeEntry(r *codec.Reader) entry {
	return entry{hash: r.Uint64(), before: link(r.Uint64()), row: r.Bytes(), head: r.Bytes(), write: r.Bytes()}
}

// entry returns an entry, unless it was forgotten.
func (l *Log) entry(at link) (e entry, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	chunk := uint32(at>>32) - 1 - l.droppedChunks
	if at == 0 || chunk >= uint32(len(l.chunks)) {
		return e, false
	}
	r := codec.Read(l.chunks[chunk][uint32(at):])
	return decodeEntry(&r), true
}

// dropChunk forgets the oldest entries, and the collections that have no others.
func (l *Log) dropChunk() {
	for r := codec.Read(l.chunks[0]); len(r.Rest) > 0; {
		at := l.link(0, len(l.chunks[0])-len(r.Rest))
		if e := decodeEntry(&r); l.newest[e.hash].at == at {
			delete(l.newest, e.hash)
		}
	}
	l.bytes -= cap(l.chunks[0])
	l.chunks[0] = nil
	l.chunks, l.droppedChunks = l.chunks[1:], l.droppedChunks+1
}

// Since returns what is to be merged into a collection that has settled seen, nil for nothing, so that it has all that the
// head now has. ok is false if that is not known any more.
func (l *Log) Since(row []byte, hash uint64, observed version.DotSet) (writes, now *version.Cell, ok bool) {
	encoded, now := l.since(row, hash, observed)
	if now == nil {
		return nil, nil, false
	}
	var cells []*version.Cell
	for _, b := range encoded {
		c, err := version.DecodeCell(b)
		if err != nil {
			return nil, nil, false
		}
		if c != nil && c.HasUnobserved(observed) {
			cells = append(cells, c)
		}
	}
	return version.MergeAll(cells), now, true
}

// since follows the links back. Lanes wait for l.mu, so it is only held to find each entry.
func (l *Log) since(row []byte, hash uint64, observed version.DotSet) (writes [][]byte, now *version.Cell) {
	l.mu.Lock()
	last := l.newest[hash].at
	l.mu.Unlock()
	size := 0
	for e, ok := l.entry(last); ok && bytes.Equal(e.row, row); e, ok = l.entry(e.before) {
		head, err := version.DecodeCell(e.head)
		if err != nil {
			break
		}
		if now = cmp.Or(now, head); !head.HasUnobserved(observed) {
			return writes, now
		}
		if size += len(e.head) + len(e.write); size > l.maxDeltaBytes(now) {
			break
		}
		writes = append(writes, e.write)
	}
	return nil, nil
}
