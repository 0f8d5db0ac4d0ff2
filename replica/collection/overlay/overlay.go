package overlay

import (
	"bytes"
	"iter"
	"slices"
	"sort"
)

// Overlay is the changes to a set of rows. The zero Overlay has none. It is not for concurrent use.
type Overlay struct {
	blocks []block  // in the order of their rows; none is empty
	empty  []span   // ranges in which the merged view has no row; sorted and disjoint
	spare  []Change // the first block's initial memory, which Reset keeps
	shifts int
}

const (
	firstBlock = 4   // the initial capacity of the first block
	maxBlock   = 128 // how many changes a block has before it is split
)

type block struct {
	changes []Change
	growth  int // the sum of the changes' growths
}

// Change is the latest state of one row.
type Change struct {
	Row, Value []byte
	Present    bool  // false: the row is deleted
	Stored     bool  // the row exists underneath the overlay
	Flags      uint8 // the caller's

	storedRank int32 // 1 + the number of stored rows before Row; 0: not looked up yet
}

// growth returns how many rows the change adds to the stored ones: 1, 0 or -1.
func (c *Change) growth() int {
	switch {
	case c.Present == c.Stored:
		return 0
	case c.Present:
		return 1
	}
	return -1
}

// Put records a change, and keeps its memory. If the row was changed before, the earlier value of Stored remains.
func (o *Overlay) Put(c Change) {
	if c.Present {
		o.fill(c.Row)
	}
	if len(o.blocks) == 0 {
		if o.spare == nil {
			o.spare = make([]Change, 0, firstBlock)
		}
		o.noteShift(c.Stored, c.Present)
		o.blocks = append(o.blocks, block{changes: append(o.spare, c), growth: c.growth()})
		return
	}
	at, found := o.find(c.Row)
	b := &o.blocks[at.block]
	if found {
		old := &b.changes[at.index]
		o.noteShift(old.Present, c.Present)
		b.growth -= old.growth()
		old.Value, old.Present, old.Flags = c.Value, c.Present, c.Flags
		b.growth += old.growth()
		return
	}
	o.noteShift(c.Stored, c.Present)
	b.changes, b.growth = slices.Insert(b.changes, at.index, c), b.growth+c.growth()
	if len(b.changes) == maxBlock {
		upper := block{changes: append(make([]Change, 0, maxBlock), b.changes[maxBlock/2:]...)}
		upper.growth = growthOf(upper.changes)
		b.changes, b.growth = b.changes[:maxBlock/2], b.growth-upper.growth
		o.blocks = slices.Insert(o.blocks, at.block+1, upper)
	}
}

// Get returns the change of a row, or nil. It is valid until the next Put.
func (o *Overlay) Get(row []byte) *Change {
	if len(o.blocks) == 0 {
		return nil
	}
	at, found := o.find(row)
	if !found {
		return nil
	}
	return &o.blocks[at.block].changes[at.index]
}

func (o *Overlay) noteShift(wasPresent, present bool) {
	if wasPresent != present {
		o.shifts++
	}
}

// Shifts counts the changes that have added or removed a row, and so have shifted the ranks of others.
func (o *Overlay) Shifts() int { return o.shifts }

// Reset removes all changes. It keeps enough memory for a few new ones.
func (o *Overlay) Reset() {
	if len(o.blocks) > 1 {
		o.blocks = nil
	}
	clear(o.blocks)
	clear(o.spare[:cap(o.spare)])
	o.blocks, o.empty = o.blocks[:0], nil
}

// Changes returns all changes, in the order of their rows.
func (o *Overlay) Changes() iter.Seq[*Change] {
	return func(yield func(*Change) bool) {
		for _, b := range o.blocks {
			for i := range b.changes {
				if !yield(&b.changes[i]) {
					return
				}
			}
		}
	}
}

// position is an index among the changes. index may be the length of the block.
type position struct{ block, index int }

// find returns the position at which a row is, or would be inserted. The overlay must not be empty.
func (o *Overlay) find(row []byte) (at position, found bool) {
	at.block = sort.Search(len(o.blocks)-1, func(i int) bool { return bytes.Compare(o.blocks[i+1].changes[0].Row, row) > 0 })
	changes := o.blocks[at.block].changes
	at.index = sort.Search(len(changes), func(i int) bool { return bytes.Compare(changes[i].Row, row) >= 0 })
	return at, at.index < len(changes) && bytes.Equal(changes[at.index].Row, row)
}

func growthOf(changes []Change) (n int) {
	for i := range changes {
		n += changes[i].growth()
	}
	return n
}
