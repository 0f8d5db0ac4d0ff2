package access

import (
	"math"
	"math/bits"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
)

// InitialFrequency is the LFU counter of a new key, as in Redis. It is above 0 so that the key is
// not evicted before it has had time to be used.
const InitialFrequency = 5

// Usage is what is known of the use of a key.
type Usage struct {
	Last      int64 // Unix ms
	Frequency uint8 // Redis's logarithmic LFU counter, after its decay
}

// Heat orders keys for an LRU or LFU policy: the key with the lowest heat is evicted first.
func (u Usage) Heat(p maxdata.Policy) uint64 {
	const timeBits = 56
	heat := uint64(max(u.Last, 0))
	if p.IsLFU() {
		heat |= uint64(u.Frequency) << timeBits
	}
	return heat
}

// entry is the usage of one key; 0 is a free entry.
//
//	┌────────────────┬─────────┬───────────┬───────────────────────┐
//	│ fingerprint 18 │ state 2 │ counter 8 │ last use, in ticks 36 │
//	└────────────────┴─────────┴───────────┴───────────────────────┘
type entry uint64

const (
	tickBits         = 36 // they wrap around after 8 years
	stateShift       = tickBits + 8
	fingerprintShift = stateShift + 2
	tickMillis       = 4
	maxIdleMillis    = tickMillis << (tickBits - 2)

	entryBytes = 8
	setSize    = 8 // entries, which fill a cache line
)

// state says where an entry comes from.
type state uint8

const (
	onlyRead  state = 1 + iota // by reads alone, which may have found no key
	written                    // the key's last write, or a later use
	backdated                  // by SetIdleTime: it may be earlier than the key's last write
)

func newEntry(id uint64, s state, u Usage) entry {
	ticks := uint64(u.Last/tickMillis) & (1<<tickBits - 1)
	return entry(fingerprint(id)<<fingerprintShift | uint64(s)<<stateShift | uint64(u.Frequency)<<tickBits | ticks)
}

// fingerprint tells the keys of a set apart. Ids of one name in several databases differ only in
// their low bits, which choose the set.
func fingerprint(id uint64) uint64 { return id >> fingerprintShift }

func (e entry) holds(id uint64) bool { return e != 0 && fingerprint(uint64(e)) == fingerprint(id) }

func (e entry) state() state { return state(e >> stateShift & 3) }

func (e entry) usage(now int64, s *maxdata.Settings) Usage {
	const unused = 64 - tickBits
	idle := (now/tickMillis - int64(e)) << unused >> unused // signed, in case the clock was set back
	return decayed(Usage{Last: (now/tickMillis - idle) * tickMillis, Frequency: uint8(e >> tickBits)}, now, s)
}

// decayed lowers the counter by 1 for each period of lfu-decay-time that has begun since the last use.
func decayed(u Usage, now int64, s *maxdata.Settings) Usage {
	if period := s.LFUDecay.Milliseconds(); period > 0 && now > u.Last {
		u.Frequency -= uint8(min(now/period-u.Last/period, int64(u.Frequency)))
	}
	return u
}

// incremented is a step of a Morris counter: the higher it is, the less likely it grows.
func incremented(counter uint8, draw uint32, s *maxdata.Settings) uint8 {
	odds := int64(max(int(counter)-InitialFrequency, 0))*int64(s.LFULogFactor) + 1
	if counter < math.MaxUint8 && int64(draw)*odds < maxDraw {
		return counter + 1
	}
	return counter
}

// Table holds the usage of as many keys as fit. Its methods may be called from any goroutine; of two
// concurrent touches in one set, one may be lost. Times are in Unix ms.
type Table struct{ sets [][setSize]atomic.Uint64 }

// NewTable returns a table that takes at most so many bytes, but has at least one set.
func NewTable(bytes int64) *Table {
	sets := max(uint64(bytes)/(setSize*entryBytes), 1)
	return &Table{sets: make([][setSize]atomic.Uint64, 1<<(bits.Len64(sets)-1))}
}

func (t *Table) setOf(id uint64) *[setSize]atomic.Uint64 { return &t.sets[id&uint64(len(t.sets)-1)] }

// find returns a key's entry and its place, or 0 and nil.
func (t *Table) find(id uint64) (entry, *atomic.Uint64) {
	set := t.setOf(id)
	for i := range set {
		if e := entry(set[i].Load()); e.holds(id) {
			return e, &set[i]
		}
	}
	return 0, nil
}

// coldest returns the place for a new entry: a free one, or else the coldest of the key's set.
func (t *Table) coldest(id uint64, now int64, s *maxdata.Settings) (place *atomic.Uint64) {
	set, lowest := t.setOf(id), uint64(math.MaxUint64)
	for i := range set {
		e := entry(set[i].Load())
		if e == 0 {
			return &set[i]
		}
		if heat := e.usage(now, s).Heat(s.Policy); heat <= lowest {
			place, lowest = &set[i], heat
		}
	}
	return place
}

// Add records a touch.
func (t *Table) Add(touch Touch, now int64, s *maxdata.Settings) {
	old, place := t.find(touch.id)
	if touch.kind == Delete {
		if place != nil {
			place.Store(0)
		}
		return
	}
	if place == nil {
		place = t.coldest(touch.id, now, s)
	}
	place.Store(uint64(old.touched(touch, now, s)))
}

// touched returns the entry after a touch. e is 0 if the key had none.
func (e entry) touched(touch Touch, now int64, s *maxdata.Settings) entry {
	u, was := Usage{Last: now, Frequency: InitialFrequency}, onlyRead
	if e != 0 {
		u.Frequency, was = e.usage(now, s).Frequency, e.state()
	}
	next := written
	switch {
	case touch.kind == SetIdleTime:
		u.Last, next = now-min(int64(touch.arg)*1000, maxIdleMillis), backdated
	case touch.kind == SetFrequency:
		u.Frequency = uint8(touch.arg)
	case touch.kind == Write && was == onlyRead && u.Frequency <= InitialFrequency+1:
		u.Frequency = InitialFrequency // a miss and the write that follows it create the key
	default:
		u.Frequency = incremented(u.Frequency, touch.arg, s)
		if touch.kind == Read && was == onlyRead {
			next = onlyRead
		}
	}
	return newEntry(touch.id, next, u)
}

// Usage returns the usage of the key with a [wire.KeyID], which was last written at lastWrite.
func (t *Table) Usage(id uint64, lastWrite, now int64, s *maxdata.Settings) Usage {
	e, _ := t.find(id)
	if e == 0 {
		return decayed(Usage{Last: lastWrite, Frequency: InitialFrequency}, now, s)
	}
	u := e.usage(now, s)
	if e.state() != backdated {
		u.Last = max(u.Last, lastWrite) // the write's touch may be lost, or still under way
	}
	return u
}
