package replica

import (
	"iter"
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file reads rows into the cache ahead of their use.

// Warm speeds up the reads of a batch of keys that follow at once: see [cache.Cache.Warm].
func (r *Reader) Warm(keys iter.Seq[wire.Key]) {
	r.cache.Warm(func(yield func(uint64) bool) {
		var buf [128]byte
		for k := range keys {
			if !yield(r.cache.Key(rowkey.AppendCell(buf[:0], k.Slot, k.DB, k.Key)).Hash) {
				return
			}
		}
	})
}

// prefetch brings a cell that is about to be written into the cache, on the caller's goroutine, so
// that its lane need not wait for the disk. It ignores errors: the lane meets and reports them. It
// returns whether the cell is a head.
func (r *Reader) prefetch(key cache.Key) (large bool) {
	ok, large, ticket := r.cache.Peek(key)
	if !ok && !r.filters.Absent(key) && r.cache.Outline(key) == nil { // else the cache would not keep it
		cell, _ := r.fetch(key, ticket)
		large = cell.IsLarge()
	}
	return large
}

// prefetchFields is prefetch for fields of the large collection in row.
func (r *Reader) prefetchFields(row cache.Key, fields []version.Field) {
	if head, ok := r.cache.PeekContent(row); ok && head.Cell.IsLarge() {
		for i := range fields {
			if !fields[i].IsElement() { // the cache does not keep elements
				r.prefetch(r.fieldKey(row.Row, head.Cell.RowSet, &fields[i]))
			}
		}
	}
}

// mergeNeedsStore reports whether merging c into the large collection in row needs fields that
// are not cached, and may be stored.
func (r *Reader) mergeNeedsStore(row cache.Key, c *version.Cell) bool {
	if len(c.Fields) == 1 && c.Fields[0].IsElement() {
		return false // a push or a pop, which saves the look-up of the head
	}
	head, _ := r.cache.PeekContent(row)
	if !head.Cell.IsLarge() {
		return false
	}
	return slices.ContainsFunc(fieldsToPrefetch(head.Cell, c), func(f version.Field) bool {
		if f.IsElement() {
			return false // the cache does not keep elements
		}
		var buf [128]byte
		key := r.cache.Key(collection.AppendFieldRow(buf[:0], row.Row, head.Cell.RowSet, &f))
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
func fieldsToPrefetch(head, c *version.Cell) []version.Field {
	if !head.IsLarge() || len(c.Fields) < maxBlindPrefetch {
		return c.Fields
	}
	fields, all := head.FieldsToMerge(c)
	if all {
		return nil // one walk reads them all
	}
	return fields
}
