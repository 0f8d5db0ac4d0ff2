package merkle

import (
	"math/bits"
	"sync/atomic"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// Writer applies one lane's changes to the tree. For each batch, the lane reports the changed
// cells, adds the journal row with Write, and passes the batch's outcome to End. Readers see
// the changes only after End.
type Writer struct {
	tree      *Tree
	journal   *journal
	log       *leafLog
	lane      uint16
	next      uint64        // the sequence number of the next row
	published atomic.Uint64 // rows below this number are in the tree

	list  []slotChange // not yet published
	row   []byte       // reused
	entry []byte       // reused

	histograms []*expiryHistogram // the one in use, and one that is being filled
	resized    []keySize          // not yet added to them
}

// slotChange is a batch's change to a slot. Until resolve makes it absolute, its hashes and key
// summary are differences from the published ones.
type slotChange struct {
	slot    uint16
	mask    uint16       // the leaves that changed; hashes of the others are not valid
	Summary              // without its Keys
	keys    []keysChange // of the databases whose keys have changed
	reset   bool         // the last recounts are void
	newest  logLink      // the slot's latest entry in the leaf log
}

// changeOf returns the change of slot, and begins one if there is none. The pointer is valid until
// the next call.
func (w *Writer) changeOf(slot uint16) *slotChange {
	s := &w.tree.slots[slot]
	if s.changeIndex > 0 {
		return &w.list[s.changeIndex-1]
	}
	if len(w.list) < cap(w.list) {
		w.list = w.list[:len(w.list)+1] // reuses an element; its old hashes are not valid
	} else {
		w.list = append(w.list, slotChange{})
	}
	s.changeIndex = int32(len(w.list))
	n := &w.list[len(w.list)-1]
	n.slot, n.mask, n.Cells, n.Collectable, n.OtherDBs = slot, 0, s.cells.Load(), s.collectable.Load(), s.others.Load()
	n.keys, n.reset, n.Bytes, n.newest = n.keys[:0], false, s.bytes.Load(), s.newest
	return n
}

// flip XORs items into a leaf, which adds or removes them.
func (n *slotChange) flip(leaf int, items uint64) {
	if n.mask&(1<<leaf) == 0 {
		n.mask |= 1 << leaf
		n.Hash[leaf] = 0
	}
	n.Hash[leaf] ^= items
}

// Update replaces the cell was by the cell now; nil means no cell.
func (w *Writer) Update(row []byte, slot uint16, was, now *version.Cell) {
	if !rowkey.IsCell(row) {
		return
	}
	before, after := sizeOf(row, was), sizeOf(row, now)
	if before == after && was.Digest() == now.Digest() {
		return
	}
	n := w.changeOf(slot)
	h := hashRow(row)
	delta := itemOf(h, was) ^ itemOf(h, now)
	n.flip(leafOf(h), delta)
	if now == nil {
		delta |= logRemoval
	}
	n.newest = w.log.append(n.newest, row, delta)
	n.Cells += count(now != nil) - count(was != nil)
	n.Collectable += count(isCollectable(now)) - count(isCollectable(was))
	if before != after {
		w.resize(n, before, after)
	}
	db := rowkey.DBOfCell(row)
	if db > 0 {
		n.OtherDBs += count(now != nil) - count(was != nil)
	}
	if from, to := lifetimeOf(was, before.end), lifetimeOf(now, after.end); from != to {
		w.updateKey(n, db, from, to)
	}
}

// Item is one cell's contribution to the tree, computed ahead of [Writer.Add].
type Item struct {
	hash        uint64 // of its row
	item        uint64
	size        keySize
	lifetime    lifetime
	collectable bool
	db          uint8
}

// End returns when the key ends, as [version.Cell.End].
func (in *Item) End() int64 { return in.size.end }

// ItemOf returns the item of a cell, which must not be nil.
func ItemOf(row []byte, c *version.Cell) Item {
	h, size := hashRow(row), sizeOf(row, c)
	return Item{
		hash: h, item: itemOf(h, c), size: size, lifetime: lifetimeOf(c, size.end),
		collectable: isCollectable(c), db: rowkey.DBOfCell(row),
	}
}

// Add adds a cell that was absent.
func (w *Writer) Add(slot uint16, in *Item) {
	n := w.changeOf(slot)
	n.flip(leafOf(in.hash), in.item)
	n.Cells++
	n.Collectable += count(in.collectable)
	n.OtherDBs += count(in.db > 0)
	w.resize(n, keySize{}, in.size)
	if in.End() != 0 {
		w.updateKey(n, in.db, lifetime{}, in.lifetime)
	}
}

// Replace overwrites a slot's summary. The batch must not have changed the slot before.
func (w *Writer) Replace(slot uint16, summary Summary) {
	n := w.changeOf(slot)
	n.mask, n.Summary, n.reset = 1<<LeavesPerSlot-1, summary, true
	n.newest = 0 // cells may have been lost
	for i := range n.Hash {
		n.Hash[i] ^= w.tree.hash[slot][i].Load()
	}
	for db := range summary.Keys {
		w.tree.ensureKeys(slot, db)
	}
	for k := range w.tree.allKeys(slot) {
		change := n.keysChangeOf(k)
		change.stored = summary.Keys[k.db]
		change.stored.sub(k.summary())
	}
	for _, h := range w.histograms {
		h.void.Store(true)
	}
}

// resolve makes the changes absolute. It does so in a loop of its own because the memory
// that it reads is scattered: this way the reads overlap, and not every cell waits for its
// own.
func (w *Writer) resolve() {
	for i := range w.list {
		n := &w.list[i]
		for mask := n.mask; mask != 0; mask &= mask - 1 {
			leaf := bits.TrailingZeros16(mask)
			n.Hash[leaf] ^= w.tree.hash[n.slot][leaf].Load()
		}
		for j := range n.keys {
			n.keys[j].stored.add(n.keys[j].of.summary())
		}
	}
}

// Write adds the journal's row to b, which also has the cells.
func (w *Writer) Write(b *storage.Batch) {
	if len(w.list) > 0 {
		b.Set(w.Row())
	}
}

// Row returns the journal's next row, which has the new values of the changed leaves. Both
// results are valid until the next call.
func (w *Writer) Row() (row, value []byte) {
	w.resolve()
	w.entry = w.entry[:0]
	for i := range w.list {
		w.entry = appendChange(w.entry, &w.list[i], &w.tree.slots[w.list[i].slot])
	}
	w.row = rowkey.AppendJournal(w.row[:0], w.lane, w.next)
	return w.row, w.entry
}

// End makes the changes visible to readers if the store has taken the batch, and otherwise
// forgets them.
func (w *Writer) End(err error) {
	switch {
	case len(w.list) == 0:
	case err != nil:
		for i := range w.list {
			slot := w.list[i].slot
			w.tree.slots[slot].changeIndex = 0
			w.tree.abortRecount(slot) // a running recount has included the changes
		}
	default:
		w.publish()
		w.next++
		w.published.Store(w.next)
		w.journal.grow(len(w.entry))
	}
	w.list, w.resized = w.list[:0], w.resized[:0]
}

func (w *Writer) publish() {
	now, growth := max(int64(w.tree.Uptime()), 1), int64(0)
	w.log.mu.Lock()
	for i := range w.list {
		n := &w.list[i]
		s := &w.tree.slots[n.slot]
		w.tree.publishKeys(n) // first: a reader that sees the new hash must also count its keys
		if s.others.Load() != n.OtherDBs {
			s.others.Store(n.OtherDBs) // first, for the same reason
		}
		for mask := n.mask; mask != 0; mask &= mask - 1 {
			leaf := bits.TrailingZeros16(mask)
			w.tree.setLeaf(n.slot, leaf, n.Hash[leaf])
		}
		w.tree.setCounts(n.slot, n.Cells, n.Collectable)
		if was := s.bytes.Load(); was != n.Bytes {
			growth += n.Bytes - was
			s.bytes.Store(n.Bytes)
		}
		s.changed.Store(now)
		raise(&w.tree.blocks[n.slot/BlockSlots].changed, now)
		if !s.unsaved.Load() {
			s.unsaved.Store(true) // last: else saveLeaves could clear it too early
		}
		s.changeIndex, s.newest = 0, n.newest
	}
	w.log.mu.Unlock()
	w.publishBytes(growth)
}

// raise makes a at least v.
func raise(a *atomic.Int64, v int64) {
	for old := a.Load(); old < v && !a.CompareAndSwap(old, v); old = a.Load() {
	}
}
