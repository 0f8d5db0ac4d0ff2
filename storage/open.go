package storage

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/version"
)

// Files of a data directory beside Pebble's own. The format file is written
// first, so a directory without it is not ours. The clean file is there only
// between a clean stop and the next open; it names the actor that stopped and
// seals Pebble's logs (see seal.go). The copied file marks a checkpoint that has
// not been opened yet.
const (
	formatFile = "DYNARING"
	copiedFile = "COPIED"
	lockFile   = "LOCK" // Pebble's
	tempSuffix = ".tmp"

	maxMarkerBytes = 64 << 10
)

// Open opens the data directory o.Dir, which is made if it is absent or empty.
// It holds the directory until Close.
//
// Before anything can be written, Open checks the seal of a clean stop and
// removes it; if there was none, the incarnation of the directory's actor is
// raised, on disk, before Open returns (invariant: unique dots).
//
// Errors: ErrInUse, ErrForeign, ErrFormat, ErrDamaged, and those of the file
// system, all naming the directory.
func Open(o Options) (*Store, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := makeDir(o.FS, o.Dir); err != nil {
		return nil, fmt.Errorf("data directory %s: %w", o.Dir, err)
	}
	lock, err := lockDir(o)
	if err != nil {
		return nil, err
	}
	s, err := openLocked(o, lock)
	if isFull(err) {
		s, err = openToRead(o, lock, err)
	}
	if err != nil {
		err = errors.Join(err, lock.Close())
		return nil, fmt.Errorf("data directory %s: %w", o.Dir, err)
	}
	return s, nil
}

// lockDir takes the lock that keeps other processes out.
func lockDir(o Options) (*pebble.Lock, error) {
	lock, err := pebble.LockDirectory(o.Dir, o.FS)
	if err == nil {
		return lock, nil
	}
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		return nil, fmt.Errorf("data directory %s: %w", o.Dir, err)
	}
	return nil, fmt.Errorf("%w: %s cannot be locked (%w); stop the other node, or give this one its own --data-dir", ErrInUse, o.Dir, err)
}

// openLocked opens the directory of which the caller holds the lock.
func openLocked(o Options, lock *pebble.Lock) (_ *Store, err error) {
	s := newStore(o)
	s.lock = lock
	s.space.reserve.find()
	err = hasRoom(o.FS, o.Dir, minReserve)
	for err != nil && s.space.reserve.release() {
		err = hasRoom(o.FS, o.Dir, minReserve)
	}
	if err != nil {
		return nil, err // before anything has changed
	}
	if err := s.loadFormat(); err != nil {
		return nil, err
	}
	stopped, err := takeSeal(o.FS, o.Dir)
	if err == nil {
		err = s.files.scan()
	}
	if err == nil {
		err = s.openPebble(o, lock)
	}
	if err == nil && s.Format() < formatPrevious {
		// From here on an older program would consider rows damaged.
		err = s.writeFormat(Format)
	}
	if err == nil {
		err = s.loadIdentity(stopped)
	}
	if err == nil {
		err = s.loadFloors()
	}
	if err = asDamage(err); errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w; %s", err, adviceDamaged)
	}
	if fault := s.fault.err(); fault != nil {
		err = fault // the first error says more than what followed from it
	}
	if err != nil {
		if s.db != nil {
			err = errors.Join(err, s.db.Close())
		}
		return nil, err
	}
	s.space.work = s.work
	s.space.check()
	s.guard.impatient.Store(false)
	s.fault.opened.Store(true)
	s.fault.tell() // in case background work failed just now
	return s, nil
}

// openPebble opens the database twice. The first time only puts what the log holds into tables,
// without compactions. Otherwise Pebble would begin to compact these tables before it has
// opened everything, and the compaction would panic if the rest of Open failed.
func (s *Store) openPebble(o Options, lock *pebble.Lock) (err error) {
	cache := pebble.NewCache(o.CacheBytes)
	defer cache.Unref() // Pebble holds its own reference
	po := s.pebbleOptions(o, cache, lock)
	po.DisableAutomaticCompactions = true
	db, err := pebble.Open(o.Dir, po)
	if err == nil {
		err = db.Close()
	}
	if err != nil {
		return err
	}
	po = s.pebbleOptions(o, cache, lock)
	if s.db, err = pebble.Open(o.Dir, po); err != nil {
		return err
	}
	po.EnsureDefaults()
	s.tableOptions = po.MakeWriterOptions(0, s.db.TableFormat())
	return nil
}

