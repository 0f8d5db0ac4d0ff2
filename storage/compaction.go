package storage

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"
)

// Pebble gives back the room of a row that was replaced or deleted when a compaction next meets it,
// which may be never if nothing more is written. So the store asks for compactions: while there is room, of the
// ranges with much garbage (vacuum.go); on a full disk of all rows, piece by piece, until there is room again.

// pieceTables is how many tables one piece is about. A compaction takes a multiple of it for a while.
const pieceTables = 4

// runCompactions gives back room, and removes the marks of deleted rows, until ctx ends.
func (s *Store) runCompactions(ctx context.Context) {
	s.garbage.Store(math.MaxInt64 / 2) // nobody knows what the last process has left
	var v *vacuum
	if s.reclaimAfter > 0 {
		v = newVacuum(s, s.reclaimAfter/4)
		defer v.save()
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for piece, failed := 0, false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if s.space.err(false) == nil {
			err := s.compactTombstones(ctx)
			if err == nil && v != nil {
				err = v.round(ctx, time.Now())
			}
			if err != nil && ctx.Err() == nil {
				s.logger.Info("deleted rows stay on disk for now", "because", err.Error())
			}
			continue
		}
		if s.garbage.Load() <= s.space.minGarbage() || !s.space.mayCompact(0) {
			continue
		}
		var err error
		piece, err = s.compactAll(ctx, piece)
		if ctx.Err() != nil || errors.Is(err, ErrClosed) || errors.Is(err, ErrFailed) {
			return
		}
		if err != nil && !failed {
			s.logger.Info("room cannot be given back yet", "because", err.Error())
		}
		failed = err != nil
	}
}

// compactAll compacts one piece after the other, from the given one on, until there is twice the room that is
// needed, or all are done. It returns the piece with which to go on.
func (s *Store) compactAll(ctx context.Context, piece int) (next int, err error) {
	pieces := min(1+int(s.Metrics().DiskBytes/uint64(pieceTables*s.space.table)), Slots)
	share := s.garbage.Load() / int64(pieces)
	for range pieces {
		piece %= pieces
		from, to := uint32(piece*Slots/pieces), uint32((piece+1)*Slots/pieces)
		piece++ // the next one may succeed where this one fails
		for _, kind := range []byte{kindCell, kindField, kindHint} {
			if kind == kindHint { // these sort by owner
				if from > 0 {
					continue
				}
				to = math.MaxUint16
			}
			if err := s.compactRange(ctx, []byte{kind, byte(from >> 8), byte(from)}, []byte{kind, byte(to >> 8), byte(to)}); err != nil {
				return piece, err
			}
		}
		s.garbage.Add(-share)
		if s.space.check(); s.space.hasPlenty() {
			break
		}
	}
	return piece, nil
}

func (s *Store) compactRange(ctx context.Context, from, to []byte) error {
	if err := s.begin(); err != nil {
		return err
	}
	defer s.refs.release()
	return s.db.Compact(ctx, from, to, false)
}

// workingSpace returns the working room: how many bytes more flushes take for a while, and the largest compaction that may
// come. That is one of the upper levels, or of a table at the bottom with those above and beside it.
func (s *Store) workingSpace() uint64 {
	m := s.db.Metrics()
	upper, all := min(m.Levels[0].TablesSize, int64(m.Levels[0].Sublevels)*s.space.memTable), m.Total().TablesSize
	for _, l := range m.Levels[1:] {
		if l.TablesSize > 0 {
			upper += l.TablesSize
			break
		}
	}
	// Not of the table that is written to now. There may be very many small ones, but together they are not larger.
	flushes := (min(m.MemTable.Count, memTables) - 1) * s.space.memTable
	return uint64(flushes + min(all, max(upper, overlap*s.space.table)))
}

func (s *Store) diskUsage(from, to []byte) (int64, error) {
	if err := s.begin(); err != nil {
		return 0, err
	}
	defer s.refs.release()
	size, err := s.db.EstimateDiskUsage(from, to)
	return int64(size), err
}

// Pebble keeps a mark for each row that was deleted, until a compaction meets it. A scan passes over all of
// them at once, so half a million marks in one slot would hold up a SCAN for a tenth of a second and more.
// So the store compacts a slot after many deletes.

const (
	// Fewer do not hold up a scan.
	Fewer = 4096
	// At are removed while more come; fewer only once no more do, as that rewrites the slot.
	At = 64 << 10
)

// pebbleTombstones counts the rows of cells that were deleted in a slot since it was last compacted.
type pebbleTombstones struct {
	now  [Slots]atomic.Uint32
	last [Slots]uint32 // at the last look
}

// compactTombstones compacts the slots that have too many marks.
func (s *Store) compactTombstones(ctx context.Context) error {
	for slot := range uint16(Slots) {
		n := s.tombstones.now[slot].Load()
		grows := n != s.tombstones.last[slot]
		if s.tombstones.last[slot] = n; n < Fewer || grows && n < At {
			continue
		}
		s.tombstones.now[slot].Add(-n)
		s.tombstones.last[slot] = 0
		if err := s.compactRange(ctx, RowSlotStart(nil, slot), RowSlotStart(nil, slot+1)); err != nil {
			return err
		}
	}
	return nil
}
