package rank

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
)

// Of collections that are looked at often, the index also holds the places themselves, for as many blocks as are wanted. Then
// nobody has to look into the store to find a place by its number, or those beside it.

const (
	// MaxCachedBlock is how many places a block has at most for them to be held.
	MaxCachedBlock = 4 * MarkSpacing
	maxBlock       = 2 * MarkSpacing // places in a block that is held: beyond that it becomes two
	// maxCachedBytes bounds what is held of all collections, in bytes.
	maxCachedBytes   = 64 << 20
	positionOverhead = 48 // of each, beside the place
	// maxIdle is how many changes to a block are noted for nobody, before its places are dropped.
	maxIdle = 1 << 12
)

// IsLong reports whether a place is too long to be held or logged. A member may be as large as a value.
func IsLong(position []byte) bool { return len(position) > 64<<10 }

// Gap is a block whose places are not held.
type Gap struct {
	From, To     []byte // nil: it begins with the first place, and ends with the last one
	Before, N    int    // how many places lie before it, and in it
	MissedBefore bool   // somebody has wanted it before: they are worth holding
}

// Next appends the places in [from, to) to dst until it is full; if to is nil there is no upper bound. If places are
// missing that are not held, it returns the gap; ok is false if this state of the collection is not known.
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

// Prev is Next from the last place to the first.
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

// gap returns a block, as one that is not held.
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

// FillGap takes in all places of a gap, as they were in a state of the collection.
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
		return // it is another block by now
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
		x.forget(name) // somebody was told something wrong
		return
	}
	b.all[i].cached, b.all[i].idle = all, 0
	for _, position := range all {
		x.cachedBytes += len(position) + positionOverhead
	}
	x.split(b, i)
	x.evict()
}

// add notes that a place has come to a block.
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

// remove notes that a place has gone from a block; ok is false if it was not there.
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

// countIdleWrite notes that a block has changed whose places are held, perhaps for nobody.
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

// split makes several blocks of one that has become too long.
func (x *Index) split(b *blocks, i int) {
	for ; len(b.all[i].cached) > maxBlock; i++ {
		all := b.all[i].cached
		b.all[i].cached, b.all[i].n = slices.Clone(all[:MarkSpacing]), MarkSpacing
		b.all = slices.Insert(b.all, i+1, block{from: all[MarkSpacing], n: len(all) - MarkSpacing, cached: all[MarkSpacing:]})
		x.blocks++
	}
}

// evict drops places that nobody has looked at lately, if too many are held.
func (x *Index) evict() {
	limit := cmp.Or(x.cacheLimit, maxCachedBytes)
	for pass := 0; x.cachedBytes > limit && pass < 2; pass++ {
		for _, b := range x.collections {
			for i := range b.all {
				if blk := &b.all[i]; blk.idle > 0 || pass > 0 {
					x.uncache(blk)
				} else {
					blk.idle++ // until somebody looks again
				}
				if x.cachedBytes <= limit/2 {
					return
				}
			}
		}
	}
}

// before returns how many of the places are less than one.
func (p positions) before(position []byte) int {
	return sort.Search(len(p), func(i int) bool { return bytes.Compare(p[i], position) >= 0 })
}
