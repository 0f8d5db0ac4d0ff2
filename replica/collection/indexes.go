package collection

import (
	"bytes"

	"github.com/dynaring/dynaring/replica/collection/rank"
	"github.com/dynaring/dynaring/replica/collection/secondary"
	"github.com/dynaring/dynaring/storage/version"
)

// Indexes are the in-memory indexes of a replica's large collections. Queries build them on demand,
// and lanes keep them up to date. The zero value is empty.
type Indexes struct {
	ranks   rank.Index      // lists and order rows, by rank
	streams secondary.Cache // the pending entries of streams
}

// Ranks returns the rank index.
func (x *Indexes) Ranks() *rank.Index { return &x.ranks }

// UpdateRanks tells the rank index that a commit has replaced the head stored by the cell now. c is
// the commit's changes to the rows of now, or nil.
func (x *Indexes) UpdateRanks(row []byte, stored version.Head, now *version.Cell, c *Changes) {
	sameRows := now.HasRowSet(stored.RowSet())
	list := RowPrefix(row, stored.RowSet())
	if c == nil {
		c = &Changes{}
	}
	change := rank.Change{Was: stored.Digest(), Now: now.Digest()}
	if !sameRows {
		x.ranks.Forget(list)
	} else if x.ranks.Tracks(list) {
		change.Added, change.Removed = c.positionChanges(c.fieldOverlay(), byte(version.List))
		x.ranks.Change(list, change)
	}
	for _, by := range [...]*sortKey{scores, expiries} {
		name := append(list, by.from...)
		if !sameRows || c.orderCleared {
			x.ranks.Forget(name)
		} else if x.ranks.Tracks(name) {
			change.Added, change.Removed = c.positionChanges(&c.order, by.from[0])
			x.ranks.Change(name, change)
		}
	}
}

// ForgetStream drops the secondary indexes of the stream in a row.
func (x *Indexes) ForgetStream(row []byte) { x.streams.Forget(row) }

// StreamWrite collects what one write changes in a stream, for the stream's secondary indexes. Its
// methods do nothing on nil, which stands for a key without such indexes.
type StreamWrite struct {
	indexes *secondary.Cache
	row     []byte
	next    version.Head
	fields  []secondary.FieldWrite
}

// BeginStreamWrite begins a write after which the head in row is next.
func (x *Indexes) BeginStreamWrite(row []byte, next version.Head) *StreamWrite {
	if next.Kind() != version.Stream || !x.streams.Tracks(row) {
		return nil
	}
	return &StreamWrite{indexes: &x.streams, row: row, next: next}
}

// ChangeField records that f's row held was, and now holds now. nil means no row.
func (w *StreamWrite) ChangeField(f *version.Field, was, now *version.Cell) {
	if w != nil && version.Kind(f.Name[0]) == version.Stream {
		w.fields = append(w.fields, secondary.FieldWrite{Name: bytes.Clone(f.Name[1:]), Old: w.visibleValue(was), New: w.visibleValue(now)})
	}
}

func (w *StreamWrite) visibleValue(field *version.Cell) []byte {
	if field == nil {
		return nil
	}
	value, _ := w.next.VisibleValue(&field.Fields[0])
	return value
}

// End applies the write to the indexes. before is the head before the write, and stored is the
// committed head.
func (w *StreamWrite) End(stored, before *version.Cell) {
	switch {
	case w == nil:
	case before.HasRowSet(w.next.RowSet()) && w.next.SameGeneration(before):
		w.indexes.Advance(w.row, &secondary.Write{From: before.Digest(), To: w.next.Digest(), Stored: stored.Digest(), Fields: w.fields})
	default: // fields have appeared or vanished without a change to their rows
		w.indexes.Forget(w.row)
	}
}
