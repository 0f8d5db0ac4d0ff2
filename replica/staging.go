package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file stages the rows of a very large collection that arrives whole, as after a RENAME.
// Writing a million rows in one batch would stall a lane for seconds. So a worker first ingests them
// as a table, in a row set that no head names and no reader can find. The lane then writes only the
// head, which makes all rows visible at once.
//
// A marker in the store names each staged row set. The marker is durable before the rows, and is
// deleted together with the write of the head, or with the rows. So a start can delete whatever a
// crash has left staged.

// stagedPrefix begins the names of markers. A marker's value is the collection's row.
const stagedPrefix = "staged/"

func (r *Replica) needsStaging(c *version.Cell) bool {
	return c.NumFields() >= r.Knobs.StagedFields && !c.IsDelta && c.CanSplit()
}

// AnyStaged reports whether replicas stage one of the cells. Storing such a cell takes seconds, but
// holds up no other key.
func (r *Replica) AnyStaged(cells []wire.KeyedCell) bool {
	return slices.ContainsFunc(cells, func(kc wire.KeyedCell) bool { return r.needsStaging(kc.Cell) })
}

// stager stages collections for a replica.
type stager struct{ r *Replica }

// apply stages the cells of b on a worker, and then submits w, which is b's work.
func (st stager) apply(b *ApplyBatch, w work) {
	st.r.server.Offload(func() {
		var err error
		stored, done := make(chan error, 1), b.Done
		st.withStaged(b.Cells, func(all []*staged) {
			b.staged, b.Done = all, func(err error) { stored <- err }
			st.r.submit(w, &b.batchRows)
			err = <-stored
		})
		b.staged, b.Done = nil, done
		b.end(err)
	})
}

// withStaged stages the cells that need it, and calls store, which must return only when a lane has
// stored or refused the cells. A cell that cannot be staged is left to the lane, which meets and
// reports the same error.
func (st stager) withStaged(cells []wire.KeyedCell, store func([]*staged)) {
	r := st.r
	var all []*staged
	for _, kc := range cells {
		if !r.needsStaging(kc.Cell) {
			continue
		}
		row := rowkey.AppendCell(nil, kc.Key.Slot, kc.Key.DB, kc.Key.Key)
		now, err := r.getCurrent(r.cache.Key(row))
		if err != nil || now != nil && !kc.Cell.Supersedes(now) {
			continue
		}
		s := &staged{whole: kc.Cell, changes: collection.Split(row, kc.Key.Slot, r.rowSets.Next(now), kc.Cell)}
		if err := st.stageRows(s); err != nil {
			st.deleteRows(row, s.changes.RowSet)
			continue
		}
		all = append(all, s)
	}
	store(all)
	for _, s := range all {
		if !s.adopted {
			st.deleteRows(s.changes.Row, s.changes.RowSet)
		}
	}
}

func markerName(rowSet uint32) string { return fmt.Sprintf("%s%08x", stagedPrefix, rowSet) }

// stageRows writes the marker, and then the rows.
func (st stager) stageRows(s *staged) error {
	r := st.r
	if err := r.store.AdmitLarge(s.whole.Size(), 1); err != nil {
		return err
	}
	marker := r.store.NewBatch()
	marker.SetMeta(markerName(s.changes.RowSet), s.changes.Row)
	if err := r.store.Write(marker); err != nil {
		return err
	}
	table, err := r.store.NewTable()
	if err != nil {
		return err
	}
	s.first, err = s.changes.WriteTable(table, func(row []byte) { s.hashes = append(s.hashes, r.cache.Key(row).Hash) })
	if err = errors.Join(err, table.Finish()); err != nil {
		table.Drop()
		return err
	}
	return r.store.Ingest([]*storage.Table{table})
}

// deleteRows deletes a staged row set that no head names, and its marker. If that fails, the next
// start does it.
func (st stager) deleteRows(row []byte, rowSet uint32) {
	b := st.r.store.NewBatch()
	b.MarkFreesSpace()
	b.DeleteRange(rowkey.GenerationRows(row, rowSet))
	b.DeleteMetaPrefix(markerName(rowSet))
	_ = st.r.store.Write(b)
}

// deleteLeftovers deletes what a crash has left staged, before any lane runs.
func (st stager) deleteLeftovers() error {
	return st.r.store.EachMeta(stagedPrefix, func(name string, row []byte) {
		var rowSet uint32
		if _, err := fmt.Sscanf(name, stagedPrefix+"%x", &rowSet); err == nil && rowkey.IsCell(row) {
			st.r.rowSets.Retire(rowSet)
			st.deleteRows(row, rowSet)
		}
	})
}
