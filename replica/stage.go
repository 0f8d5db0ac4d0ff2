package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file stages the rows of a very large collection that arrives whole, as after a RENAME. To write a million rows
// in one batch would stop a lane for seconds. So a worker first ingests them as a table, under a number that no head
// names: readers cannot find them. The lane then only writes the head, which makes all of them visible at once.
//
// A marker in the store names rows that are staged. It is durable before the rows, and is deleted together with the
// write of the head, or with the rows. So a start deletes whatever a crash has left staged.

const (
	// stagedFields is the number of fields from which a collection is staged.
	stagedFields = 16 << 10
	// stagedPrefix begins the names of markers. A marker's value is the row of the collection.
	stagedPrefix = "staged/"
)

// staged is a collection whose rows are in the store, and whose head is not.
type staged struct {
	whole  *version.Cell
	cut    changes  // of a group that adopts it
	hashes []uint64 // of the rows that the filters have to know
	first  []byte   // one of the rows

	adopted bool // the head is stored; the lane sets it before it answers
}

func isStaged(c *version.Cell) bool {
	return c.NumFields() >= stagedFields && !c.Writes && c.CanSplit()
}

// AnyStaged reports whether replicas stage one of the cells. To store those takes seconds, but holds up no other key.
func AnyStaged(cells []wire.KeyedCell) bool {
	return slices.ContainsFunc(cells, func(kc wire.KeyedCell) bool { return isStaged(kc.Cell) })
}

// inWorker runs a job that blocks for long on a worker, or here if none has room.
func (r *Replica) inWorker(job func()) {
	if !r.point.try(func(context.Context) { job() }) {
		job()
	}
}

// withStaged stages the cells that need it, and calls store, which returns when a lane has stored or refused the cells.
// A cell that cannot be staged is left to the lane, which meets and reports the same fault.
func (r *Replica) withStaged(cells []wire.KeyedCell, store func([]*staged)) {
	var all []*staged
	for _, kc := range cells {
		if !isStaged(kc.Cell) {
			continue
		}
		row := storage.AppendRow(nil, kc.Key.Slot, kc.Key.DB, kc.Key.Key)
		now, err := r.current(r.cache.Key(row))
		if err != nil || now != nil && !kc.Cell.Supersedes(now) {
			continue
		}
		s := &staged{whole: kc.Cell, cut: changes{cell: row, slot: kc.Key.Slot, rows: r.rows.next(now), staged: true}}
		if err := r.stage(s); err != nil {
			r.unstage(s.cut.cell, s.cut.rows)
			continue
		}
		all = append(all, s)
	}
	store(all)
	for _, s := range all {
		if !s.adopted {
			r.unstage(s.cut.cell, s.cut.rows)
		}
	}
}

func stagedName(rows uint32) string { return fmt.Sprintf("%s%08x", stagedPrefix, rows) }

// stage writes the marker and the rows.
func (r *Replica) stage(s *staged) error {
	c := &s.cut
	c.cutHead, c.cut = s.whole.Cut(c.rows)
	c.cutHead = c.withFirstPlace(c.cutHead)
	marker := r.store.NewBatch()
	marker.SetMeta(stagedName(c.rows), c.cell)
	if err := r.store.Write(marker); err != nil {
		return err
	}
	table, err := r.store.NewTable()
	if err != nil {
		return err
	}
	add := func(row, value []byte) {
		if err == nil {
			err = table.SetField(row, value)
		}
	}
	c.eachCutRow(func(row, value []byte, f *version.Field) {
		if s.first == nil {
			s.first = bytes.Clone(row)
		}
		if add(row, value); !f.IsElement() {
			s.hashes = append(s.hashes, r.cache.Key(row).Hash)
		}
	})
	var order [][]byte
	c.eachCutOrderRow(func(row []byte) { order = append(order, bytes.Clone(row)) })
	slices.SortFunc(order, bytes.Compare)
	for _, row := range order {
		add(row, nil)
	}
	if err = errors.Join(err, table.Finish()); err != nil {
		table.Drop()
		return err
	}
	return r.store.Ingest([]*storage.Table{table})
}

// unstage deletes staged rows that no head names, and their marker. If that fails, the next start does it.
func (r *Replica) unstage(cell []byte, rows uint32) {
	b := r.store.NewBatch()
	b.Frees()
	b.DeleteRange(storage.RowsBeside(cell, rows))
	b.ForgetMeta(stagedName(rows))
	_ = r.store.Write(b)
}

// unstageAll deletes what a crash has left staged, before any lane runs.
func (r *Replica) unstageAll() error {
	return r.store.EachMeta(stagedPrefix, func(name string, cell []byte) {
		var rows uint32
		if _, err := fmt.Sscanf(name, stagedPrefix+"%x", &rows); err == nil && storage.IsCellRow(cell) {
			r.rows.pass(rows)
			r.unstage(cell, rows)
		}
	})
}

// adopt returns the staged head of a whole cell that p is to become; nil: its rows are not staged.
func (g *group) adopt(p *pending, whole *version.Cell) *version.Cell {
	at := slices.IndexFunc(g.staged, func(s *staged) bool { return s.whole == whole && bytes.Equal(s.cut.cell, p.key.Row) })
	if at < 0 || p.lost {
		return nil
	}
	s := g.staged[at]
	if row, err := g.r.store.Get(s.first); row == nil || err != nil {
		return nil // the key was damaged, and all rows beside it were deleted
	}
	c := s.cut
	p.changes, g.changes, g.adopted = &c, append(g.changes, &c), append(g.adopted, s)
	g.cuts++
	return c.cutHead
}

// putAdopted adds to the group's batch that rows are not staged any more.
func (g *group) putAdopted(b *storage.Batch) {
	for _, s := range g.adopted {
		for _, hash := range s.hashes {
			g.r.filters.Add(s.cut.slot, hash)
		}
		b.ForgetMeta(stagedName(s.cut.rows))
	}
}

// applyStaged is Apply for a batch with cells to be staged. It blocks until the batch is done.
func (r *Replica) applyStaged(b *ApplyBatch, w work) {
	var err error
	stored, answer := make(chan error, 1), b.Done
	r.withStaged(b.Cells, func(all []*staged) {
		b.staged, b.Done = all, func(err error) { stored <- err }
		r.submit(w, &b.places)
		err = <-stored
	})
	b.staged, b.Done = nil, answer
	b.end(err)
}
