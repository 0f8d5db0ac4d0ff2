package replica

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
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
	// maxBuilds is how often a table is built before its rows are merged after all.
	maxBuilds = 3
	// yieldEvery is after how many rows a build lets the goroutines that serve clients run.
	yieldEvery = 64
)

// incomingRow is one row that is handed over, and what the tree needs to know of its cell.
type incomingRow struct {
	wire.SealedRow
	merkle.Item
	key  cache.Key
	slot uint16
}

// ingestJob is a table on its way into the store.
type ingestJob struct {
	rows      []incomingRow // in order
	read      time.Time
	table     *storage.Table
	conflict  bool // some of the rows are here already: it was not taken in
	submitted bool // the store has the table, or has refused it
	err       error
}

// Ingest merges rows that another replica holds into this one's own, and returns when they
// are as durable as those of an ApplyBatch. Rows that were read longer than OpLifetime ago
// are refused with ErrStale.
func (r *Replica) Ingest(p *wire.Rows, read time.Time) error {
	rows, err := r.ingester.decodeRows(p)
	if err != nil {
		return err
	}
	var merge []incomingRow
	for built := 0; len(rows) > 0; built++ {
		var known []incomingRow
		if rows, known, err = r.ingester.splitByPresence(rows); err != nil {
			return err
		}
		merge = append(merge, known...)
		if built == maxBuilds || bytesOf(rows) < r.ingester.minTable {
			merge, rows = append(merge, rows...), nil
			break
		}
		t := &ingestJob{rows: rows, read: read}
		if err := r.ingester.buildTable(t); err != nil {
			return err
		}
		r.ingester.linkTable(t)
		if t.err != nil {
			return t.err
		}
		if !t.conflict {
			break
		}
	}
	return r.ingester.mergeRows(merge, read)
}

func bytesOf(rows []incomingRow) (n int) {
	for i := range rows {
		n += len(rows[i].Row) + len(rows[i].Sealed)
	}
	return n
}

// decodeRows checks the rows, and computes what the tree needs to know of them.
func (ig *ingester) decodeRows(p *wire.Rows) ([]incomingRow, error) {
	out := make([]incomingRow, len(p.List))
	for i, s := range p.List {
		value, err := storage.VerifyChecksum(s.Row, s.Sealed)
		slot, cell, err := storage.DecodeRow(s.Row, value, err)
		if err != nil {
			return nil, fmt.Errorf("%w: a row that was handed over: %w", wire.ErrMalformed, err)
		}
		out[i] = incomingRow{SealedRow: s, Item: merkle.ItemOf(s.Row, cell), key: ig.r.cache.Key(s.Row), slot: slot}
	}
	return out, nil
}

// splitByPresence splits rows into those that the store does not have and those that it has.
func (ig *ingester) splitByPresence(rows []incomingRow) (fresh, known []incomingRow, err error) {
	here := make(map[int]bool)
	if err := ig.eachStored(rows, func(i int) { here[i] = true }); err != nil || len(here) == 0 {
		return rows, nil, err
	}
	fresh = make([]incomingRow, 0, len(rows))
	for i := range rows {
		if here[i] {
			known = append(known, rows[i])
		} else {
			fresh = append(fresh, rows[i])
		}
	}
	return fresh, known, nil
}

// eachStored calls fn with the indexes of those rows that the store has.
func (ig *ingester) eachStored(rows []incomingRow, fn func(i int)) error {
	to := append(bytes.Clone(rows[len(rows)-1].Row), 0)
	left := rows
	return ig.r.store.Rows(rows[0].Row, to, func(row []byte) bool {
		i, found := slices.BinarySearchFunc(left, row, func(in incomingRow, row []byte) int { return bytes.Compare(in.Row, row) })
		if left = left[i:]; found {
			fn(len(rows) - len(left))
		}
		return true
	})
}

