package writeback

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
)

// writes is a sequence of writes, oldest first. It has no index: keeping one would cost a write
// more than a linear search costs the few reads that miss the replica's cache.
type writes struct {
	data    []byte // each key, followed by its value
	entries []entry
	tags    []byte // for each entry, one byte of its key's hash
}

// entry is one write.
type entry struct {
	prefix   uint64 // of the key; it decides most comparisons
	offset   uint32 // of the key in writes.data
	valueLen uint32
	keyLen   uint16
	deleted  bool
}

// writeLog is the buffered writes. It is append-only while it has readers, so a copy of its writes
// is a snapshot that needs no lock.
type writeLog struct {
	writes
	readers atomic.Int32
}

// without returns a log without earlier, which are its first writes. It reuses the memory of l
// unless l has readers.
func (l *writeLog) without(earlier writes) *writeLog {
	all, rest := l.writes, l
	if l.readers.Load() > 0 {
		rest = new(writeLog)
	}
	rest.data = append(rest.data[:0], all.data[len(earlier.data):]...)
	rest.entries = append(rest.entries[:0], all.entries[len(earlier.entries):]...)
	rest.tags = append(rest.tags[:0], all.tags[len(earlier.tags):]...)
	for i := range rest.entries {
		rest.entries[i].offset -= uint32(len(earlier.data))
	}
	return rest
}

// appendBatch copies the writes of a batch that [Buffer.accepts].
func (w *writes) appendBatch(batch *pebble.Batch) {
	for r := batch.Reader(); ; {
		kind, key, value, ok, _ := r.Next()
		if !ok {
			return
		}
		w.entries = append(w.entries, entry{
			prefix: prefixOf(key), offset: uint32(len(w.data)),
			keyLen: uint16(len(key)), valueLen: uint32(len(value)),
			deleted: kind == pebble.InternalKeyKindDelete,
		})
		w.tags = append(w.tags, tagOf(key))
		w.data = append(append(w.data, key...), value...)
	}
}

func (w *writes) key(e entry) []byte { return w.data[e.offset:][:e.keyLen:e.keyLen] }

func (w *writes) value(e entry) []byte {
	return w.data[e.offset+uint32(e.keyLen):][:e.valueLen:e.valueLen]
}

// findLatest returns the last write of key.
func (w *writes) findLatest(key []byte) (latest entry, found bool) {
	tag, prefix := tagOf(key), prefixOf(key)
	for i := 0; ; i++ {
		skipped := bytes.IndexByte(w.tags[i:], tag) // vectorized, which LastIndexByte is not
		if skipped < 0 {
			return latest, found
		}
		i += skipped
		if e := w.entries[i]; e.prefix == prefix && bytes.Equal(w.key(e), key) {
			latest, found = e, true
		}
	}
}

// appendRange appends the writes to keys in [lower, upper) to dst; a nil upper is no bound. It also
// returns how many whole keys it had to compare.
func (w *writes) appendRange(dst []entry, lower, upper []byte) (_ []entry, candidates int) {
	first, last := prefixOf(lower), uint64(math.MaxUint64)
	if upper != nil {
		last = prefixOf(upper)
	}
	for i := range w.entries {
		e := &w.entries[i]
		if e.prefix-first > last-first { // one branch, which is predictable
			continue
		}
		candidates++
		if key := w.key(*e); bytes.Compare(key, lower) >= 0 && (upper == nil || bytes.Compare(key, upper) < 0) {
			dst = append(dst, *e)
		}
	}
	return dst, candidates
}

// sortLatest sorts entries by key, and keeps only the last write of each key.
func (w *writes) sortLatest(entries []entry) []entry {
	slices.SortFunc(entries, func(a, b entry) int {
		if a.prefix != b.prefix {
			return cmp.Compare(a.prefix, b.prefix)
		}
		return cmp.Or(bytes.Compare(w.key(a), w.key(b)), cmp.Compare(b.offset, a.offset))
	})
	return slices.CompactFunc(entries, func(a, b entry) bool {
		return a.prefix == b.prefix && bytes.Equal(w.key(a), w.key(b))
	})
}

// prefixOf returns the first 8 bytes of key, padded with zeros, as a number that sorts as they do.
func prefixOf(key []byte) uint64 {
	var prefix [8]byte
	copy(prefix[:], key)
	return binary.BigEndian.Uint64(prefix[:])
}

func tagOf(key []byte) byte { return byte(xxhash.Sum64(key)) }
