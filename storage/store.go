package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/version"
)

// Slots is the number of slots, as in Redis Cluster. Each has a floor (see Store.Floor).
const Slots = 16384

// syncEvery is how often Run syncs what was applied without a sync, and looks
// at the free space and the files.
const syncEvery = time.Second

// Store is an open data directory. It may be used concurrently.
type Store struct {
	dir          string
	fs           vfs.FS
	logger       *slog.Logger
	durability   Durability
	reclaimAfter time.Duration // Options.Reclaim

	db    *pebble.DB
	lock  *pebble.Lock
	guard *guardFS
	files inventory
	fault fault
	space space
	gate  gate

	format      atomic.Int32 // as on disk
	actorID     uint64
	incarnation atomic.Uint32 // as on disk
	raising     chan struct{} // holds a token while an incarnation is on its way to the disk
	unrecorded  uint32        // the last incarnation that wrote rows without records
	fresh       bool
	renew       bool // Options.Renew
	copied      bool
	toRead      bool // see toread.go

	tableOptions sstable.WriterOptions

	marks    marks
	reads    readCounts
	counts   garbageCounts        // for the vacuum
	garbage  atomic.Int64         // bytes of rows that were replaced or deleted since a full disk was last compacted
	written  atomic.Int64         // bytes of all batches
	unsynced atomic.Bool          // something was applied without a sync since the last one
	stalls   atomic.Uint64        // times that writes had to wait for flushes or compactions
	batches  sync.Pool            // of *Batch
	tables   atomic.Uint64        // made since Open
	floors   [Slots]atomic.Uint64 // as stored, or about to be
}

// newStore returns a store that is not open yet.
func newStore(o Options) *Store {
	s := &Store{dir: o.Dir, fs: o.FS, logger: o.Logger, durability: o.Durability, renew: o.Renew, reclaimAfter: o.Reclaim}
	s.fault.dir, s.fault.logger, s.fault.onFatal = o.Dir, o.Logger, o.OnFatal
	s.files.fs, s.files.dir, s.files.files = o.FS, o.Dir, map[string]uint64{}
	s.fault.files = &s.files
	s.space.fs, s.space.dir, s.space.need, s.space.logger = o.FS, o.Dir, o.MinFreeBytes, o.Logger
	s.space.reserve = reserve{fs: o.FS, dir: o.Dir, part: s.space.last() / reserveParts, turn: make(chan struct{}, 1)}
	s.gate.empty = make(chan struct{})
	s.raising = make(chan struct{}, 1)
	s.guard = &guardFS{FS: o.FS, dir: o.Dir, fault: &s.fault, space: &s.space, files: &s.files, shadow: vfs.NewMem()}
	s.guard.impatient.Store(true) // until it is open
	s.batches.New = func() any { return new(Batch) }
	return s
}

// Close syncs everything, closes the directory and then, if nothing has failed,
// leaves the marker of a clean stop. Calls that are under way are waited for;
// commits may still be waited on afterwards. A second Close does nothing.
func (s *Store) Close() error {
	s.guard.impatient.Store(true)
	if !s.gate.shut() {
		return nil
	}
	s.verifyFiles() // a directory that lacks files must not get the marker
	err := s.db.Close()
	if fault := s.fault.err(); fault != nil {
		err = fault
	}
	if err == nil && !s.toRead {
		err = leaveSeal(s.fs, s.dir, s.Actor().String())
		for isFull(err) && s.space.reserve.release() {
			err = leaveSeal(s.fs, s.dir, s.Actor().String())
		}
		s.space.reserve.keep(s.space.available()) // for the next start
	}
	if err := errors.Join(err, s.lock.Close()); err != nil {
		return fmt.Errorf("closing data directory %s: %w", s.dir, err)
	}
	return nil
}

// Hurry ends the wait of writes for a full disk, as Close does. They fail, and with them the store.
func (s *Store) Hurry() { s.guard.impatient.Store(true) }

