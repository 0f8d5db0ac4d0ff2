package replica

import (
	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// pending is one row of a group.
type pending struct {
	key       cache.Key
	slot      uint16
	stored    *version.Cell // as the store has it
	cell      *version.Cell
	logged    *version.Cell // the last head that is in group.logEntries
	highWater storage.HighWater
	owner     *hint.Owner         // whose hint it is; nil: the replica's own
	dirty     bool                // cell has to be written to the store
	fillCache bool                // cell has to be put into the cache
	clientID  uint64              // Update.By of all writers; 0: they differ
	lost      bool                // the row is damaged, and its cell is lost: a write treats it as absent
	changes   *collection.Changes // to the field rows, if cell is a head
}

// staged is a collection whose rows are in the store, and whose head is not (staging.go).
type staged struct {
	whole   *version.Cell
	changes *collection.Changes // a group that adopts the rows works on a copy
	hashes  []uint64            // of the rows that belong in the Bloom filter
	first   []byte              // one of the rows

	adopted bool // the head is stored; the lane sets this before it answers
}

// isKey reports whether p is a changed key or hint, as opposed to a field.
func (p *pending) isKey() bool { return p.dirty && (p.owner != nil || rowkey.IsCell(p.key.Row)) }

// changesTo returns the group's changes to the row set of head, or nil.
func (p *pending) changesTo(head *version.Cell) *collection.Changes {
	if c := p.changes; c != nil && head.HasRowSet(c.RowSet) {
		return c
	}
	return nil
}

// highestCounter returns the highest counter of a, for dots or increments, that the row shows.
func (p *pending) highestCounter(a vclock.Actor) uint64 {
	high := max(p.cell.Highest(a), p.cell.IncrementCount(a))
	if p.highWater.Incarnation == a.Inc {
		high = max(high, p.highWater.Counter)
	}
	return high
}

// writeRow adds to b the rows that give a pending row its new cell. The value of a long string is kept
// apart from its outline (storage/long_strings.go). One that an older release has stored in one row gets two.
func (r *Reader) writeRow(b *storage.Batch, p *pending) {
	row := p.key.Row
	mayHaveTwo := rowkey.IsCell(row)
	switch siblings, kept := r.writeSiblings(b, p); {
	case p.cell == nil:
		b.Delete(row)
	case siblings.Cell() != nil:
		p.cell = siblings.WithoutValues().Cell() // for the cache
		if b.SetCell(row, p.cell.Bytes(), p.highWater); kept > 0 {
			b.Replaces(row, rowBytes(row, p.stored)-kept)
			b.Resizes(row, rowBytes(row, p.stored), rowBytes(row, p.cell))
			return
		}
	case !mayHaveTwo || !p.cell.IsExcerpt() && !r.isLong(p.cell):
		b.SetCell(row, p.cell.Bytes(), p.highWater)
	case p.cell.IsExcerpt() || r.storesValue(p):
		b.SetCell(row, p.cell.OutlineBytes(), p.highWater)
		b.Replaces(row, len(row)+len(p.stored.OutlineBytes()))
		b.Resizes(row, rowBytes(row, p.stored), rowBytes(row, p.cell))
		return
	default:
		b.SetCell(row, p.cell.OutlineBytes(), p.highWater)
		b.SetValue(row, p.cell.Versions[0].Value)
		mayHaveTwo = false // the old value is overwritten
	}
	if mayHaveTwo && r.isLong(p.stored) {
		b.DeleteValue(row)
	}
	p.countGarbage(b)
}

// storesValue reports whether the value of a pending long string has its own row already.
func (r *Reader) storesValue(p *pending) bool {
	if !r.isLong(p.stored) || p.stored.Versions[0].Dot != p.cell.Versions[0].Dot {
		return false
	}
	stored, err := r.readRow(p.key, outlineOnly)
	return err == nil && stored.Cell.IsExcerpt()
}

// countGarbage tells b how many bytes a dirty row makes obsolete, so that the store schedules
// compactions.
func (p *pending) countGarbage(b *storage.Batch) {
	row := p.key.Row
	was := rowBytes(row, p.stored)
	b.Replaces(row, was)
	if rowkey.IsField(row) {
		return // the head accounts for the size of all fields
	}
	b.Resizes(row, was, rowBytes(row, p.cell))
	if !p.stored.IsHead() && !p.cell.IsHead() {
		return
	}
	fields, _ := rowkey.FieldSlotRows(p.slot)
	b.Resizes(fields, fieldBytes(p.stored), fieldBytes(p.cell))
	switch stored, ok := p.stored.AsHead(); {
	case !ok:
	case !p.cell.HasRowSet(stored.RowSet()): // one range deletion removes all fields
		b.Replaces(fields, fieldBytes(p.stored))
	case p.changes != nil && p.changes.RemovedElements > 0: // element rows are not loaded, so their sizes are estimated
		v, _ := p.stored.View(0)
		usual := fieldBytes(p.stored) / max(v.Len(), 1)
		b.Replaces(fields, max(p.changes.RemovedElements*usual, fieldBytes(p.stored)-fieldBytes(p.cell)))
	}
}

func rowBytes(row []byte, c *version.Cell) int {
	if c == nil {
		return 0
	}
	return len(row) + len(c.Bytes()) + c.OmittedBytes()
}

// fieldBytes returns about how many bytes the rows of a head's fields take; 0 for any other cell.
func fieldBytes(c *version.Cell) int {
	if !c.IsHead() {
		return 0
	}
	return c.Size() - len(c.Bytes())
}
