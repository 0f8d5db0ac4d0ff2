package merkle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// Options of a Maintainer.
type Options struct {
	Store *storage.Store
	Lanes int
	Now   func() int64 // Unix ms
	// LeafLogBytes bounds the leaf logs of all lanes together.
	LeafLogBytes int
	// InLane runs fn in the lane of a slot, between two of its batches, and waits for it. That
	// lane is slot % Lanes.
	InLane func(slot uint16, fn func() error) error
	// Damaged is told of errors that may be about damaged rows.
	Damaged func(error)
	Log     *slog.Logger
}

// Maintainer does a tree's background work: checkpoints, and recounts of expired keys.
type Maintainer struct {
	*Tree
	o       Options
	writers []*Writer
	journal journal
}

// Open loads the tree from the saved leaves and the journals. If these are missing or damaged,
// it builds the tree from the cells.
func Open(ctx context.Context, o Options) (*Maintainer, error) {
	k := &Maintainer{Tree: &Tree{began: time.Now()}, o: o, journal: journal{due: make(chan struct{}, 1)}}
	k.data.toggled = make(chan struct{}, 1)
	for lane := range o.Lanes {
		k.logs = append(k.logs, newLeafLog(o.LeafLogBytes/o.Lanes))
		k.writers = append(k.writers, &Writer{tree: k.Tree, journal: &k.journal, log: k.logs[lane], lane: uint16(lane)})
	}
	return k, k.load(ctx)
}

// Writer returns a lane's writer.
func (k *Maintainer) Writer(lane int) *Writer { return k.writers[lane] }

// Run does the work until ctx ends.
func (k *Maintainer) Run(ctx context.Context) {
	var work sync.WaitGroup
	work.Go(func() { k.runCheckpoints(ctx) })
	work.Go(func() { k.runRecounts(ctx) })
	work.Go(func() { k.runHistograms(ctx) })
	work.Wait()
}

func (k *Maintainer) load(ctx context.Context) error {
	for slot := range k.keys {
		k.keys[slot].init()
	}
	mark, rows, bad := k.readLeaves(ctx)
	if bad != nil && !errors.Is(bad, errLeaves) {
		return bad
	}
	next, err := k.replay(ctx)
	if err != nil && !errors.Is(err, errLeaves) {
		return err
	}
	if bad = errors.Join(bad, err); bad != nil {
		if !k.o.Store.Fresh() {
			k.o.Log.Info("building the Merkle tree from the cells", "because", bad)
		}
		if rows > 0 || next > 0 { // what was read from them is void
			for slot := range uint16(storage.Slots) {
				k.set(slot, &Summary{})
			}
		}
		if err := k.build(ctx); err != nil {
			return err
		}
	} else if mark == leavesOfMainDB {
		if err := k.countOtherDBs(ctx); err != nil {
			return err
		}
	}
	current := bad == nil && mark == leavesFormat
	k.journal.marked.Store(current)
	for _, w := range k.writers {
		w.next = next
		w.published.Store(next)
	}
	if !current {
		if err := k.checkpoint(); err != nil {
			k.o.Log.Warn("cannot save the Merkle tree yet", "err", err) // runCheckpoints tries again
		}
	}
	return nil
}

// readLeaves reads the rows of leaves, and returns their format and number. It returns
// errLeaves if the leaves have to be built from the cells.
func (k *Maintainer) readLeaves(ctx context.Context) (format byte, rows int, err error) {
	from, to := rowkey.LeavesRows()
	err = k.o.Store.Scan(ctx, from, to, 0, func(row, value []byte, _ error) (bool, error) {
		slot, mark, err := rowkey.ParseLeaves(row)
		switch {
		case err != nil:
			return false, fmt.Errorf("%w: %w", errLeaves, err)
		case mark:
			if len(value) == 1 && (value[0] == leavesFormat || value[0] == leavesOfMainDB) {
				format = value[0]
			}
			return format != 0, nil
		case format == 0:
			return false, nil
		}
		summary, err := decodeSummary(value)
		if err == nil {
			k.set(slot, &summary)
			rows++
		}
		return true, err
	})
	if err == nil && format == 0 {
		err = fmt.Errorf("%w: none are kept", errLeaves)
	}
	return format, rows, err
}

