package replica

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/scan"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
)

// This file takes in rows of a slot range that another replica hands over, as tables
// (storage.Table). The rows of a table replace those that the store has, and clients go on
// writing meanwhile. So a table must not contain a row that the store already has: such rows
// are merged as usual. The table is built while the lanes work. Then the lanes of its slots
// stop between two groups. While they stand still, the replica checks that none of the rows
// has been written meanwhile, and links the table in, with the journal rows for the changed
// leaves. If some rows have been written, the table is built again without them.
//
// All lanes concerned stop at once, for the tables of several ranges together. Stopping them
// for one table at a time would gain nothing, as the store delays all commits while it takes
// in a table.

const (
	// DefaultMinTableBytes is the least size of a table; fewer bytes are merged. Linking in
	// a table costs a file and some syncs of the disk.
	DefaultMinTableBytes = 256 << 10
	// maxBuilt is how often a table is built before its rows are merged after all.
	maxBuilt = 3
	// yieldEvery is after how many rows a build lets the goroutines that serve clients run.
	yieldEvery = 64
)

// incoming is one row that is handed over, and what the tree needs to know of its cell.
type incoming struct {
	wire.SealedRow
	merkle.Item
	key  cache.Key
	slot uint16
}

// intake is a table on its way into the store.
type intake struct {
	rows        []incoming // in order
	read        time.Time
	table       *storage.Table
	hasKnownRow bool // some of the rows are here already: it was not taken in
	taken       bool // the store has the table, or has refused it
	err         error
}

// TakeIn merges rows that another replica holds into this one's own, and returns when they
// are as durable as those of an ApplyBatch. Rows that were read longer than OpLifetime ago
// are refused with ErrStale.
func (r *Replica) TakeIn(p *wire.Rows, read time.Time) error {
	rows, err := r.intakes.incoming(p)
	if err != nil {
		return err
	}
	var merge []incoming
	for built := 0; len(rows) > 0; built++ {
		var known []incoming
		if rows, known, err = r.intakes.tellApart(rows); err != nil {
			return err
		}
		merge = append(merge, known...)
		if built == maxBuilt || bytesOf(rows) < r.intakes.minTable {
			merge, rows = append(merge, rows...), nil
			break
		}
		t := &intake{rows: rows, read: read}
		if err := r.intakes.build(t); err != nil {
			return err
		}
		r.intakes.link(t)
		if t.err != nil {
			return t.err
		}
		if !t.hasKnownRow {
			break
		}
	}
	return r.intakes.mergeRows(merge, read)
}

func bytesOf(rows []incoming) (n int) {
	for i := range rows {
		n += len(rows[i].Row) + len(rows[i].Sealed)
	}
	return n
}

// incoming checks the rows, and computes what the tree needs to know of them.
func (ig *intakes) incoming(p *wire.Rows) ([]incoming, error) {
	out := make([]incoming, len(p.List))
	for i, s := range p.List {
		value, err := storage.Unseal(s.Row, s.Sealed)
		slot, cell, err := storage.DecodeRow(s.Row, value, err)
		if err != nil {
			return nil, fmt.Errorf("%w: a row that was handed over: %w", wire.ErrMalformed, err)
		}
		out[i] = incoming{SealedRow: s, Item: merkle.ItemOf(s.Row, cell), key: ig.r.cache.Key(s.Row), slot: slot}
	}
	return out, nil
}

// tellApart splits rows into those that the store does not have and those that it has.
func (ig *intakes) tellApart(rows []incoming) (fresh, known []incoming, err error) {
	here := make(map[int]bool)
	if err := ig.here(rows, func(i int) { here[i] = true }); err != nil || len(here) == 0 {
		return rows, nil, err
	}
	fresh = make([]incoming, 0, len(rows))
	for i := range rows {
		if here[i] {
			known = append(known, rows[i])
		} else {
			fresh = append(fresh, rows[i])
		}
	}
	return fresh, known, nil
}

// here calls fn with the indexes of those rows that the store has.
func (ig *intakes) here(rows []incoming, fn func(i int)) error {
	to := append(bytes.Clone(rows[len(rows)-1].Row), 0)
	left := rows
	return ig.r.store.Rows(rows[0].Row, to, func(row []byte) bool {
		i, found := slices.BinarySearchFunc(left, row, func(in incoming, row []byte) int { return bytes.Compare(in.Row, row) })
		if left = left[i:]; found {
			fn(len(rows) - len(left))
		}
		return true
	})
}

// build writes the rows into a table of their own.
func (ig *intakes) build(t *intake) error {
	table, err := ig.r.store.NewTable()
	if err != nil {
		return err
	}
	for i := range t.rows {
		if i%yieldEvery == 0 {
			runtime.Gosched()
		}
		if err = table.Set(t.rows[i].Row, t.rows[i].Sealed); err != nil {
			break
		}
	}
	if err = errors.Join(err, table.Finish()); err != nil {
		table.Drop()
		return err
	}
	t.table = table
	return nil
}

// mergeRows merges rows through ApplyBatches. These are small, so that clients' writes do
// not wait for long.
func (ig *intakes) mergeRows(rows []incoming, read time.Time) error {
	for some := range slices.Chunk(rows, maxGroupOps) {
		if err := ig.mergeSome(some, read); err != nil {
			return err
		}
	}
	return nil
}

func (ig *intakes) mergeSome(rows []incoming, read time.Time) error {
	b := &ApplyBatch{Read: read, Cells: make([]wire.KeyedCell, len(rows))}
	for i := range rows {
		value, err := storage.Unseal(rows[i].Row, rows[i].Sealed)
		if b.Cells[i], err = scan.DecodeRow(rows[i].Row, value, err, false, 0); err != nil {
			return err
		}
	}
	done := make(chan error, 1)
	b.Done = func(err error) { done <- err }
	ig.r.Apply(b)
	return <-done
}
