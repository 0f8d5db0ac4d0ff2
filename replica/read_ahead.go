package replica

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file reads rows into the cache ahead of their use.

const (
	// maxParallelReads is how many rows of one batch are read at the same time.
	maxParallelReads = 16
	// maxPrefetchedKeys bounds the keys of a Prefetch, and maxPrefetchedBytes the bytes of their cells:
	// further ones might evict the first before these are used.
	maxPrefetchedKeys  = 256
	maxPrefetchedBytes = 4 << 20
)

// prefetchLimit returns how many bytes may be prefetched into a cache: what stays on probation in a small one.
func prefetchLimit(cacheBytes int64) int64 {
	return min(maxPrefetchedBytes, cacheBytes/cache.ProbationShare)
}

// Prefetch brings the cells of a batch of keys into the cache, with the named fields of large collections.
// It reads them in parallel, which pays only while [Reader.ReadsAreSlow]. It reports whether it has read
// any.
func (r *Reader) Prefetch(keys iter.Seq2[wire.Key, *version.Projection]) (cold bool) {
	type named struct {
		row        cache.Key
		projection *version.Projection
	}
	var rows, outlines, fields []cache.Key
	var collections []named
	for k, p := range keys {
		row := r.cache.Key(rowkey.AppendCell(nil, k.Slot, k.DB, k.Key))
		if extentOf(p) == withValue {
			rows = r.appendIfCold(rows, row)
		} else {
			outlines = r.appendIfCold(outlines, row)
		}
		if len(p.Names) > 0 {
			collections = append(collections, named{row, p})
		}
		if len(rows)+len(outlines) == maxPrefetchedKeys {
			break
		}
	}
	r.prefetchInParallel(rows, withValue)
	r.prefetchInParallel(outlines, outlineOnly)
	for _, c := range collections {
		if head, ok := r.cachedHead(c.row); ok && len(fields)+len(c.projection.Names) <= maxPrefetchedKeys {
			fields = r.appendColdFields(fields, c.row, head, c.projection.Fields())
		}
	}
	r.prefetchInParallel(fields, withValue)
	return len(rows)+len(outlines)+len(fields) > 0
}

// cachedHead returns the head in a row. ok is false if the cache has none.
func (r *Reader) cachedHead(row cache.Key) (head version.Head, ok bool) {
	content, _ := r.cache.PeekContent(row)
	return content.Cell.AsHead()
}

// appendIfCold appends a row that is not cached, and may be stored.
func (r *Reader) appendIfCold(rows []cache.Key, key cache.Key) []cache.Key {
	if ok, _, _ := r.cache.Peek(key); ok || r.filters.Absent(key) {
		return rows
	}
	return append(rows, key)
}

// appendColdFields is appendIfCold for fields of the collection in row.
func (r *Reader) appendColdFields(rows []cache.Key, row cache.Key, head version.Head, fields []version.Field) []cache.Key {
	for i := range fields {
		if !fields[i].IsElement() { // the cache does not keep elements
			rows = r.appendIfCold(rows, r.fieldKey(row.Row, head.RowSet(), &fields[i]))
		}
	}
	return rows
}

// prefetchRows is prefetch for several rows, of which outlines are enough.
func (r *Reader) prefetchRows(rows []cache.Key) {
	if len(rows) > 1 && r.ReadsAreSlow() {
		rows = rows[r.prefetchInParallel(rows, outlineOnly):]
	}
	for _, key := range rows {
		r.prefetch(key, outlineOnly)
	}
}

// prefetchInParallel prefetches rows until it has read its limit, and returns how many those are.
func (r *Reader) prefetchInParallel(rows []cache.Key, need extent) int {
	var taken, bytes atomic.Int64
	read := func() {
		for bytes.Load() <= r.prefetchLimit {
			at := int(taken.Add(1)) - 1
			if at >= len(rows) {
				return
			}
			if ok, _, ticket := r.cache.Peek(rows[at]); !ok {
				bytes.Add(int64(len(r.fetchAhead(rows[at], ticket, need).Bytes())))
			}
		}
	}
	var readers panics.Group
	for range min(len(rows), maxParallelReads) - 1 {
		readers.Go(read)
	}
	func() {
		defer readers.Wait()
		read()
	}()
	return min(int(taken.Load()), len(rows))
}

// prefetch brings a cell that is about to be written into the cache, on the caller's goroutine, so
// that its lane need not wait for the disk. It returns whether the cell is a head.
func (r *Reader) prefetch(key cache.Key, need extent) (large bool) {
	ok, large, ticket := r.cache.Peek(key)
	return large || !ok && r.fetchAhead(key, ticket, need).IsHead()
}

// fetchAhead is fetch for a row that is used later. It ignores errors: that use meets and reports them.
// If the outline of a string is cached, it returns that: the string may be too long for the cache.
func (r *Reader) fetchAhead(key cache.Key, ticket uint32, need extent) *version.Cell {
	if r.filters.Absent(key) {
		return nil
	}
	if outline, ok := r.cache.Outline(key); ok {
		return outline.Cell()
	}
	row, err := r.readRow(key, need)
	if err == nil {
		r.cache.FillAhead(key, row, ticket)
	}
	return row.Cell
}

// mergeNeedsStore reports whether merging c into the large collection in row needs fields that
// are not cached, and may be stored.
func (r *Reader) mergeNeedsStore(row cache.Key, c *version.Cell) bool {
	if len(c.Fields) == 1 && c.Fields[0].IsElement() {
		return false // a push or a pop, which saves the look-up of the head
	}
	head, ok := r.cachedHead(row)
	if !ok {
		return false
	}
	return slices.ContainsFunc(fieldsToPrefetch(head, c), func(f version.Field) bool {
		if f.IsElement() {
			return false // the cache does not keep elements
		}
		var buf [128]byte
		key := r.cache.Key(collection.AppendFieldRow(buf[:0], row.Row, head.RowSet(), &f))
		if r.filters.Absent(key) {
			return false
		}
		ok, _, _ := r.cache.Peek(key)
		return !ok
	})
}

// maxBlindPrefetch is the number of fields from which it pays to check whether a merge reads them.
const maxBlindPrefetch = 64

// fieldsToPrefetch returns the fields that a merge of c into head is likely to read one by one.
func fieldsToPrefetch(head version.Head, c *version.Cell) []version.Field {
	d, ok := c.AsMergeable()
	if !ok || len(c.Fields) < maxBlindPrefetch {
		return c.Fields
	}
	fields, all := head.FieldsToMerge(d)
	if all {
		return nil // one walk reads them all
	}
	return fields
}

// HasIncrements reports whether the cell that is about to be written holds increments. Reading the
// store costs nothing extra: the write would fetch the cell anyway.
func (r *Reader) HasIncrements(k wire.Key) bool {
	var buf [128]byte
	key := r.cache.Key(rowkey.AppendCell(buf[:0], k.Slot, k.DB, k.Key))
	if has, cached := r.cache.HasIncrements(key); cached || r.filters.Absent(key) {
		return has
	}
	_, _, ticket := r.cache.Peek(key)
	cell := r.fetchAhead(cache.Key{Row: rowkey.AppendCell(nil, k.Slot, k.DB, k.Key), Hash: key.Hash}, ticket, outlineOnly) // buf must not escape
	return cell != nil && len(cell.Contributions) > 0
}
