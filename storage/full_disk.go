package storage

import "github.com/dynaring/dynaring/storage/fulldisk"

// This file asks package fulldisk whether the disk, as space.go has measured it, has room for a write.

// IsFull reports whether the disk was full at its last check. Unlike Admit, it never asks the file system.
func (s *Store) IsFull() bool { return s.space.full.Load() != nil }

// Admit returns the [DiskFullError] that refuses n bytes for a purpose now, or nil.
func (s *Store) Admit(p fulldisk.Purpose, n int) error { return s.space.err(p, n) }

// AdmitBatch is the check of [Store.Apply] for a batch of some purpose. It may wait for compactions to free space.
func (s *Store) AdmitBatch(p fulldisk.Purpose) error { return s.space.admit(p) }

// FirstAdmitted returns [fulldisk.Disk.FirstWithRoom], and the error that refuses the earlier purposes.
func (s *Store) FirstAdmitted() (_ fulldisk.Purpose, refusal error) {
	refusal = s.space.err(fulldisk.Growth, 0)
	if full, ok := refusal.(*DiskFullError); ok {
		return full.disk.FirstWithRoom(), refusal
	}
	return fulldisk.Growth, nil
}

// AdmitLarge returns a [DiskFullError] if so many copies of a large write of n bytes would use up the reserve,
// whether or not the disk is full now.
func (s *Store) AdmitLarge(n, copies int) error {
	return s.space.admitLarge(fulldisk.Growth, n, copies)
}

func (w *space) admitLarge(p fulldisk.Purpose, n, copies int) error {
	need := w.limits().NeedOfLarge(p, n, copies)
	if need == 0 {
		return nil
	}
	held := w.reserve.held.Load()
	if free, known := w.available(); known && free+held < need {
		return &DiskFullError{Dir: w.dir, Free: free, Need: need - held, write: uint64(n)}
	}
	return nil
}

// limits describes the disk, apart from its free space.
func (w *space) limits() fulldisk.Disk {
	return fulldisk.Disk{MinFree: w.minFree, Reserve: w.reserveBytes(), Working: w.working.Load()}
}
