package rank

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
)

// This file caches the positions of hot blocks, so that a lookup by rank, and a short range
// from there, need no read from the store.

const (
	// maxCachedBytes bounds the cached positions of all collections.
	maxCachedBytes   = 64 << 20
	positionOverhead = 48 // bytes per cached position, besides its own
	// maxIdle is how many writes a cached block takes without a read before it is uncached.
	maxIdle = 1 << 12
)

// MaxCachedBlock returns the most positions that a block may have to be cached.
func (x *Index) MaxCachedBlock() int { return 4 * x.MarkSpacing }

// IsLong reports whether a position is too long to be cached or logged. A member may be as
// large as a value.
func IsLong(position []byte) bool { return len(position) > 64<<10 }

// Gap is a block whose positions are not cached.
type Gap struct {
	From, To     []byte // nil: unbounded on that side
	Before, N    int    // how many positions lie before the block, and in it
	MissedBefore bool   // a read has missed the block before, so it is worth caching
}

// Next appends the cached positions in [from, to) to dst until dst is full; a nil to means no
// upper bound. If it comes to an uncached block, it returns that as gap. ok is false if the
// index is not at the given state of the collection.
func (x *Index) Next(name []byte, state uint64, from, to []byte, dst [][]byte) (_ [][]byte, gap *Gap, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	if b == nil || b.state != state {
		return dst, nil, false
	}
	for i := b.at(from); i < len(b.all); i++ {
		blk := &b.all[i]
		if to != nil && blk.from != nil && bytes.Compare(blk.from, to) >= 0 {
			break
		}
		if blk.isMissing() {
			return dst, b.gap(i), true
		}
		blk.idle = 0
		for _, position := range blk.cached[positions(blk.cached).before(from):] {
			if len(dst) == cap(dst) || to != nil && bytes.Compare(position, to) >= 0 {
				return dst, nil, true
			}
			dst = append(dst, position)
		}
	}
	return dst, nil, true
}

// Prev is Next in descending order.
func (x *Index) Prev(name []byte, state uint64, from, to []byte, dst [][]byte) (_ [][]byte, gap *Gap, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	if b == nil || b.state != state {
		return dst, nil, false
	}
	i := len(b.all) - 1
	if to != nil {
		i = b.at(to)
	}
	for ; i >= 0; i-- {
		blk := &b.all[i]
		if to != nil && blk.from != nil && bytes.Equal(blk.from, to) {
			continue
		}
		if blk.isMissing() {
			return dst, b.gap(i), true
		}
		blk.idle = 0
		end := len(blk.cached)
		if to != nil {
			end = positions(blk.cached).before(to)
		}
		for end--; end >= 0; end-- {
			if len(dst) == cap(dst) || bytes.Compare(blk.cached[end], from) < 0 {
				return dst, nil, true
			}
			dst = append(dst, blk.cached[end])
		}
		if blk.from != nil && bytes.Compare(blk.from, from) <= 0 {
			break
		}
	}
	return dst, nil, true
}

func (p *block) isMissing() bool { return p.cached == nil && p.n > 0 }

// gap describes block i, and counts a miss on it.
func (b *blocks) gap(i int) *Gap {
	g := &Gap{From: b.all[i].from, N: b.all[i].n, MissedBefore: b.all[i].idle > 0}
	b.all[i].idle++
	for j := range i {
		g.Before += b.all[j].n
	}
	if i+1 < len(b.all) {
		g.To = b.all[i+1].from
	}
	return g
}

const (
	// rowsPerMiss is about how many rows a walk passes for the cost of one miss.
	rowsPerMiss = 32
	// maxDividedGap bounds the positions that one reader counts in order to divide their gap.
	maxDividedGap = 1 << 17
)

// ClaimGap reports whether the caller is to count all positions of a gap that is too large to be cached, so that marks
// divide it. That pays off once its misses have cost as much, and only while the cache has room. The count of
// misses then begins anew.
func (x *Index) ClaimGap(name []byte, g *Gap) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	if b == nil || g.N > maxDividedGap || x.cachedBytes > x.maxCached()/2 {
		return false
	}
	blk := &b.all[b.at(g.From)]
	if !blk.isMissing() || blk.n <= x.MaxCachedBlock() || blk.idle < blk.n/rowsPerMiss {
		return false
	}
	blk.idle = 0
	return true
}

