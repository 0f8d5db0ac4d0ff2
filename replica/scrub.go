package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/dynaring/dynaring/replica/damage"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/storage"
)

// Scrubbed is what Scrub has found of a slot.
type Scrubbed struct {
	Cells        int
	LeavesWrong  int // leaves that did not match their cells, and now do
	RowsDamaged  int // rows that could not be read as cells
	RowsRepaired int // of them, those that were replaced
}

// Scrub reads the rows of a slot and compares them with the leaves in memory, while the slot
// is in use. It corrects wrong leaves. Damaged rows are written again if their cells are
// cached; the others are left for Mend. Until then they are in no leaf, so the slot's hashes
// differ from those of every replica that holds their cells.
func (r *Replica) Scrub(ctx context.Context, slot uint16) (Scrubbed, error) {
	slot %= storage.Slots
	kept, f, astray, err := r.lookAt(ctx, slot)
	if err == nil {
		err = r.mendOrders(slot, astray)
	}
	if err != nil {
		return Scrubbed{}, fmt.Errorf("scrubbing slot %d: %w", slot, err)
	}
	if len(f.Damaged) == 0 && f.WrongLeaves(kept) == 0 {
		return Scrubbed{Cells: int(f.Cells)}, nil
	}
	var s Scrubbed
	err = r.inLane(slot, func(l *lane) (err error) {
		s, err = l.mend(ctx, slot, nil)
		return err
	})
	if err != nil {
		return Scrubbed{}, fmt.Errorf("mending slot %d: %w", slot, err)
	}
	if s.LeavesWrong > 0 {
		r.log.Warn("a slot was not what was kept of it", "slot", slot, "leaves", s.LeavesWrong)
	}
	return s, nil
}

// lookAt returns a slot's sums as kept in memory, and what its rows say. Both are of one
// moment, because the snapshot is taken in the slot's lane. astray are the sorted sets whose order is wrong.
func (r *Replica) lookAt(ctx context.Context, slot uint16) (kept merkle.Summary, f merkle.ScanResult, astray [][]byte, err error) {
	var moment *storage.Snapshot
	err = r.inLane(slot, func(*lane) (err error) {
		kept = r.Summary(slot)
		moment, err = r.store.Snapshot()
		return err
	})
	if err != nil {
		return kept, f, nil, err
	}
	f, err = merkle.ScanSlot(ctx, moment.Scan, slot, damage.MaxRows)
	if err == nil {
		astray, err = r.collections.ScrubSlot(ctx, moment, slot)
	}
	return kept, f, astray, errors.Join(err, moment.Close())
}

// inLane runs fn on the slot's lane, between its groups, and waits for it.
func (r *Replica) inLane(slot uint16, fn func(*lane) error) error {
	done := make(chan error, 1)
	r.push(r.laneIndex(slot), work{ops: 1, visit: func(l *lane, err error) {
		if err == nil {
			err = fn(l)
		}
		done <- err
	}})
	return <-done
}

// mendOrders stores sorted sets anew whose order was wrong.
func (r *Replica) mendOrders(slot uint16, rows [][]byte) error {
	for _, row := range rows {
		r.log.Error("the order of a sorted set was not that of its members; it is made anew", "row", string(row))
		err := r.inLane(slot, func(l *lane) error { return l.group.rebuild(r.cache.Key(row), slot, nil) })
		if err != nil {
			return err
		}
	}
	return nil
}
