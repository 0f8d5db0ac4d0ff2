package changes

import (
	"sync"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
)

const (
	// maxSetBytes bounds the memory of the changed keys. Beyond it, all keys count as changed.
	maxSetBytes = 128 << 20
	// keyOverhead is what a key takes in the set besides its name.
	keyOverhead = 64
)

// AnyDatabase is the database of a key of which only the name is known.
const AnyDatabase = -1

// Key names a changed key.
type Key struct {
	DB   int
	Name string
}

// Batch is what has changed in some period.
type Batch struct {
	Keys map[Key]bool
	// All, unless it is empty, says why any key may have changed. Keys is then empty.
	All string
	// Flushed says that a master has run FLUSHALL. One of a cluster may have only a few of the keys.
	Flushed bool
}

func (b *Batch) add(key Key) {
	if b.Keys == nil {
		b.Keys = make(map[Key]bool)
	}
	b.Keys[key] = true
}

// set collects a Batch. It is safe for concurrent use.
type set struct {
	limit int // bytes

	mu    sync.Mutex
	batch Batch
	bytes int
}

func (s *set) add(key Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.batch.Keys[key] || s.batch.All != "" || job.IsBookkeeping(key.Name) {
		return
	}
	if s.bytes += len(key.Name) + keyOverhead; s.bytes > s.limit {
		s.batch = Batch{All: "keys change faster than they are copied"}
		return
	}
	s.batch.add(key)
}

func (s *set) addAll(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.batch = Batch{All: reason}
}

func (s *set) take() Batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch := s.batch
	s.batch, s.bytes = Batch{}, 0
	return batch
}

// isUrgent reports whether the set is half full, or all keys have changed.
func (s *set) isUrgent() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes > s.limit/2 || s.batch.All != ""
}
