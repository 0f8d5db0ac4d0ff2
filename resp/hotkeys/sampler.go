package hotkeys

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
)

const (
	// The table has numSets*setSize counters.
	numSets = 128
	setSize = 8
	// decaySeconds is the time in which a counter falls to 1/e. So a rate has followed 95% of a
	// change after three times as long.
	decaySeconds = 10
	// minSamples is how often a key must be sampled before it is reported. Under heavy load, a
	// single sample of a cold key would look like a high rate.
	minSamples = 4
)

// The interval doubles when maxSamples are taken within windowMillis, and is halved when a window
// has had fewer than a quarter of that. After idleMillis without a sample it is 1 again.
const (
	maxSamples   = 128
	windowMillis = 100
	idleMillis   = 1000
	maxInterval  = 1 << 20
)

// Interval says that one in so many uses of keys is sampled. It is a power of two.
type Interval uint32

// Draw decides whether to sample a use.
func (n Interval) Draw() bool { return rand.Uint32()&uint32(n-1) == 0 }

// Sampler counts sampled uses of keys. The zero value is ready for use, from any goroutine.
type Sampler struct {
	interval   atomic.Uint32
	validUntil atomic.Int64 // of interval

	mu struct {
		sync.Mutex
		windowStart int64
		samples     int // since windowStart
		sets        [numSets][setSize]counter
	}
}

// Key is a hot key, with its estimated uses per second.
type Key struct {
	wire.KeyLabel
	Reads, Writes float64
}

// Rate returns the key's uses per second.
func (k Key) Rate() float64 { return k.Reads + k.Writes }

// Compare orders keys, the hottest first.
func Compare(a, b Key) int { return cmp.Or(cmp.Compare(b.Rate(), a.Rate()), cmp.Compare(a.ID, b.ID)) }

// counter is an entry of the table. Its rates are as of the time updated.
type counter struct {
	Key
	samples int
	updated int64
}

// decay brings the rates up to date.
func (c *counter) decay(now int64) {
	factor := math.Exp(-float64(max(now-c.updated, 0)) / (1000 * decaySeconds))
	c.Reads, c.Writes, c.updated = c.Reads*factor, c.Writes*factor, now
}

// Interval returns the interval at which uses are to be sampled now.
func (s *Sampler) Interval(now int64) Interval {
	if now >= s.validUntil.Load() {
		return 1
	}
	return Interval(s.interval.Load())
}

// Use is a command's use of a key.
type Use struct {
	DB    uint8
	Key   []byte
	Write bool
}

// Add counts a use that was drawn at an interval.
func (s *Sampler) Add(now int64, drawn Interval, use Use) {
	id := wire.KeyID(use.DB, use.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.adaptInterval(now, drawn)
	c := s.counterFor(now, id, use)
	c.samples++
	if rate := float64(drawn) / decaySeconds; use.Write {
		c.Writes += rate
	} else {
		c.Reads += rate
	}
}

// counterFor returns a key's counter, up to date. If the key has none, it takes the coldest of its
// set. s.mu is held.
func (s *Sampler) counterFor(now int64, id uint64, use Use) *counter {
	set := &s.mu.sets[id%numSets]
	for i := range set {
		if c := &set[i]; c.ID == id {
			c.decay(now)
			return c
		}
	}
	coldest := &set[0]
	for i := range set {
		if set[i].decay(now); set[i].Rate() < coldest.Rate() {
			coldest = &set[i]
		}
	}
	coldest.Set(use.DB, use.Key)
	coldest.Reads, coldest.Writes, coldest.samples = 0, 0, 0
	return coldest
}

// adaptInterval counts a sample, and sets the interval at the end of a window. s.mu is held.
func (s *Sampler) adaptInterval(now int64, drawn Interval) {
	interval, elapsed := s.Interval(now), now-s.mu.windowStart
	switch s.mu.samples++; {
	case s.mu.samples >= maxSamples:
		interval = min(max(interval, 2*drawn), maxInterval) // a batch draws at one interval throughout
	case elapsed >= 0 && elapsed < windowMillis:
		return
	case s.mu.samples < maxSamples/4:
		interval = max(interval/2, 1)
	}
	s.mu.windowStart, s.mu.samples = now, 0
	s.interval.Store(uint32(interval))
	s.validUntil.Store(now + idleMillis)
}

// Hottest returns up to n keys, the hottest first.
func (s *Sampler) Hottest(now int64, n int) []Key {
	keys := s.sampledKeys(now)
	slices.SortFunc(keys, Compare)
	return keys[:min(n, len(keys))]
}

// sampledKeys returns the keys that have enough samples.
func (s *Sampler) sampledKeys(now int64) (keys []Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for set := range s.mu.sets {
		for i := range setSize {
			if c := &s.mu.sets[set][i]; c.samples >= minSamples {
				c.decay(now)
				keys = append(keys, Key{c.Clone(), c.Reads, c.Writes})
			}
		}
	}
	return keys
}
