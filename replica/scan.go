package replica

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"runtime"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// maxPageBytes bounds what a page holds; the cell that exceeds it is its last.
	maxPageBytes = 4 << 20
	// maxPassed bounds how many dead cells a page passes over, if it is of live ones only. That
	// takes about a millisecond.
	maxPassed = 1024
)

// Scan returns one page of this replica's cells, including tombstones unless only live ones are asked
// for. A page shows one moment; the next one may show a later moment.
func (r *Replica) Scan(ctx context.Context, s wire.ScanRequest) (wire.Page, error) {
	if s.Of == wire.ScanHints {
		return r.hintPage(ctx, "", s)
	}
	return r.page(ctx, r.ranges(s.First, s.Last, s.DBs, s.Live), s)
}

// Hints returns one page of the cells that are kept for owner, as Scan does.
func (r *Replica) Hints(ctx context.Context, owner string, after []byte, limit int) (wire.Page, error) {
	return r.hintPage(ctx, owner, wire.ScanRequest{Last: storage.Slots - 1, After: after, Limit: limit, Of: wire.ScanHints})
}

func (r *Replica) hintPage(ctx context.Context, owner string, s wire.ScanRequest) (wire.Page, error) {
	return r.page(ctx, func(yield func(from, to []byte) bool) { yield(storage.HintRows(owner)) }, s)
}

// page returns cells of ranges of rows that a scan asks for.
func (r *Replica) page(ctx context.Context, ranges iter.Seq2[[]byte, []byte], s wire.ScanRequest) (wire.Page, error) {
	limit := s.Limit
	if limit <= 0 || limit > wire.MaxPage {
		limit = wire.MaxPage
	}
	var p wire.Page
	var last []byte
	size, passed := 0, 0
	visit := func(row, value []byte, damaged error) (bool, error) {
		if len(p.Cells) == limit || size >= maxPageBytes {
			p.Next = last
			return false, nil
		}
		kc, err := scanned(row, value, damaged, s.Stripped, s.Live)
		if err != nil {
			return r.passes(row, err)
		}
		if kc.Cell == nil {
			last = append(last[:0], row...)
			if passed++; passed == maxPassed {
				p.Next = last
			}
			return passed < maxPassed, nil
		}
		if kc.Key.Slot < s.First || kc.Key.Slot > s.Last || !s.DBs.Has(kc.Key.DB) {
			return true, nil // a hint, or a new key of another database
		}
		if kc.Cell.IsLarge() && !s.Stripped && !(s.Heads && kc.Cell.Size() >= wire.WholeBytes) {
			if kc.Cell, err = r.wholeCell(kc.Key); err != nil {
				return r.passes(row, err)
			}
		}
		p.Cells = append(p.Cells, kc)
		size += len(row) + len(kc.Cell.Bytes())
		last = append(last[:0], row...)
		return true, nil
	}
	left := func(yield func(from, to []byte) bool) {
		for from, to := range ranges {
			if from = beyond(s.After, from); bytes.Compare(from, to) < 0 && !yield(from, to) {
				return
			}
		}
	}
	if err := r.store.ScanRanges(ctx, left, visit); err != nil {
		return wire.Page{}, err
	}
	return p, nil
}

// passes reports whether a scan goes on after a row that cannot be read. It does so only if
// no other owner could be asked for the cell instead: for hints and lost cells.
func (r *Replica) passes(row []byte, err error) (bool, error) {
	r.damage.note(err)
	if storage.IsDamagedRow(err) && (!storage.IsCellRow(row) || r.damage.isLost(row)) {
		return true, nil
	}
	return false, err
}

// beyond returns the first row of a page: the least one beyond the row after, but not below
// from.
func beyond(after, from []byte) []byte {
	if next := append(bytes.Clone(after), 0); len(after) > 0 && bytes.Compare(next, from) > 0 {
		return next
	}
	return from
}

// scanned decodes a row. If live is set, it returns no cell for a key that is not there at that time. It
// copies what it keeps, as the row is valid only during the call.
func scanned(row, value []byte, damaged error, stripped bool, live int64) (wire.KeyedCell, error) {
	slot, db, key, err := storage.ParseRow(row)
	if err != nil {
		_, slot, db, key, err = storage.ParseHintRow(row)
	}
	if err != nil {
		return wire.KeyedCell{}, fmt.Errorf("scanning cells: %w", err)
	}
	if !stripped {
		value = bytes.Clone(value)
	}
	cell, err := storage.DecodeCell(row, value, damaged)
	if err != nil {
		return wire.KeyedCell{}, fmt.Errorf("scanning cells: %w", err)
	}
	if live > 0 && cell.End() <= live {
		return wire.KeyedCell{}, nil
	}
	kc := wire.KeyedCell{Key: wire.Key{Slot: slot, DB: db, Key: bytes.Clone(key)}, Cell: cell}
	if stripped && (storage.IsCellRow(row) || !kc.Cell.HasNumbers()) { // only who keeps them knows what was added
		kc.Cell = kc.Cell.Stripped()
	}
	return kc, nil
}

const (
	// maxPageRows bounds a page of small rows: lanes are stopped while the leaves and
	// filters are updated for the rows of a page.
	maxPageRows = 16 << 10
	// rowsAtOnce is after how many rows a goroutine lets those that serve clients run.
	rowsAtOnce = 64
	// maxFieldsPage bounds a page; the field that exceeds it is its last.
	maxFieldsPage = 1 << 20
)

