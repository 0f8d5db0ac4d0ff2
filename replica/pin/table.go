package pin

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/dynaring/dynaring/replica/wire"
)

// QuietPeriod is how long after a touch every message that was in flight has arrived, or will be refused.
const QuietPeriod = wire.MaxMessageAge + wire.OpLifetime

const (
	shards = 64
	// filterBits makes all filters take 2 MiB. After a million keys in a QuietPeriod, they take about
	// a fifth of the other keys for touched.
	filterBits     = 1 << filterBitsLog2
	filterBitsLog2 = 17
	// maxIdleCounts is the size of the largest map of counts that is kept when it is empty.
	maxIdleCounts = 256
)

// Key stands for a key of a database. Keys with the same hash only keep each other's tombstones longer.
type Key uint64

// KeyOf returns the Key of a key.
func KeyOf(db uint8, key []byte) Key { return Key(xxh3.HashSeed(key, uint64(db))) }

// KeysOf returns the Key of each cell.
func KeysOf(cells []wire.KeyedCell) []Key {
	keys := make([]Key, len(cells))
	for i := range cells {
		keys[i] = KeyOf(cells[i].Key.DB, cells[i].Key.Key)
	}
	return keys
}

// Table holds the pins and touches of a replica. Times are the replica's uptime. The zero value is
// ready, and its methods may be used concurrently.
type Table struct {
	shards     [shards]shard
	allTouched atomic.Int64 // the time of the last TouchAll
}

type shard struct {
	mu     sync.Mutex
	counts map[Key]count
	grown  bool // counts has had more than maxIdleCounts
	// The touches of two successive periods, each at least a QuietPeriod long.
	current, previous filter
}

// count counts the pins of a key, and among them those that began in the last two epochs.
type count struct {
	all   int32
	epoch int32 // of young[0]; young[1] is of the one before
	young [2]int32
}

// add returns the count with n more pins that began at the time since.
func (c count) add(n int32, since time.Duration) count {
	epoch := int32(since / (QuietPeriod / 2))
	for range min(epoch-c.epoch, 2) {
		c.young = [2]int32{0, c.young[0]}
	}
	c.all, c.epoch = c.all+n, max(c.epoch, epoch)
	if age := c.epoch - epoch; age < 2 {
		c.young[age] += n
	}
	return c
}

// filter is a Bloom filter with one hash function. Each period has another function, so a key that
// shares its bit with a busy key does not share the next.
type filter struct {
	bits        *[filterBits / 64]uint64 // nil: it has never been used
	began, last time.Duration            // of its first and its latest touch
}

func (f *filter) locate(k Key) (word *uint64, mask uint64) {
	const odd = 0x9e3779b97f4a7c15
	multiplier := uint64(f.began+1)*odd | 1
	bit := uint64(k) * multiplier >> (64 - filterBitsLog2) // multiply-shift hashing
	return &f.bits[bit/64], 1 << (bit % 64)
}

func (f *filter) hasRecent(k Key, now time.Duration) bool {
	if f.bits == nil || now-f.last >= QuietPeriod {
		return false
	}
	word, mask := f.locate(k)
	return *word&mask != 0
}

func (s *shard) touch(k Key, now time.Duration) {
	if s.current.bits == nil || now-s.current.began >= QuietPeriod {
		bits := s.previous.bits // its touches came before the current period began
		if bits == nil {
			bits = new([filterBits / 64]uint64)
		}
		clear(bits[:])
		s.current, s.previous = filter{bits: bits, began: now}, s.current
	}
	word, mask := s.current.locate(k)
	*word |= mask
	s.current.last = max(s.current.last, now)
}

func (t *Table) lockShard(k Key) *shard {
	s := &t.shards[k%shards]
	s.mu.Lock()
	return s
}

// Touch records that a copy of a key has come or gone.
func (t *Table) Touch(k Key, now time.Duration) {
	s := t.lockShard(k)
	defer s.mu.Unlock()
	s.touch(k, now)
}

// TouchAll is Touch of all keys.
func (t *Table) TouchAll(now time.Duration) { t.allTouched.Store(int64(now)) }

// Pin pins keys until Unpin, which must get the same time since. A key may be pinned several times.
func (t *Table) Pin(keys []Key, since time.Duration) {
	for _, k := range keys {
		s := t.lockShard(k)
		if s.counts == nil {
			s.counts = map[Key]count{}
		}
		s.counts[k] = s.counts[k].add(1, since)
		s.grown = s.grown || len(s.counts) > maxIdleCounts
		s.mu.Unlock()
	}
}

// Unpin undoes Pin, and touches the keys.
func (t *Table) Unpin(keys []Key, since, now time.Duration) {
	for _, k := range keys {
		s := t.lockShard(k)
		s.touch(k, now)
		if s.counts[k] = s.counts[k].add(-1, since); s.counts[k].all == 0 {
			delete(s.counts, k)
		}
		if s.grown && len(s.counts) == 0 {
			s.counts, s.grown = nil, false // maps do not shrink
		}
		s.mu.Unlock()
	}
}

// Inspect reports whether a key is pinned, and whether it may have been touched within QuietPeriod.
// The start of the replica counts as a touch of all keys, as it has forgotten the earlier ones.
func (t *Table) Inspect(k Key, now time.Duration) (pinned, recent bool) {
	s := t.lockShard(k)
	defer s.mu.Unlock()
	return s.counts[k].all > 0, now-time.Duration(t.allTouched.Load()) < QuietPeriod || s.current.hasRecent(k, now) || s.previous.hasRecent(k, now)
}

// HasOldPin reports whether a key may have a pin that began over QuietPeriod ago, or before the start of
// the replica. A busy key may always have young ones.
func (t *Table) HasOldPin(k Key, now time.Duration) bool {
	s := t.lockShard(k)
	defer s.mu.Unlock()
	c := s.counts[k].add(0, now)
	return now < 2*QuietPeriod && c.all > 0 || c.all > c.young[0]+c.young[1]
}

// All returns the keys that are pinned.
func (t *Table) All() (keys []Key) {
	for i := range Key(shards) {
		s := t.lockShard(i)
		keys = slices.AppendSeq(keys, maps.Keys(s.counts))
		s.mu.Unlock()
	}
	return keys
}

// LastTouch returns the time of the latest touch of any key.
func (t *Table) LastTouch() time.Duration {
	last := time.Duration(t.allTouched.Load())
	for i := range Key(shards) {
		s := t.lockShard(i)
		last = max(last, s.current.last)
		s.mu.Unlock()
	}
	return last
}
