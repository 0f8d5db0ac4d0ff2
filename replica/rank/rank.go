package rank

import (
	"bytes"
	"slices"
	"sort"
	"sync"
)

// MarkSpacing is how many elements should lie between two marks.
const MarkSpacing = 512

// maxBlocks bounds the blocks of all collections: about 64 MiB.
const maxBlocks = 1 << 20

// Index is what is known of all collections. The zero Index knows nothing. It may be used concurrently.
type Index struct {
	mu          sync.Mutex
	collections map[string]*blocks
	blocks      int
	cachedBytes int // bytes
	cacheLimit  int // of them; 0: maxCachedBytes
}

// blocks are those of one collection. All of its elements are in one of them.
type blocks struct {
	state uint64 // of which they are
	n     int    // elements
	all   []block
	log   []Change // the last ones, for marks that were made meanwhile
}

type block struct {
	from   []byte // the place where it begins; nil: with the first element
	n      int
	cached positions // all of its places; nil: they are not held
	idle   int       // changes to these since somebody has looked at them; or how often they were missed
}

// Change is what a write has done to a collection.
type Change struct {
	Was, Now       uint64 // the states before and after
	Added, Removed [][]byte
}

// Mark says that an element has a number, from 0 on.
type Mark struct {
	Position []byte
	Rank     int
}

// So many changes are remembered for walks that are on their way: the more elements there are, the longer they take.
const (
	minLog = 64
	maxLog = 1 << 14
)

// Empty reports whether nothing is known of any collection. Then nobody has to tell it of changes.
func (x *Index) Empty() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.collections) == 0
}

// Tracks reports whether something is known of a collection.
func (x *Index) Tracks(name []byte) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.collections[string(name)] != nil
}

// IsBehind reports whether a collection is known, but not this state of it. Whoever has read that is ahead of those who
// ask the index.
func (x *Index) IsBehind(name []byte, state uint64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	if b == nil {
		return false
	}
	_, ok := b.since(state)
	return !ok
}

// Track notes that a collection with n elements is of interest from now on.
func (x *Index) Track(name []byte, state uint64, n int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if b := x.collections[string(name)]; b != nil && b.state == state {
		return
	}
	if x.forget(name); x.collections == nil || x.blocks >= maxBlocks {
		x.collections, x.blocks, x.cachedBytes = map[string]*blocks{}, 0, 0
	}
	x.collections[string(name)] = &blocks{state: state, n: n, all: []block{{n: n}}}
	x.blocks++
}

// Forget forgets a collection.
func (x *Index) Forget(name []byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.forget(name)
}

func (x *Index) forget(name []byte) {
	if b := x.collections[string(name)]; b != nil {
		x.blocks -= len(b.all)
		for i := range b.all {
			x.uncache(&b.all[i])
		}
		delete(x.collections, string(name))
	}
}

// SeekRank returns a place near an element of a collection, and how many elements lie before that place; nil: it begins
// there. If places are held there, it is the element's own. ok is false if this state of the collection is not known.
func (x *Index) SeekRank(name []byte, state uint64, rank int) (from []byte, before int, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	if b == nil || b.state != state {
		return nil, 0, false
	}
	for i := range b.all {
		blk := &b.all[i]
		if before+blk.n > rank || i == len(b.all)-1 {
			if at := rank - before; at < len(blk.cached) {
				return blk.cached[at], rank, true
			}
			return blk.from, before, true
		}
		before += blk.n
	}
	return nil, 0, true
}

// SeekPosition is Seek for somebody who looks for a place: it returns one that is not behind it.
func (x *Index) SeekPosition(name []byte, state uint64, position []byte) (from []byte, before int, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	if b == nil || b.state != state {
		return nil, 0, false
	}
	at := b.at(position)
	for i := range b.all[:at] {
		before += b.all[i].n
	}
	if cached := b.all[at].cached; cached != nil {
		return position, before + cached.before(position), true
	}
	return b.all[at].from, before, true
}

// Change notes what a write has changed.
func (x *Index) Change(name []byte, c Change) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	switch {
	case b == nil || b.state == c.Now: // it began with that
		return
	case b.state != c.Was:
		x.forget(name)
		return
	}
	b.state = c.Now
	for _, position := range c.Added {
		x.add(b, position)
	}
	for _, position := range c.Removed {
		if !x.remove(b, position) {
			x.forget(name) // somebody was told something wrong
			return
		}
	}
	b.n += len(c.Added) - len(c.Removed)
	if slices.ContainsFunc(c.Added, IsLong) || slices.ContainsFunc(c.Removed, IsLong) {
		b.log = nil // walks that are on their way lose their marks
	} else if b.log = append(b.log, c); len(b.log) > min(minLog+b.n/32, maxLog) {
		b.log = slices.Clone(b.log[len(b.log)/2:])
	}
}

// at returns the block in which a place is.
func (b *blocks) at(position []byte) int {
	return sort.Search(len(b.all)-1, func(i int) bool { return bytes.Compare(b.all[i+1].from, position) > 0 })
}

// AddMarks takes in marks that somebody has made who was walking through a state of a collection; they are in order.
func (x *Index) AddMarks(name []byte, state uint64, marks []Mark) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.collections[string(name)]
	if b == nil {
		return
	}
	since, ok := b.since(state)
	if !ok {
		return
	}
	var added, removed positions
	for _, c := range b.log[since:] {
		added, removed = append(added, c.Added...), append(removed, c.Removed...)
	}
	slices.SortFunc(added, bytes.Compare)
	slices.SortFunc(removed, bytes.Compare)
	for i := range marks {
		marks[i].Rank += added.before(marks[i].Position) - removed.before(marks[i].Position)
	}
	x.blocks -= len(b.all)
	b.divide(marks)
	x.blocks += len(b.all)
}

// since returns the first change after a state; ok is false if that is not known.
func (b *blocks) since(state uint64) (at int, ok bool) {
	if state == b.state {
		return len(b.log), true
	}
	for at = len(b.log) - 1; at >= 0 && b.log[at].Was != state; at-- {
	}
	return max(at, 0), at >= 0
}

// positions are sorted.
type positions [][]byte

// divide has blocks begin where marks are, if that leaves none too small.
func (b *blocks) divide(marks []Mark) {
	all, before := make([]block, 0, len(b.all)+len(marks)), 0
	for i, blk := range b.all {
		end := before + blk.n
		for len(marks) > 0 && (i == len(b.all)-1 || bytes.Compare(marks[0].Position, b.all[i+1].from) < 0) {
			m := marks[0]
			if marks = marks[1:]; blk.cached == nil && m.Rank-before >= MarkSpacing/2 && end-m.Rank >= MarkSpacing/2 {
				all = append(all, block{from: blk.from, n: m.Rank - before})
				blk.from, before = bytes.Clone(m.Position), m.Rank
			}
		}
		blk.n = end - before
		all, before = append(all, blk), end
	}
	b.all = all
}
