package storage

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Opening a directory writes to it: what is only in the log goes into tables, and there are new logs. Where
// the disk has no room even for that, the directory is opened for reading alone: nothing is changed,
// and all writes are refused. Once there is room, Run ends with ErrReopen.

// openToRead opens for reading what openLocked had no room for; full is its error.
func openToRead(o Options, lock *pebble.Lock, full error) (_ *Store, err error) {
	copied, err := readMarker(o.FS, o.Dir, copiedFile)
	if err != nil || copied != nil || o.Renew { // a copy must not act as its original
		return nil, errors.Join(full, err)
	}
	s, err := readOnly(o, lock)
	if err != nil {
		return nil, full // there is nothing to read yet
	}
	if err := s.loadFormat(); err != nil {
		return nil, errors.Join(err, s.db.Close())
	}
	s.lock, s.toRead = lock, true
	id, found, err := s.readIdentity()
	if err == nil && found {
		err = errors.Join(s.loadFloors(), s.files.scan())
	}
	if err != nil || !found {
		return nil, errors.Join(full, err, s.db.Close())
	}
	s.unrecorded = id.unrecorded
	s.setActor(id.Actor)
	s.space.waiters.Add(1) // for good: not even deletes are taken
	s.space.check()
	s.guard.impatient.Store(false)
	s.fault.opened.Store(true)
	s.logger.Error("the disk is so full that this node can only be read; it takes writes again, by itself, when there is room", "dir", s.dir)
	return s, nil
}

// beginWrite is begin for a change that batches do not make.
func (s *Store) beginWrite() error {
	if s.toRead {
		return s.space.err(true)
	}
	return s.begin()
}

// canReopen reports whether there is room to open the directory as usual.
func (s *Store) canReopen() bool {
	if !s.toRead {
		return false
	}
	need := s.db.Metrics().MemTable.Size + max(s.space.last()/4, minReserve)
	free, known := s.space.available()
	return (!known || free >= need) && hasRoom(s.fs, s.dir, int64(need)) == nil
}

// hasRoom returns an error if there is no room for n more bytes, on the disk or in a quota.
func hasRoom(fsys vfs.FS, dir string, n int64) error {
	temp := fsys.PathJoin(dir, formatFile+tempSuffix)
	f, err := fsys.Create(temp, vfs.WriteCategoryUnspecified)
	if err == nil {
		err = errors.Join(f.Preallocate(0, n), f.Close(), fsys.Remove(temp))
	}
	if isFull(err) {
		return fmt.Errorf("%w; %s", err, adviceFull)
	}
	return nil // any other error comes again
}
