package storage

// Purpose is what a write is for. It decides how much of a full disk's last space the write may take. Each purpose
// leaves some to all later ones, so work that frees space never waits for work that does not (invariant: no dead end).
//
// The numbers of Growth, Drain and Shrink are a part of the peer protocol.
type Purpose uint8

const (
	// Growth adds data. A full disk refuses it.
	Growth Purpose = iota
	// Upkeep is a script that removes something and adds a little, like one that pauses a queue. It may be a producer's.
	Upkeep
	// CatchUp adds what other replicas have, and a command has to see at this one.
	CatchUp
	// Drain is a transaction that removes an element and adds a little, as the worker of a queue does.
	Drain
	// Shrink is a script that adds values, but no more than it removes. It is the way out once Drain's space is used up.
	Shrink
	// Expired adds a key that has expired, which is collected only when all its owners have it.
	Expired
	// Delete replaces data by tombstones.
	Delete
	// Drop removes rows, and leaves no tombstones.
	Drop
)

// floor returns how many bytes a write for any purpose but Growth has to leave free. What may stay for good leaves
// half of the working space, so that compactions go on.
func (w *space) floor(p Purpose) uint64 {
	eighth := w.reserveBytes() / reserveParts
	switch p {
	case Upkeep:
		return w.minFree + w.working.Load()/2
	case CatchUp:
		return w.minFree + w.working.Load()/2 - eighth/2
	case Drain:
		return w.minFree + w.working.Load()/2 - 2*eighth
	case Shrink:
		return w.minFree + w.working.Load()/4 - 3*eighth
	case Expired:
		return 5 * eighth
	case Delete:
		return 4 * eighth
	}
	return 3 * eighth
}

// admits reports whether a disk that is full takes n bytes for a purpose.
func (w *space) admits(full *DiskFullError, p Purpose, n int) bool {
	return p != Growth && !full.waiting && full.room >= w.floor(p)+uint64(n)
}

// Admit returns the [DiskFullError] that refuses n bytes for a purpose now, or nil.
func (s *Store) Admit(p Purpose, n int) error { return s.space.err(p, n) }

// IsFull reports whether the disk was full at its last check. Unlike Admit, it never asks the file system.
func (s *Store) IsFull() bool { return s.space.full.Load() != nil }

// largeShare: from this fraction (1/n) of the reserve on, a few writes could use it up before the disk counts as full.
const largeShare = 16

// AdmitLarge returns a [DiskFullError] if so many copies of a large write of n bytes would use up the reserve,
// whether or not the disk is full now. A batch has two copies for a while: in the log, and in a table.
func (s *Store) AdmitLarge(n, copies int) error { return s.space.admitLarge(Growth, n, copies) }

func (w *space) admitLarge(p Purpose, n, copies int) error {
	if uint64(n) < w.reserveBytes()/largeShare || w.minFree == 0 {
		return nil
	}
	floor := w.floor(Drop)
	if p >= Delete { // it has to leave only the space with which its log is retired
		floor = w.reserveBytes() / reserveParts
	}
	held := w.reserve.held.Load()
	free, known := w.available()
	if need := floor + uint64(n*copies); known && free+held < need {
		return &DiskFullError{Dir: w.dir, Free: free, Need: need - held, write: uint64(n)}
	}
	return nil
}
