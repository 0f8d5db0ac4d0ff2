package scan

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// expectedKeyBytes is the room that a list sets aside for each name.
const expectedKeyBytes = 32

// ListKeys returns the hashes of some ranges, and a page of the live keys in the listed ones. It reads the store only if
// a range is listed.
func (sc *Scanner) ListKeys(ctx context.Context, q wire.KeysRequest) (wire.KeyList, error) {
	list := wire.KeyList{Hashes: make([]uint64, len(q.Ranges)), Next: wire.Position{Slot: storage.Slots}}
	for i, r := range q.Ranges {
		list.Hashes[i] = sc.tree.FoldLeaves(r.First, r.Last, q.DB)
	}
	if !q.IsListing() {
		return list, nil
	}
	room := q.Limit + q.Limit/8 // for the rest of a slot
	list.Keys, list.Shapes = make([]wire.Key, 0, room), make([]wire.Shape, 0, room)
	l := keyLister{sc: sc, request: q, list: list, names: make([]byte, 0, room*expectedKeyBytes)}
	var where storage.Where
	if len(q.Prefix) > 0 {
		where = l.mayMatch
	}
	if err := sc.store.ScanWhereIn(ctx, rangesAfter(q.After, l.ranges), where, l.visit); err != nil {
		return wire.KeyList{}, err
	}
	return l.list, nil
}

// keyLister is the state of one ListKeys. It keeps no cell, so the cost of a key is that of reading its row.
type keyLister struct {
	sc      *Scanner
	request wire.KeysRequest
	list    wire.KeyList
	names   []byte // of the list's keys
	cell    version.CellBuffer
	pageProgress
}

// ranges yields the rows of the listed slots that may have live keys.
func (l *keyLister) ranges(yield func(from, to []byte) bool) {
	for _, r := range l.request.Ranges {
		if !r.Listed {
			continue
		}
		for from, to := range l.sc.ranges(r.First, r.Last, wire.OnlyDB(l.request.DB), l.request.Now) {
			if !yield(from, to) {
				return
			}
		}
	}
}

// endsBefore reports whether the list has no room for a row.
func (l *keyLister) endsBefore(row []byte) bool {
	if l.isFull(len(l.list.Keys), l.sc.knobs) {
		return true
	}
	return len(l.list.Keys) >= l.request.Limit && (!l.request.WholeSlots || l.beginsSlot(row))
}

// beginsSlot reports whether a row is in a later slot than the last row that the list has passed.
func (l *keyLister) beginsSlot(row []byte) bool {
	slot, _ := rowkey.SlotOfCell(row)
	before, _ := rowkey.SlotOfCell(l.last)
	return slot > before
}

func (l *keyLister) mayMatch(row []byte, stored int) bool {
	return l.endsBefore(row) || l.passUnmatched(row, stored, l.request.Prefix, l.request.After) // a full list is for visit to end
}

func (l *keyLister) visit(row, value []byte, damaged error) (bool, error) {
	slot, db, key, badRow := rowkey.ParseCell(row)
	if badRow == nil && l.endsBefore(row) {
		if l.list.Next = (wire.Position{Slot: slot}); !l.beginsSlot(row) {
			l.list.Next.After = l.last
		}
		return false, nil
	}
	shape, isAlive, ok := l.shapeOf(value)
	if damaged != nil || badRow != nil || !ok {
		_, err := DecodeRow(row, value, damaged, true, 0) // it says what is wrong
		return l.sc.damage.SkipInScan(row, err)
	}
	if !isAlive || db != l.request.DB { // a new key of another database
		l.passDead(row)
		return true, nil
	}
	l.names = append(l.names, key...)
	name := slices.Clip(l.names[len(l.names)-len(key):])
	l.list.Keys, l.list.Shapes = append(l.list.Keys, wire.Key{Slot: slot, DB: db, Key: name}), append(l.list.Shapes, shape)
	l.pass(row, 0)
	return true, nil
}

// shapeOf is [wire.ShapeOf] for a row's value. ok is false if that is no cell.
func (l *keyLister) shapeOf(value []byte) (shape wire.Shape, isAlive, ok bool) {
	if kind, isAlive := version.PeekLiveCollection(value, l.request.Now); isAlive {
		return wire.Shape{Kind: kind}, true, true
	}
	cell, err := l.cell.Decode(value)
	if err != nil || cell == nil {
		return shape, false, false
	}
	shape, isAlive = wire.ShapeOf(cell, l.request.Now)
	return shape, isAlive, true
}
