package storage

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// A batch that is applied without a sync passes three stages: the write-back buffer, the kernel
// (a flush of the log), and the disk (a sync). It survives the end of the process from the second
// stage on, and a power failure from the third.

// groupCommit moves batches to a stage. Concurrent callers share one flush or sync.
type groupCommit struct {
	reached atomic.Uint64 // so many of Store.buffered have reached the stage, at least
	turn    chan struct{} // a semaphore, held while batches are moved
}

// advance returns when the first n batches of Store.buffered have reached g's stage. move moves all batches there.
func (s *Store) advance(g *groupCommit, n uint64, move func() error) error {
	if g.reached.Load() >= n {
		return nil
	}
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	if g.reached.Load() >= n {
		return nil
	}
	all := s.buffered.Load()
	if err := move(); err != nil {
		return err
	}
	g.reached.Store(all) // only now, or a concurrent caller would return too early
	return nil
}

// Flush returns when the kernel has all batches that were applied without a sync, so that they survive
// the end of the process. It costs nothing if there has been none since the last Flush. Under [Always]
// it also syncs.
func (s *Store) Flush() error {
	if err := s.begin(); err != nil {
		return err
	}
	defer s.refs.release()
	return s.advance(&s.flushes, s.buffered.Load(), s.flushLog)
}

// Sync returns when all batches that were applied without a sync are on disk. It costs nothing if
// there has been none since the last Sync.
func (s *Store) Sync() error { return s.syncFirst(s.buffered.Load()) }

// syncFirst returns when the first n batches of s.buffered are on disk.
func (s *Store) syncFirst(n uint64) error {
	if err := s.begin(); err != nil {
		return err
	}
	defer s.refs.release()
	return s.advance(&s.syncs, n, s.syncLog)
}

// flushLog hands everything that has been applied to the kernel: see walFile.
func (s *Store) flushLog() error {
	if err := s.drain(); err != nil {
		return err
	}
	if err := engineOf(s).db.LogData(nil, pebble.Sync); err != nil {
		return s.fault.set("sync", err)
	}
	return s.fault.err()
}

// syncLog puts everything that has been applied on disk.
func (s *Store) syncLog() error {
	if err := s.flushLog(); err != nil {
		return err
	}
	return s.fsyncLog()
}

// fsyncLog completes a sync of Pebble. The earlier logs were synced when Pebble closed them.
func (s *Store) fsyncLog() error {
	if log := s.guard.wal.Load(); log != nil {
		if err := log.fsync(); err != nil {
			return s.fault.set("sync", err)
		}
	}
	return s.fault.err()
}

// setSynced stores one row, and returns when it is on disk with all that was applied before.
func (s *Store) setSynced(row, value []byte) error {
	if err := s.drain(); err != nil {
		return err
	}
	if err := engineOf(s).db.Set(row, value, pebble.Sync); err != nil {
		return err
	}
	return s.fsyncLog()
}

// Probe writes an empty entry to the log, and returns when the disk has synced it. If that
// takes long, the disk is slow or hangs.
func (s *Store) Probe() error {
	if err := s.beginWrite(); err != nil {
		return err
	}
	defer s.refs.release()
	return s.syncLog()
}
