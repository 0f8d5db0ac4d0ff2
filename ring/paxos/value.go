package paxos

import (
	"bytes"
	"cmp"
	"slices"
)

// MaxRecent is how many versions a value remembers. A proposer that has missed more cannot tell
// whether its change is among them.
const MaxRecent = 256

// Value is a version of the register. It is immutable. The zero value precedes the first version.
type Value struct {
	Version  uint64   // rises by one with every value
	Revision uint64   // rises by one with every value that has other Data than the one before
	Recent   []uint64 // the random ids of the latest versions; this version's is the last
	Voters   []uint64 // the actors that choose the next version, sorted
	Data     []byte
}

// Stamp identifies a value.
type Stamp struct{ Revision, Version, ID uint64 }

// Stamp returns the stamp of the value.
func (v Value) Stamp() Stamp {
	if len(v.Recent) == 0 {
		return Stamp{}
	}
	return Stamp{v.Revision, v.Version, v.Recent[len(v.Recent)-1]}
}

// Before reports whether o is the later value. The order is total, so that nodes converge even
// if the two sides of a partition have removed each other, and both have gone on.
func (s Stamp) Before(o Stamp) bool {
	return cmp.Or(cmp.Compare(s.Revision, o.Revision), cmp.Compare(s.Version, o.Version), cmp.Compare(s.ID, o.ID)) < 0
}

// successor returns the version after v.
func (v Value) successor(id uint64, voters []uint64, data []byte) Value {
	recent := v.Recent[max(0, len(v.Recent)+1-MaxRecent):]
	next := Value{v.Version + 1, v.Revision, append(slices.Clone(recent), id), voters, data}
	if !bytes.Equal(data, v.Data) {
		next.Revision++
	}
	return next
}
