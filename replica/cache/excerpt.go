package cache

import (
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/storage/version"
)

// This file caches strings that are too long for one entry. The row's entry holds the string's
// outline, behind the same gate as any cell. Each page of the value has an entry of its own.
// Pages need no gate: each carries its version's dot, and is valid only while the outline has
// the same dot. So a new expiry keeps them.

// The pages that one miss brings in take at most 1/maxPagedShare of the cache.
const maxPagedShare = 4

// Outline returns the cached outline of a long string.
func (c *Cache) Outline(k Key) (_ version.Excerpt, ok bool) {
	s := c.shard(k.Hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.findAny(k); b != nil && b.has(excerpt) {
		s.endProbation(b)
		b.flags |= visited
		return s.objects[b.at].Cell.AsExcerpt()
	}
	return version.Excerpt{}, false
}

// pageKey returns the key of a page. It cannot collide with a row, because a row encodes where
// its key ends.
func (c *Cache) pageKey(k Key, page int) Key {
	return c.Key(binary.BigEndian.AppendUint16(slices.Clip(k.Row), uint16(page)))
}

// Excerpt returns an excerpt of a long string with the wanted bytes. ok is false if some are not
// cached.
func (c *Cache) Excerpt(k Key, wanted version.ByteRange) (_ version.Excerpt, ok bool) {
	outline, ok := c.Outline(k)
	if !ok || outline.IsSiblingOutline() {
		return version.Excerpt{}, false
	}
	_, length := outline.Extent()
	from, to := wanted(length)
	if from >= to {
		return outline, true
	}
	var pages [][]byte
	first := from / version.PageBytes
	for n := first; n*version.PageBytes < to; n++ {
		page, ok := c.Outline(c.pageKey(k, n))
		if !ok || page.Versions[0].Dot != outline.Versions[0].Dot {
			return version.Excerpt{}, false
		}
		pages = append(pages, page.Versions[0].Value)
	}
	if len(pages) == 1 {
		return outline.WithPages(first, pages[0]), true
	}
	return outline.WithPages(first, slices.Concat(pages...)), true
}

// FillPages caches pages of a cell that was read from the store, if its outline is cached.
// Reading one page has cost as much as reading all, so it also caches the pages after the
// wanted ones.
func (c *Cache) FillPages(k Key, cell *version.Cell, wanted version.ByteRange) {
	outline, ok := c.Outline(k)
	if !ok || outline.IsSiblingOutline() || outline.Digest() != cell.Digest() {
		return
	}
	value, budget := cell.Versions[0].Value, int(c.shards[0].limit)*len(c.shards)/maxPagedShare
	from, to := wanted(len(value))
	if from >= to || to-from > min(budget, len(value)/2) {
		return
	}
	pages := (len(value) + version.PageBytes - 1) / version.PageBytes
	for i := range min(pages, budget/version.PageBytes) {
		n := (from/version.PageBytes + i) % pages
		page := value[n*version.PageBytes : min(len(value), (n+1)*version.PageBytes)]
		key, content := c.pageKey(k, n), Content{Cell: outline.WithPages(n, slices.Clone(page)).Cell()}
		s := c.shard(key.Hash)
		s.mu.Lock()
		s.put(key, content, 0)
		s.mu.Unlock()
	}
}
