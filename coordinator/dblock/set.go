package dblock

import (
	"math"
	"math/bits"

	"github.com/dynaring/dynaring/replica/wire"
)

// databases is how many databases there can be.
const databases = math.MaxUint8 + 1

// Set is a set of databases. The zero value is empty.
type Set [databases / 64]uint64

// SetOf returns dbs as a Set.
func SetOf(dbs wire.DBs) (s Set) {
	for db := range databases {
		if dbs.Has(uint8(db)) {
			s.Add(uint8(db))
		}
	}
	return s
}

// Add adds a database.
func (s *Set) Add(db uint8) { s[db/64] |= 1 << (db % 64) }

// Has reports whether a database is in the set.
func (s *Set) Has(db uint8) bool { return s[db/64]&(1<<(db%64)) != 0 }

// IsEmpty reports whether the set has no database.
func (s *Set) IsEmpty() bool { return s[0]|s[1]|s[2]|s[3] == 0 }

// Union returns the databases of both sets.
func (s Set) Union(other Set) Set {
	for i := range s {
		s[i] |= other[i]
	}
	return s
}

// First returns the lowest database of a set that is not empty.
func (s *Set) First() uint8 {
	for db := range s.all {
		return db
	}
	return 0
}

func (s *Set) overlaps(other *Set) bool {
	return s[0]&other[0]|s[1]&other[1]|s[2]&other[2]|s[3]&other[3] != 0
}

func (s *Set) all(yield func(db uint8) bool) {
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			if !yield(uint8(64*i + bits.TrailingZeros64(word))) {
				return
			}
		}
	}
}
