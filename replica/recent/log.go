package recent

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"sync"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

const (
	// The log grows and shrinks by 1/chunkDivisor of Log.MaxBytes.
	chunkDivisor = 256
	// A delta may take 1/sizeDivisor of its collection's size, or Log.MinBytes if that is more.
	// Beyond that, comparing the fields costs less.
	sizeDivisor = 4
)

// Log is an append-only log of encoded deltas, in which each entry links to the previous entry
// of its collection. Appending touches little memory, and the garbage collector has no pointers
// to scan. Its methods may be used concurrently.
type Log struct {
	MinBytes int // the size up to which a delta is always returned
	MaxBytes int // bounds the log; the oldest entries are dropped first

	mu            sync.Mutex
	newest        map[uint64]newest // by the hash of a collection's row
	chunks        [][]byte          // of entries, which never change; the oldest first
	droppedChunks uint32            // how many chunks have been dropped
	bytes         int
}

// link locates an entry: its chunk's number, counted from 1, above 32 bits of offset. 0 is no
// entry.
type link uint64

// newest is the last entry of a collection.
type newest struct {
	at     link
	digest uint64 // of its head
}

// entry is one state of a collection. It is encoded in the order of its fields.
type entry struct {
	hash   uint64
	before link   // the previous state; 0: unknown
	row    []byte // because hashes may collide
	head   []byte
	write  []byte // the delta from the previous state; empty: it adds no observed dots
}

// Change is a write that was merged into a large collection.
type Change struct {
	Row      []byte // of the collection
	Hash     uint64 // of Row
	Was, Now *version.Cell
	Write    *version.Cell // nil: fields were pulled from a peer, which adds no observed dots yet
}

// Add appends changes, in order.
func (l *Log) Add(changes []Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.newest == nil {
		l.newest = map[uint64]newest{}
	}
	for i := range changes {
		c := &changes[i]
		if !c.Now.IsHead() {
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
	for l.bytes > l.MaxBytes {
		l.dropChunk()
	}
}

// Forget ends the history of a collection that has changed other than by merging a delta.
func (l *Log) Forget(hash uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.newest, hash)
}

// ForgetRows is Forget for all collections whose rows match.
func (l *Log) ForgetRows(match func(row []byte) bool) {
	l.mu.Lock()
	all := maps.Clone(l.newest)
	l.mu.Unlock()
	for hash, last := range all {
		if e, ok := l.entry(last.at); ok && match(e.row) {
			l.Forget(hash)
		}
	}
}

// maxDeltaBytes returns the size of the largest delta that is returned for a collection.
func (l *Log) maxDeltaBytes(head *version.Cell) int {
	return min(max(l.MinBytes, head.Size()/sizeDivisor), l.MaxBytes/2)
}

func (l *Log) append(e *entry) link {
	size, last := 16+3*binary.MaxVarintLen32+len(e.row)+len(e.head)+len(e.write), len(l.chunks)-1
	if last < 0 || cap(l.chunks[last])-len(l.chunks[last]) < size {
		l.chunks, last = append(l.chunks, make([]byte, 0, max(size, l.MaxBytes/chunkDivisor))), last+1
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

// entry returns an entry, unless it has been dropped.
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

// dropChunk drops the oldest chunk, and forgets the collections that have no later entry.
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

// Since returns the delta that brings a replica, which has observed the given dots, up to the
// head now. The delta is nil if the replica lacks nothing. ok is false if the log does not
// reach back that far.
func (l *Log) Since(row []byte, hash uint64, observed vclock.DotSet) (writes, now *version.Cell, ok bool) {
	encoded, now := l.since(row, hash, observed)
	if now == nil {
		return nil, nil, false
	}
	var cells []version.Mergeable
	for _, b := range encoded {
		c, err := version.DecodeCell(b)
		write, ok := c.AsMergeable()
		if err != nil || !ok {
			return nil, nil, false
		}
		if c != nil && c.HasUnobserved(observed) {
			cells = append(cells, write)
		}
	}
	return version.MergeAll(cells).Cell(), now, true
}

// since follows the links back. Lanes wait for l.mu, so it is only held to find each entry.
func (l *Log) since(row []byte, hash uint64, observed vclock.DotSet) (writes [][]byte, now *version.Cell) {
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