// buildTable writes the rows into a table of their own.
func (ig *ingester) buildTable(t *ingestJob) error {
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
func (ig *ingester) mergeRows(rows []incomingRow, read time.Time) error {
	for some := range slices.Chunk(rows, maxGroupOps) {
		if err := ig.mergeBatch(some, read); err != nil {
			return err
		}
	}
	return nil
}

func (ig *ingester) mergeBatch(rows []incomingRow, read time.Time) error {
	b := &ApplyBatch{Read: read, Cells: make([]wire.KeyedCell, len(rows))}
	for i := range rows {
		value, err := storage.VerifyChecksum(rows[i].Row, rows[i].Sealed)
		if b.Cells[i], err = scan.DecodeRow(rows[i].Row, value, err, false, 0); err != nil {
			return err
		}
	}
	done := make(chan error, 1)
	b.Done = func(err error) { done <- err }
	ig.r.Apply(b)
	return <-done
}

// ingester are tables that wait to be linked in.
type ingester struct {
	r        *Replica
	minTable int           // Options.MinTableBytes
	linking  chan struct{} // holds a token while somebody links
	cells    atomic.Uint64 // that were taken in as tables

	mu      sync.Mutex
	waiting []*ingestJob
}

func (ig *ingester) enqueue(t *ingestJob) {
	ig.mu.Lock()
	defer ig.mu.Unlock()
	ig.waiting = append(ig.waiting, t)
}

func (ig *ingester) drain() (all []*ingestJob) {
	ig.mu.Lock()
	defer ig.mu.Unlock()
	all, ig.waiting = ig.waiting, nil
	return all
}

// linkTable has a table taken in. The caller whose turn it is links all tables that are waiting,
// so those that are ready at the same time go in together.
func (ig *ingester) linkTable(t *ingestJob) {
	ig.enqueue(t)
	ig.linking <- struct{}{}
	defer func() { <-ig.linking }()
	if all := ig.drain(); len(all) > 0 { // else t has gone in with others
		ig.linkAll(all)
	}
}

func (ig *ingester) linkAll(all []*ingestJob) {
	err := ig.withLanesPaused(all, func() error { return ig.linkPaused(all) })
	ig.r.hooks.notifyIngested(all)
	for _, t := range all {
		t.err = errors.Join(t.err, err)
		if !t.submitted {
			t.table.Drop()
		}
	}
}

// withLanesPaused runs fn while the lanes of all rows are stopped, each between two of its groups.
// Only the caller whose turn it is may use it: two callers could wait for each other's
// lanes.
func (ig *ingester) withLanesPaused(all []*ingestJob, fn func() error) error {
	affected := make([]bool, len(ig.r.lanes))
	for _, t := range all {
		for i := range t.rows {
			affected[ig.r.laneIndex(t.rows[i].slot)] = true
		}
	}
	paused, resume, n := make(chan error, len(ig.r.lanes)), make(chan struct{}), 0
	defer close(resume)
	for at, ok := range affected {
		if !ok {
			continue
		}
		n++
		ig.r.pushToLane(at, work{ops: 1, visit: func(_ *lane, err error) {
			paused <- err
			if err == nil {
				<-resume
			}
		}})
	}
	var failed error
	for range n {
		if err := <-paused; err != nil {
			failed = err
		}
	}
	if failed != nil {
		return failed
	}
	return fn()
}

// linkPaused takes in the tables, except those with a row that was written meanwhile. The
// lanes of their rows are stopped.
func (ig *ingester) linkPaused(all []*ingestJob) error {
	// From now on, a reader that finds one of the rows absent must not cache that. The gates
	// are not opened earlier: so many open gates keep nearly everything out of the cache,
	// and the lanes would have to read all cells that they write.
	eachRow(all, func(in *incomingRow) { ig.r.cache.BeginWrite(in.key) })
	defer eachRow(all, func(in *incomingRow) { ig.r.cache.EndWrite(in.key, cache.Content{}, false) })
	var ready []*ingestJob
	for _, t := range all {
		if time.Since(t.read) > wire.OpLifetime {
			t.err = ErrStale // others may have dropped them since (invariant: no resurrection)
			continue
		}
		if t.err = ig.eachStored(t.rows, func(int) { t.conflict = true }); t.err == nil && !t.conflict {
			ready = append(ready, t)
		}
	}
	if ready = withoutOverlaps(ready); len(ready) == 0 {
		return nil
	}
	lanes, cells := ig.indexRows(ready)
	err := ig.ingestTables(ready, lanes)
	for _, l := range lanes {
		l.group.tree.End(err)
	}
	if err == nil {
		ig.cells.Add(uint64(cells))
		lanes[0].counts.writes.Add(uint64(cells))
	}
	return err
}

func eachRow(all []*ingestJob, fn func(*incomingRow)) {
	for _, t := range all {
		for i := range t.rows {
			fn(&t.rows[i])
		}
	}
}

// withoutOverlaps returns the tables that do not overlap with one before them. The others are marked
// as if some of their rows had been written meanwhile: that is about to become true.
func withoutOverlaps(ready []*ingestJob) []*ingestJob {
	slices.SortFunc(ready, func(a, b *ingestJob) int { return bytes.Compare(a.rows[0].Row, b.rows[0].Row) })
	var last []byte
	return slices.DeleteFunc(ready, func(t *ingestJob) bool {
		if t.conflict = bytes.Compare(t.rows[0].Row, last) <= 0; !t.conflict {
			last = t.rows[len(t.rows)-1].Row
		}
		return t.conflict
	})
}

// indexRows updates the filters, the cache and the lanes' ends of the tree for rows that are about
// to be stored. It returns the lanes of the rows, in order, and the number of rows.
func (ig *ingester) indexRows(ready []*ingestJob) (lanes []*lane, cells int) {
	affected := make([]bool, len(ig.r.lanes))
	for _, t := range ready {
		for left := t.rows; len(left) > 0; {
			n := 1
			for n < len(left) && left[n].slot == left[0].slot {
				n++
			}
			ig.r.filters.Reserve(left[0].slot, n)
			left = left[n:]
		}
		cells += len(t.rows)
		for i := range t.rows {
			in := &t.rows[i]
			at := ig.r.laneIndex(in.slot)
			affected[at] = true
			ig.r.filters.Add(in.slot, in.key.Hash)
			ig.r.cache.Evict(in.key)
			ig.r.lanes[at].group.tree.Add(in.slot, &in.Item)
		}
	}
	for at, ok := range affected {
		if ok {
			lanes = append(lanes, ig.r.lanes[at])
		}
	}
	return lanes, cells
}

// ingestTables stores the tables together with the journals' rows.
func (ig *ingester) ingestTables(ready []*ingestJob, lanes []*lane) error {
	journal, err := ig.r.store.NewTable()
	if err != nil {
		return err
	}
	for _, l := range lanes {
		if err = journal.Set(l.group.tree.Row()); err != nil {
			journal.Drop()
			return err
		}
	}
	tables := []*storage.Table{journal}
	for _, t := range ready {
		t.submitted = true
		tables = append(tables, t.table)
	}
	return ig.r.store.Ingest(tables)
}