// loadIdentity finds the actor under which this opening mints, and stores it
// before anybody can mint.
func (s *Store) loadIdentity(stopped string) error {
	mark, err := readMarker(s.fs, s.dir, copiedFile)
	if err != nil {
		return err
	}
	copied := mark != nil || s.renew
	id, found, err := s.readIdentity()
	s.unrecorded = id.unrecorded
	actor := id.Actor
	switch {
	case err != nil:
		return err
	case !found, copied:
		// A copy mints as somebody else: the original may be alive.
		s.fresh = !found
		actor = version.Actor{ID: newActorID()}
	case stopped == actor.String():
		if !id.older {
			s.setActor(actor)
			return nil
		}
	default:
		actor.Inc++
		s.logger.Warn("the last stop was not clean: this node goes on from its log, and numbers new writes under another name", "actor", actor)
	}
	if err := s.writeIdentity(actor); err != nil {
		return err
	}
	s.setActor(actor)
	s.copied = copied
	_, err = takeMarker(s.fs, s.dir, copiedFile)
	return err
}

func (s *Store) setActor(a version.Actor) {
	s.actorID = a.ID
	s.incarnation.Store(a.Inc)
}

// identity is the content of the directory's one identity row:
//
//	id (8, big endian), incarnation (4), unrecorded (4)
//
// The last one is missing if a program that knew no records wrote the row.
type identity struct {
	version.Actor        // that last opened the directory
	unrecorded    uint32 // the last incarnation that wrote rows without records
	older         bool   // unrecorded is not stored yet
}

func (s *Store) readIdentity() (id identity, found bool, err error) {
	v, _, err := s.read([]byte{kindIdentity})
	if err != nil || v == nil {
		return id, false, err
	}
	if len(v) != 12 && len(v) != 16 {
		return id, false, fmt.Errorf("%w: the identity has %d bytes", ErrForeign, len(v))
	}
	id.ID = binary.BigEndian.Uint64(v)
	id.Inc = binary.BigEndian.Uint32(v[8:])
	if id.unrecorded, id.older = id.Inc, len(v) == 12; !id.older {
		id.unrecorded = binary.BigEndian.Uint32(v[12:])
	}
	return id, true, nil
}

// writeIdentity stores actor durably.
func (s *Store) writeIdentity(actor version.Actor) error {
	v := binary.BigEndian.AppendUint64(nil, actor.ID)
	v = binary.BigEndian.AppendUint32(v, actor.Inc)
	v = binary.BigEndian.AppendUint32(v, s.unrecorded)
	if err := s.db.Set([]byte{kindIdentity}, v, pebble.Sync); err != nil {
		return err
	}
	return s.fault.err()
}

// newActorID returns 64 random bits, never 0.
func newActorID() uint64 {
	for {
		var b [8]byte
		rand.Read(b[:]) // never fails
		if id := binary.BigEndian.Uint64(b[:]); id != 0 {
			return id
		}
	}
}

// makeDir makes dir and syncs the directories that hold the new names.
func makeDir(fsys vfs.FS, dir string) error {
	var parents []string
	for path := dir; ; path = fsys.PathDir(path) {
		if _, err := fsys.Stat(path); err == nil || fsys.PathDir(path) == path {
			break
		}
		parents = append(parents, fsys.PathDir(path))
	}
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := syncDir(fsys, parent); err != nil {
			return err
		}
	}
	return nil
}

func syncDir(fsys vfs.FS, dir string) error {
	d, err := fsys.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// readMarker returns a small file's content, nil if there is none.
func readMarker(fsys vfs.FS, dir, name string) ([]byte, error) {
	f, err := fsys.Open(fsys.PathJoin(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.LimitReader(f, maxMarkerBytes))
	return content, errors.Join(err, f.Close())
}

// takeMarker removes a small file durably and returns its content, nil if there
// was none.
func takeMarker(fsys vfs.FS, dir, name string) ([]byte, error) {
	content, err := readMarker(fsys, dir, name)
	if err != nil || content == nil {
		return nil, err
	}
	if err := fsys.Remove(fsys.PathJoin(dir, name)); err != nil {
		return nil, err
	}
	return content, syncDir(fsys, dir)
}

// writeMarker writes a small file durably, whole or not at all.
func writeMarker(fsys vfs.FS, dir, name, content string) error {
	temp := fsys.PathJoin(dir, name+tempSuffix)
	f, err := fsys.Create(temp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, content)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(temp, fsys.PathJoin(dir, name)); err != nil {
		return err
	}
	return syncDir(fsys, dir)
}
