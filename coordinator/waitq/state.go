package waitq

import "github.com/dynaring/dynaring/storage/version"

// Fingerprint identifies what a key holds at some time. It changes when the key is written, and
// when it expires. The zero Fingerprint is that of no state: it means "unknown".
type Fingerprint uint64

// Absent is the fingerprint of a key that does not exist, was deleted or has expired.
const Absent Fingerprint = 1

// FingerprintOf returns the fingerprint of a cell, or of its head, at a time in Unix ms.
func FingerprintOf(cell *version.Cell, now int64) Fingerprint {
	if cell == nil || cell.End() <= now {
		return Absent
	}
	return Fingerprint(cell.Digest()>>1 | 2) // it fits an integer reply
}

// State is what a wait queue needs to know of its key.
type State struct {
	Kind        version.Kind
	Len         int // elements
	Fingerprint Fingerprint
	Expiry      int64 // Unix ms at which the key expires; 0: it does not
}

// StateOf returns the state of a cell, or of its head, at a time in Unix ms.
func StateOf(cell *version.Cell, now int64) State {
	v, _ := cell.View(now)
	s := State{Kind: v.Kind, Len: v.Len(), Fingerprint: FingerprintOf(cell, now)}
	if s.Fingerprint != Absent && cell.End() != version.Forever {
		s.Expiry = cell.End()
	}
	return s
}