// replayed holds how new each replayed value of a slot is: 1 + the sequence number of the
// journal row that it came from, 0 for none.
type replayed [storage.Slots]struct {
	counts uint64
	keys   map[uint8]uint64 // by database
	bytes  uint64
	hash   [LeavesPerSlot]uint64
}

// replay applies the journals' entries to the leaves that were read from the rows. It
// returns a sequence number above all of them, even if it returns errLeaves. Entries of one
// slot may be in the journals of several lanes, if the number of lanes has changed. Each
// start continues above the numbers that it finds, so the entry with the highest number is
// the latest.
func (k *Maintainer) replay(ctx context.Context) (next uint64, err error) {
	var seen *replayed
	var bad error
	from, to := rowkey.JournalRows()
	err = k.o.Store.Scan(ctx, from, to, 0, func(row, value []byte, _ error) (bool, error) {
		_, seq, err := rowkey.ParseJournal(row)
		if err == nil {
			next = max(next, seq+1)
			k.journal.bytes.Add(int64(len(value)))
			if seen == nil {
				seen = new(replayed)
			}
			err = decodeEntries(value, func(e leafEntry) { k.replayEntry(seen, e, seq+1) })
		}
		if err != nil && bad == nil {
			bad = fmt.Errorf("%w: %w", errLeaves, err)
		}
		return true, nil
	})
	if err == nil {
		err = bad
	}
	return next, err
}

func (t *Tree) replayEntry(seen *replayed, e leafEntry, seq uint64) {
	s, last := &t.slots[e.slot], &seen[e.slot]
	s.unsaved.Store(true)
	if seq > last.hash[e.leaf] {
		last.hash[e.leaf] = seq
		t.setLeaf(e.slot, int(e.leaf), e.hash)
	}
	if e.counts && seq > last.counts {
		last.counts = seq
		t.setCounts(e.slot, e.cells, e.collectable)
		s.others.Store(e.others)
	}
	for _, d := range e.keys {
		if last.keys == nil {
			last.keys = map[uint8]uint64{}
		}
		if seq > last.keys[d.db] {
			last.keys[d.db] = seq
			t.ensureKeys(e.slot, d.db).reset(d.KeySummary)
		}
	}
	if e.sized && seq > last.bytes {
		last.bytes = seq
		t.setBytes(e.slot, e.bytes)
	}
}

// build fills empty leaves by reading all cells. Damaged rows are in no leaf until they are
// repaired.
func (k *Maintainer) build(ctx context.Context) error {
	from, to := rowkey.SlotRows(0, storage.Slots-1)
	var summary Summary
	at := uint16(0)
	err := k.o.Store.ScanOutlines(ctx, from, to, func(row, value []byte, damaged error) (bool, error) {
		slot, cell, err := storage.DecodeRow(row, value, damaged)
		if err != nil {
			k.o.Damaged(err)
			return true, nil
		}
		if slot != at {
			k.set(at, &summary)
			at, summary = slot, Summary{}
		}
		summary.Add(row, cell)
		return true, nil
	})
	k.set(at, &summary)
	return err
}

// countOtherDBs counts the keys outside database 0 by reading their cells.
func (k *Maintainer) countOtherDBs(ctx context.Context) error {
	for slot := range uint16(storage.Slots) {
		var found Summary
		if k.HasOtherDBs(slot) {
			from, to := rowkey.AppendSlotStart(nil, slot), rowkey.AppendDBStart(nil, slot, 0)
			err := k.o.Store.ScanOutlines(ctx, from, to, func(row, value []byte, damaged error) (bool, error) {
				if _, cell, err := storage.DecodeRow(row, value, damaged); err == nil {
					found.addKeys(rowkey.DBOfCell(row), lifetimeOf(cell, cell.End()).summary())
				} else {
					k.o.Damaged(err)
				}
				return true, nil
			})
			if err != nil {
				return err
			}
		}
		for db := range found.Keys {
			k.ensureKeys(slot, db)
		}
		for _, keys := range k.otherKeysOf(slot) {
			keys.reset(found.Keys[keys.db])
		}
	}
	return nil
}