// Run syncs batches that were applied without a sync, watches the free space, and verifies that
// the files are still there, once a second, until ctx is done or the store closed (nil), or the
// store has failed (ErrFailed). See ErrReopen, too.
func (s *Store) Run(ctx context.Context) error {
	var reclaiming sync.WaitGroup
	defer reclaiming.Wait()
	ctx, end := context.WithCancel(ctx)
	defer end()
	if !s.toRead {
		reclaiming.Go(func() { s.reclaim(ctx) })
	}
	tick := time.NewTicker(syncEvery)
	defer tick.Stop()
	for {
		if s.verifyFiles(); s.fault.err() != nil {
			return s.fault.err()
		}
		if s.space.check(); s.canReopen() {
			return ErrReopen
		}
		switch err := s.Sync(); {
		case errors.Is(err, ErrClosed):
			return nil
		case err != nil:
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// Sync puts everything that has been applied on disk. It costs nothing if all
// of it was applied with a sync.
func (s *Store) Sync() error {
	if err := s.begin(); err != nil {
		return err
	}
	defer s.gate.leave()
	if !s.unsynced.Swap(false) {
		return nil
	}
	return s.syncLog()
}

// syncLog puts everything that has been applied on disk.
func (s *Store) syncLog() error {
	if err := s.db.LogData(nil, pebble.Sync); err != nil {
		return s.fault.set("sync", err)
	}
	return s.fault.err()
}

// Probe writes to the log for no other purpose, and returns when the disk has synced that. If
// it takes long, the disk is slow or hangs.
func (s *Store) Probe() error {
	if err := s.beginWrite(); err != nil {
		return err
	}
	defer s.gate.leave()
	return s.syncLog()
}

// Actor is the actor under which dots are minted now: the directory's random id
// and its incarnation, which counts unclean stops and calls of NextIncarnation.
func (s *Store) Actor() version.Actor {
	return version.Actor{ID: s.actorID, Inc: s.incarnation.Load()}
}

// Unrecorded is the last actor that wrote rows without records (see Minted). Their cells show
// all dots that it minted there while it was in use.
func (s *Store) Unrecorded() version.Actor {
	return version.Actor{ID: s.actorID, Inc: s.unrecorded}
}

// NextIncarnation raises the incarnation of the directory's actor, durably, and returns the
// actor that Actor answers from then on. It is for a replica that can no longer tell how far
// the counters of the present actor have come (invariant: unique dots).
func (s *Store) NextIncarnation() (version.Actor, error) { return s.raise(1) }

// apart bounds how far SeparateIncarnation goes on.
const apart = 1 << 16

// SeparateIncarnation is NextIncarnation where a copy of the directory may do the same: the two will
// hardly ever get the same incarnation.
func (s *Store) SeparateIncarnation() (version.Actor, error) {
	if s.incarnation.Load() > math.MaxUint32/2 {
		return s.raise(1) // tens of thousands of starts on a directory: its numbers must not run out
	}
	return s.raise(2 + rand.Uint32N(apart))
}

// raise raises the incarnation by so much.
func (s *Store) raise(by uint32) (version.Actor, error) {
	if err := s.beginWrite(); err != nil {
		return version.Actor{}, err
	}
	defer s.gate.leave()
	s.raising <- struct{}{} // two at once could reach the disk in the wrong order
	defer func() { <-s.raising }()
	next := s.Actor()
	next.Inc += by
	if err := s.writeIdentity(next); err != nil {
		return version.Actor{}, s.fault.set("store the incarnation", err)
	}
	s.incarnation.Store(next.Inc)
	return next, nil
}

// Birth tells the data directory from its copies; "" if the file system cannot tell. Now and then it
// changes without a copy, as when the directory gets another owner.
func (s *Store) Birth() string {
	info, err := s.fs.Stat(s.fs.PathJoin(s.dir, formatFile))
	if err != nil {
		return ""
	}
	return birth(info)
}

// Fresh reports whether the directory was made by this Open.
func (s *Store) Fresh() bool { return s.fresh }

// Copied reports whether this Open found a copy that Checkpoint made, or was told that the directory
// is an old copy. Others may have deleted since what it has.
func (s *Store) Copied() bool { return s.copied }

// Durability returns the mode that the store was opened with.
func (s *Store) Durability() Durability { return s.durability }

// Refuses returns the error with which batches are refused now: ErrFailed,
// ErrDiskFull, or nil.
func (s *Store) Refuses() error {
	if err := s.fault.err(); err != nil {
		return err
	}
	return s.space.err(false)
}

// Floor returns the counter at or below which this actor may not mint in slot:
// what Batch.SetFloor has raised it to, 0 if never.
func (s *Store) Floor(slot uint16) uint64 { return s.floors[slot%Slots].Load() }

// raiseFloor raises a floor in memory.
func (s *Store) raiseFloor(f slotFloor) {
	floor := &s.floors[f.slot%Slots]
	for old := floor.Load(); old < f.counter; old = floor.Load() {
		if floor.CompareAndSwap(old, f.counter) {
			return
		}
	}
}

// loadFloors reads all floors.
func (s *Store) loadFloors() error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{kindFloor}, UpperBound: []byte{kindFloor + 1}})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		row, value := it.Key(), it.Value()
		if len(row) != rowHeader || len(value) != 8 {
			return errors.Join(fmt.Errorf("%w: bad floor row %x", ErrForeign, row), it.Close())
		}
		s.raiseFloor(slotFloor{binary.BigEndian.Uint16(row[1:]), binary.BigEndian.Uint64(value)})
	}
	return errors.Join(it.Error(), it.Close())
}
