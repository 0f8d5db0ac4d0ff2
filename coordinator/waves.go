package coordinator

import "hash/maphash"

// scheduler divides a pipeline's calls into waves, which run one after the other, so that calls
// on one key keep their order. The groups of a wave run concurrently, each in its own order. So
// two calls on one key share a wave if they are in the same group, or if neither writes.
//
// The scheduler is an open-addressing table of the keys' hashes. Two keys with the same hash
// are ordered like one key, which does no harm.
type scheduler struct {
	last  int32 // the highest wave so far
	seed  maphash.Seed
	slots []scheduled
	used  int
	age   uint32 // incremented by reset; entries of another age are free

	onlyReads bool // so all calls share the first wave, and no key is remembered
}

// scheduled is the wave and group of the last call on a key.
type scheduled struct {
	hash  uint64
	age   uint32
	wave  int32
	group int32 // mixed: several groups, none of which writes
	wrote bool
}

const mixed int32 = -1

// reset forgets all keys.
func (s *scheduler) reset() {
	s.last, s.used = 0, 0
	s.age++
	if s.age == 0 || len(s.slots) > 4*keptCalls {
		s.slots = nil
	}
}

// place returns the wave of the next call, which is on key and runs in group.
func (s *scheduler) place(key []byte, group int32, writes bool) int32 {
	if s.onlyReads {
		return 0
	}
	if s.slots == nil {
		s.slots, s.seed, s.age = make([]scheduled, 64), maphash.MakeSeed(), 1
	}
	e := s.entry(maphash.Bytes(s.seed, key))
	switch {
	case e.age != s.age:
		e.age, e.wave, e.group, e.wrote = s.age, 0, group, writes
		s.used++
	case e.group == group:
		e.wrote = e.wrote || writes
	case !e.wrote && !writes:
		e.group = mixed
	default:
		e.wave, e.group, e.wrote = e.wave+1, group, writes
	}
	s.last = max(s.last, e.wave)
	wave := e.wave
	if 2*s.used > len(s.slots) {
		s.grow()
	}
	return wave
}

// postpone moves the last call on a key to a later wave.
func (s *scheduler) postpone(key []byte, wave int32) {
	s.entry(maphash.Bytes(s.seed, key)).wave = wave
}

// entry returns the hash's entry, or a free one with the hash set.
func (s *scheduler) entry(hash uint64) *scheduled {
	mask := uint64(len(s.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		e := &s.slots[i]
		if e.age != s.age {
			e.hash = hash
			return e
		}
		if e.hash == hash {
			return e
		}
	}
}

func (s *scheduler) grow() {
	old := s.slots
	s.slots = make([]scheduled, 2*len(old))
	for i := range old {
		if old[i].age == s.age {
			*s.entry(old[i].hash) = old[i]
		}
	}
}