func (r *Replica) serveRows(body []byte, a answerer) {
	first, last, after, err := wire.DecodeRowsRequest(bytes.Clone(body))
	if err != nil {
		r.fail(a, err)
		return
	}
	r.servePaced(a, func(ctx context.Context) int {
		page := peer.NewPage()
		defer page.Recycle()
		page.Bytes, err = r.AppendRows(ctx, page.Bytes, first, last, after)
		return r.reply(a, page.Bytes, err)
	})
}

// AppendRows appends the answer to a KindRows request to dst: the rows of the range that
// come after the row after, or its first rows if after is empty.
func (r *Replica) AppendRows(ctx context.Context, dst []byte, first, last uint16, after []byte) ([]byte, error) {
	from, to := storage.SlotRows(first, last)
	from = beyond(after, from)
	begin, rows, more := len(dst), 0, false
	err := r.store.Scan(ctx, from, to, 0, func(row, value []byte, damaged error) (bool, error) {
		if rows == maxPageRows || len(dst)-begin >= maxPageBytes {
			more = true
			return false, nil
		}
		if damaged != nil {
			return r.passes(row, damaged)
		}
		if rows++; rows%rowsAtOnce == 0 {
			runtime.Gosched()
		}
		if version.IsHead(value) { // its fields are in other rows
			head, err := storage.DecodeCell(row, bytes.Clone(value), nil)
			if err == nil && head.Size() >= wire.WholeBytes {
				return true, nil
			}
			if err == nil {
				value, err = r.wholeRow(row)
			}
			if err != nil {
				return r.passes(row, err)
			}
		}
		dst = wire.AppendRow(dst, row, value)
		return true, nil
	})
	return wire.AppendEnd(dst, more), err
}

func (r *Replica) serveFields(body []byte, a answerer) {
	k, rows, after, err := wire.DecodeFieldsRequest(bytes.Clone(body))
	if err != nil {
		r.fail(a, err)
		return
	}
	r.servePaced(a, func(ctx context.Context) int {
		page, err := r.appendFields(ctx, nil, k, rows, after, maxFieldsPage)
		return r.reply(a, page, err)
	})
}

// appendFields appends the answer to a KindFields request to dst, of about most bytes.
func (r *Replica) appendFields(ctx context.Context, dst []byte, k wire.Key, rows uint32, after []byte, most int) ([]byte, error) {
	head, err := r.Head(k)
	if err != nil {
		return nil, err
	}
	if !head.IsLarge() || rows != 0 && head.Rows != rows {
		return append(dst, 0), nil
	}
	begin, n := len(dst), 0
	dst = wire.AppendHead(dst, head, rows == 0)
	row, more := storage.AppendRow(nil, k.Slot, k.DB, k.Key), false
	from, to := storage.FieldRows(row, head.Rows)
	if len(after) > 0 {
		from = append(storage.AppendFieldRow(nil, row, head.Rows, after), 0)
	}
	err = r.store.Scan(ctx, from, to, 0, func(at, value []byte, damaged error) (bool, error) {
		if damaged != nil {
			r.damage.note(damaged)
			return false, damaged
		}
		if n > 0 && len(dst)-begin >= most {
			more = true
			return false, nil
		}
		n++
		dst = codec.AppendBytes(dst, value)
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	// If the collection was replaced meanwhile, its fields may have gone before they were read.
	if now, err := r.Head(k); err != nil || !now.IsLarge() || now.Rows != head.Rows {
		return append(dst[:begin], 0), err
	}
	return wire.AppendEnd(dst, more), nil
}

// maxListedRows bounds the rows that a page may pass over.
const maxListedRows = 32 << 10

// List returns the cells of a slot that belong to the given leaves (bit i: leaf i) and whose
// rows come after the row after: the Next of the Listing before, or empty to begin. It
// returns at most limit cells; 0 means MaxPage, which is also the most. Damaged rows are
// left out. A page shows one moment; the next one may show a later moment.
func (r *Replica) List(ctx context.Context, slot, leaves uint16, after []byte, limit int) (wire.Listing, error) {
	from, to := storage.SlotRows(slot, slot)
	from = beyond(after, from)
	if limit <= 0 || limit > wire.MaxPage {
		limit = wire.MaxPage
	}
	if leaves == 0 || bytes.Compare(from, to) >= 0 {
		return wire.Listing{}, nil
	}
	var l wire.Listing
	var last []byte // the row that the page ends with, so far
	rows, size := 0, 0
	err := r.store.Scan(ctx, from, to, 0, func(row, value []byte, damaged error) (bool, error) {
		if len(l.Items) == limit || size >= maxPageBytes || rows == maxListedRows {
			l.Next = bytes.Clone(last)
			return false, nil
		}
		rows++
		last = append(last[:0], row...)
		if leaves&(1<<merkle.LeafOf(row)) == 0 {
			return true, nil
		}
		_, cell, err := storage.DecodeRow(row, value, damaged)
		if err != nil {
			r.damage.note(err)
			return true, nil
		}
		_, db, key, err := storage.ParseRow(row)
		k := wire.Key{Slot: slot, DB: db, Key: bytes.Clone(key)}
		l.Items = append(l.Items, wire.Listed{Key: k, Digest: cell.Digest()})
		size += len(row) + wire.MinListedBytes
		return true, err
	})
	if err != nil {
		return wire.Listing{}, err
	}
	return l, nil
}
