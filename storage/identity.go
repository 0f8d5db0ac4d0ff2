package storage

import (
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// loadIdentity determines the actor under which this Open mints dots, and stores it before
// anybody can mint. stopped is the actor in the marker of a clean stop, "" after a crash.
func (s *Store) loadIdentity(stopped string) error {
	mark, err := readMarker(s.fs, s.dir, copiedFile)
	if err != nil {
		return err
	}
	copied := mark != nil || s.newActor
	id, found, err := s.readIdentity()
	s.legacyInc = id.legacyInc
	actor := id.Actor
	switch {
	case err != nil:
		return err
	case !found, copied:
		// A copy gets a new actor, because the original may still be running.
		s.fresh = !found
		actor = vclock.Actor{ID: newActorID()}
	case stopped == actor.String():
		if !id.noLegacyInc {
			s.setActor(actor)
			return nil
		}
	default:
		actor.Inc++
		s.logger.Warn("the last stop was not clean: recovered from the write-ahead log, under a new incarnation", "actor", actor)
	}
	if err := s.writeIdentity(actor); err != nil {
		return err
	}
	s.setActor(actor)
	s.copied = copied
	_, err = consumeMarker(s.fs, s.dir, copiedFile)
	return err
}

func (s *Store) setActor(a vclock.Actor) {
	s.actorID = a.ID
	s.incarnation.Store(a.Inc)
}

// identity is the content of the directory's one identity row:
//
//	id (8, big endian), incarnation (4), legacy incarnation (4)
//
// The last field is missing in format 2.
type identity struct {
	vclock.Actor        // that last opened the directory
	legacyInc    uint32 // the last incarnation that wrote rows without high-water marks
	noLegacyInc  bool   // legacyInc is not stored yet
}

func (s *Store) readIdentity() (id identity, found bool, err error) {
	v, _, err := s.read([]byte{rowkey.KindIdentity})
	if err != nil || v == nil {
		return id, false, err
	}
	if len(v) != 12 && len(v) != 16 {
		return id, false, fmt.Errorf("%w: the identity has %d bytes", ErrForeign, len(v))
	}
	id.ID = binary.BigEndian.Uint64(v)
	id.Inc = binary.BigEndian.Uint32(v[8:])
	if id.legacyInc, id.noLegacyInc = id.Inc, len(v) == 12; !id.noLegacyInc {
		id.legacyInc = binary.BigEndian.Uint32(v[12:])
	}
	return id, true, nil
}

// writeIdentity stores actor durably.
func (s *Store) writeIdentity(actor vclock.Actor) error {
	v := binary.BigEndian.AppendUint64(nil, actor.ID)
	v = binary.BigEndian.AppendUint32(v, actor.Inc)
	v = binary.BigEndian.AppendUint32(v, s.legacyInc)
	if err := s.setSynced([]byte{rowkey.KindIdentity}, v); err != nil {
		return err
	}
	return s.fault.err()
}

// newActorID returns 64 random bits, never 0.
func newActorID() uint64 {
	for {
		var b [8]byte
		crand.Read(b[:]) // never fails
		if id := binary.BigEndian.Uint64(b[:]); id != 0 {
			return id
		}
	}
}

// Actor is the actor under which dots are minted now: the directory's random id
// and its incarnation, which counts unclean stops and calls of NextIncarnation.
func (s *Store) Actor() vclock.Actor {
	return vclock.Actor{ID: s.actorID, Inc: s.incarnation.Load()}
}

// LegacyActor is the last actor that wrote rows without high-water marks (format 2). The cell
// of such a row shows every dot that this actor minted for it.
func (s *Store) LegacyActor() vclock.Actor {
	return vclock.Actor{ID: s.actorID, Inc: s.legacyInc}
}

// NextIncarnation durably raises the incarnation of the directory's actor, and returns the new
// actor. It is for a replica that no longer knows the highest counters of the current actor
// (invariant: unique dots).
func (s *Store) NextIncarnation() (vclock.Actor, error) { return s.raiseIncarnation(1) }

// retiredIncarnations has, for each slot, the first incarnation that may mint in it. It need not be stored: an
// unclean stop begins a new incarnation anyway, and Close begins one if it has to.
type retiredIncarnations struct {
	inSlot    [Slots]atomic.Uint32
	inAnySlot atomic.Uint32
}

// RetireIncarnation is NextIncarnation for one slot, deferred until the replica mints there again. Mostly it never
// does, because the slot has moved away, and then the clocks of its other keys get no further entry. Nothing may
// mint in the slot meanwhile.
func (s *Store) RetireIncarnation(slot uint16) {
	next := s.Actor().Inc + 1
	s.retired.inSlot[slot].Store(next)
	for old := s.retired.inAnySlot.Load(); old < next && !s.retired.inAnySlot.CompareAndSwap(old, next); {
		old = s.retired.inAnySlot.Load()
	}
}

// ActorFor returns an actor that may mint in a slot: a, unless its incarnation is retired there.
func (s *Store) ActorFor(slot uint16, a vclock.Actor) (vclock.Actor, error) {
	first := s.retired.inSlot[slot].Load()
	if a.Inc >= first {
		return a, nil
	}
	if a = s.Actor(); a.Inc >= first {
		return a, nil
	}
	return s.NextIncarnation()
}

// maxIncarnationJump bounds the random step of SeparateIncarnation.
const maxIncarnationJump = 1 << 16

// SeparateIncarnation is NextIncarnation with a random step, for when a copy of the directory
// may do the same. The two will hardly ever get the same incarnation.
func (s *Store) SeparateIncarnation() (vclock.Actor, error) {
	if s.incarnation.Load() > math.MaxUint32/2 {
		return s.raiseIncarnation(1) // tens of thousands of starts on a directory: its numbers must not run out
	}
	return s.raiseIncarnation(2 + rand.Uint32N(maxIncarnationJump))
}

// raiseIncarnation durably raises the incarnation by the given step.
func (s *Store) raiseIncarnation(by uint32) (vclock.Actor, error) {
	if err := s.beginWrite(); err != nil {
		return vclock.Actor{}, err
	}
	defer s.refs.release()
	s.raising <- struct{}{} // two at once could reach the disk in the wrong order
	defer func() { <-s.raising }()
	next := s.Actor()
	next.Inc += by
	if err := s.writeIdentity(next); err != nil {
		return vclock.Actor{}, s.fault.set("store the incarnation", err)
	}
	s.incarnation.Store(next.Inc)
	return next, nil
}

// Fingerprint returns a text that distinguishes the data directory from its copies; "" if the file
// system cannot. It may also change without a copy, as when the directory gets another owner.
func (s *Store) Fingerprint() string {
	info, err := s.fs.Stat(s.fs.PathJoin(s.dir, formatFile))
	if err != nil {
		return ""
	}
	return fingerprint(info)
}

// Fresh reports whether the directory was made by this Open.
func (s *Store) Fresh() bool { return s.fresh }

// Copied reports whether this Open found a copy that Checkpoint made, or was told that the
// directory is an old copy. The copy may hold data that the cluster has deleted since.
func (s *Store) Copied() bool { return s.copied }

// Floor returns the counter at or below which this actor may not mint in slot:
// what Batch.SetFloor has raised it to, 0 if never.
func (s *Store) Floor(slot uint16) uint64 { return s.floors[slot%Slots].Load() }

// HighestFloor returns the highest floor of any slot.
func (s *Store) HighestFloor() uint64 { return s.highestFloor.Load() }

// raiseFloor raises a floor in memory.
func (s *Store) raiseFloor(f slotFloor) {
	for _, floor := range [...]*atomic.Uint64{&s.highestFloor, &s.floors[f.slot%Slots]} {
		for old := floor.Load(); old < f.counter && !floor.CompareAndSwap(old, f.counter); {
			old = floor.Load()
		}
	}
}

// loadFloors reads all floors.
func (s *Store) loadFloors() error {
	it, err := engineOf(s).db.NewIter(&pebble.IterOptions{LowerBound: []byte{rowkey.KindFloor}, UpperBound: []byte{rowkey.KindFloor + 1}})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		row, value := it.Key(), it.Value()
		if len(row) != rowkey.HeaderLen || len(value) != 8 {
			return errors.Join(fmt.Errorf("%w: bad floor row %x", ErrForeign, row), it.Close())
		}
		s.raiseFloor(slotFloor{binary.BigEndian.Uint16(row[1:]), binary.BigEndian.Uint64(value)})
	}
	return errors.Join(it.Error(), it.Close())
}
