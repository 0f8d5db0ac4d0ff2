package replica

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// This file bounds the head of a collection that is written while this replica lacks earlier writes
// (storage/version/head_past.go). The spilled Pasts go when those writes arrive. If they never do, the
// replicas must still get equal digests. So the Pasts return to the head once the key is quiet.

// unspillAfter is how long a key must be quiet for that, at least.
const unspillAfter = 2 * time.Second

// mustSpill reports whether a merge that has turned was into next has made a head too large.
func (g *group) mustSpill(was, next *version.Cell) bool {
	return next.IsLarge() && next.NumFields() > max(g.r.Knobs.HeadFields, was.NumFields()) &&
		!g.isTxn && g.r.store.Format() >= storage.FormatOutlines
}

// spillPasts makes the Pasts of the next head of p pending rows, and returns the head without them.
func (g *group) spillPasts(p *pending, next *version.Cell) (*version.Cell, error) {
	c := g.changesOf(p, next)
	next, pasts := next.SpillPasts()
	for _, past := range pasts {
		key := g.r.cache.Key(collection.PastRow(c.Row, c.RowSet, &past))
		key.Uncached = true
		at, row := g.findPending(key)
		if row == nil {
			stored, err := g.r.readRow(key, withValue)
			if err != nil {
				return nil, err
			}
			row = g.addPending(at, pending{key: key, slot: c.Slot, stored: stored.Cell, cell: stored.Cell})
		}
		if cell := version.PastCell(past, row.cell); cell.Digest() != row.cell.Digest() {
			g.setField(c, row, cell)
		}
	}
	return next, nil
}

// retirePasts schedules the deletion of the spilled Pasts that a row's new cell no longer needs.
func (g *group) retirePasts(p *pending) {
	if p.stored.HasSpilledPasts() && !p.cell.HasSpilledPasts() {
		from, to := rowkey.PastRows(p.key.Row, p.stored.RowSet)
		g.retired = append(g.retired, [2][]byte{from, to})
	}
}

// unspillQuietHeads runs until ctx ends.
func (r *Replica) unspillQuietHeads(ctx context.Context) {
	for {
		select {
		case <-time.After(unspillAfter):
		case <-ctx.Done():
			return
		}
		for _, row := range r.spilled.TakeQuiet() {
			slot, _ := rowkey.SlotOfCell(row)
			r.damage.Note(r.inLane(slot, func(l *lane) error { return l.group.unspill(r.cache.Key(row), slot) }))
		}
	}
}

func (g *group) unspill(key cache.Key, slot uint16) error {
	p, err := g.loadRow(key, slot, outlineOnly)
	if err != nil || !p.cell.HasSpilledPasts() {
		return err
	}
	g.r.spilled.Note(key.Row, p.cell, false) // in case that the group is not stored
	head, err := g.loaderFor(p, p.cell).HeadWithPasts(version.Span{})
	if err != nil {
		return err
	}
	return g.writeCollection(key, slot, nil, head)
}
