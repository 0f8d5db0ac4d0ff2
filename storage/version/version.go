package version

import (
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Flags mark a version.
type Flags uint8

// Tombstone marks a version without a value: a delete.
const Tombstone Flags = 1

// Version is the result of one write. Dot and Past are its dotted version vector. It stays in
// the cell, as a sibling, until a write that has seen it replaces it.
type Version struct {
	Dot    vclock.Dot
	Past   vclock.DotSet // the causal past: the dots that the writer had seen, without Dot
	Time   hlc.Timestamp // when the write was coordinated
	Flags  Flags
	Rule   Rule
	page   uint16 // in an excerpt: where Value begins, in pages
	length uint32 // in an excerpt: of the whole value; else 0
	Expiry int64  // Unix ms from which the version is a tombstone; 0: never
	// Renewed is when an expiry alone was last changed (renewal.go); 0: never. Time is not changed by that.
	Renewed hlc.Timestamp
	Seen    []SeenContribution // the counter contributions that the writer had seen, sorted by actor
	Value   []byte             // nil in a tombstone, or where it was dropped
}

// Dead reports whether v is a tombstone at the Unix time now, in ms. An expired version becomes
// one on every node without any message.
func (v *Version) Dead(now int64) bool {
	return v.Flags&Tombstone != 0 || v.expired(now)
}

func (v *Version) expired(now int64) bool { return v.Expiry != 0 && now >= v.Expiry }

// Clock returns the version's vector clock: its past and its dot.
func (v *Version) Clock() vclock.DotSet {
	if v.isBareRenewal() {
		return nil
	}
	return v.Past.With(v.Dot, v.Time)
}

// newer is the last-writer-wins order: by timestamp, and then by dot.
func (v *Version) newer(w *Version) bool {
	if v.Time != w.Time {
		return v.Time > w.Time
	}
	return v.Dot.Compare(w.Dot) > 0
}