// FillGap caches all positions of a gap, as read in the given state of the collection. It
// replays the changes since that state.
func (x *Index) FillGap(name []byte, state uint64, g *Gap, all [][]byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	if b == nil {
		return
	}
	since, ok := b.since(state)
	i := b.at(g.From)
	if !ok || !b.all[i].isMissing() || !bytes.Equal(b.all[i].from, g.From) ||
		i+1 < len(b.all) && !bytes.Equal(b.all[i+1].from, g.To) || i+1 == len(b.all) && g.To != nil {
		return // the block's bounds have changed since
	}
	inside := func(position []byte) bool {
		return bytes.Compare(position, g.From) >= 0 && (g.To == nil || bytes.Compare(position, g.To) < 0)
	}
	for _, c := range b.log[since:] {
		for _, position := range c.Added {
			if inside(position) {
				all = slices.Insert(all, positions(all).before(position), position)
			}
		}
		for _, position := range c.Removed {
			if at := positions(all).before(position); inside(position) && at < len(all) && bytes.Equal(all[at], position) {
				all = slices.Delete(all, at, at+1)
			}
		}
	}
	if len(all) != b.all[i].n {
		x.forget(name) // the index is inconsistent
		return
	}
	b.all[i].cached, b.all[i].idle = all, 0
	for _, position := range all {
		x.cachedBytes += len(position) + positionOverhead
	}
	x.split(b, i)
	x.evict()
}

// add adds a position to its block.
func (x *Index) add(b *blocks, position []byte) {
	i := b.at(position)
	blk := &b.all[i]
	if IsLong(position) {
		x.uncache(blk)
	}
	if blk.n++; blk.cached == nil {
		return
	}
	blk.cached = slices.Insert(blk.cached, blk.cached.before(position), bytes.Clone(position))
	x.cachedBytes += len(position) + positionOverhead
	x.countIdleWrite(blk)
	x.split(b, i)
}

// remove removes a position from its block. ok is false if the block cannot have had it.
func (x *Index) remove(b *blocks, position []byte) (ok bool) {
	i := b.at(position)
	blk := &b.all[i]
	if blk.cached != nil {
		at := positions(blk.cached).before(position)
		if at == len(blk.cached) || !bytes.Equal(blk.cached[at], position) {
			return false
		}
		blk.cached = slices.Delete(blk.cached, at, at+1)
		x.cachedBytes -= len(position) + positionOverhead
		x.countIdleWrite(blk)
	}
	if blk.n--; blk.n == 0 && i > 0 {
		b.all = slices.Delete(b.all, i, i+1)
		x.blocks--
		return true
	}
	return blk.n >= 0
}

// countIdleWrite counts a write to a cached block, and uncaches the block if nobody reads it.
func (x *Index) countIdleWrite(blk *block) {
	if blk.idle++; blk.idle > maxIdle {
		x.uncache(blk)
	}
}

func (x *Index) uncache(blk *block) {
	for _, position := range blk.cached {
		x.cachedBytes -= len(position) + positionOverhead
	}
	blk.cached, blk.idle = nil, 0
}

// split divides a cached block that has grown too long.
func (x *Index) split(b *blocks, i int) {
	for ; len(b.all[i].cached) > 2*x.MarkSpacing; i++ {
		all := b.all[i].cached
		b.all[i].cached, b.all[i].n = slices.Clone(all[:x.MarkSpacing]), x.MarkSpacing
		b.all = slices.Insert(b.all, i+1, block{from: all[x.MarkSpacing], n: len(all) - x.MarkSpacing, cached: all[x.MarkSpacing:]})
		x.blocks++
	}
}

func (x *Index) maxCached() int { return cmp.Or(x.cacheLimit, maxCachedBytes) }

// evict uncaches blocks, idle ones first, once the cache exceeds its limit.
func (x *Index) evict() {
	limit := x.maxCached()
	for pass := 0; x.cachedBytes > limit && pass < 2; pass++ {
		for _, b := range x.collections {
			for i := range b.all {
				if blk := &b.all[i]; blk.idle > 0 || pass > 0 {
					x.uncache(blk)
				} else {
					blk.idle++ // a second chance: the next read resets it
				}
				if x.cachedBytes <= limit/2 {
					return
				}
			}
		}
	}
}

// before returns how many positions of p are less than position.
func (p positions) before(position []byte) int {
	return sort.Search(len(p), func(i int) bool { return bytes.Compare(p[i], position) >= 0 })
}
