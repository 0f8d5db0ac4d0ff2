package version

import (
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file encodes and decodes what cells and contexts share: numbers, actors, dots and dot sets.

// actorTableSize is the initial size of the actor table, which is enough for most cells. The
// table is not a field of the encoder or decoder, because these would then escape to the heap
// with it.
const actorTableSize = 8

// actorTables pools the actor tables: every write and every message encodes or decodes cells.
var actorTables = sync.Pool{New: func() any { return new([actorTableSize]vclock.Actor) }}

// encoder appends the parts that cells and contexts share.
type encoder struct {
	buf     []byte
	actors  []vclock.Actor
	compact bool // use the compact dot sets of collections (codec_clock_compact.go)
	loose   bool // fields do not alias the encoding
}

func (e *encoder) addPast(p vclock.DotSet) {
	for i := range p {
		if !e.compact || i == 0 || p[i].Actor.ID != p[i-1].Actor.ID {
			e.actors = append(e.actors, p[i].Actor)
		}
	}
}

func (e *encoder) addSeen(seen []SeenContribution) {
	for _, s := range seen {
		e.actors = append(e.actors, s.Actor)
	}
}

func (e *encoder) actorTable() {
	if len(e.actors) > 1 {
		slices.SortFunc(e.actors, vclock.Actor.Compare)
		e.actors = slices.Compact(e.actors)
	}
	if e.compact {
		e.nodeTable()
		return
	}
	e.uint(uint64(len(e.actors)))
	for _, a := range e.actors {
		e.buf = binary.BigEndian.AppendUint64(e.buf, a.ID)
		e.uint(uint64(a.Inc))
	}
}

func (e *encoder) uint(n uint64)        { e.buf = binary.AppendUvarint(e.buf, n) }
func (e *encoder) int(n int64)          { e.buf = binary.AppendVarint(e.buf, n) }
func (e *encoder) time(t hlc.Timestamp) { e.buf = binary.LittleEndian.AppendUint64(e.buf, uint64(t)) }
func (e *encoder) actor(a vclock.Actor) { e.uint(uint64(e.index(a))) }

// index returns where an actor is in the table.
func (e *encoder) index(a vclock.Actor) int {
	if len(e.actors) <= actorTableSize {
		return slices.Index(e.actors, a)
	}
	i, _ := slices.BinarySearchFunc(e.actors, a, vclock.Actor.Compare)
	return i
}

func (e *encoder) dot(d vclock.Dot) {
	e.actor(d.Actor)
	e.uint(d.Counter)
}

func (e *encoder) past(p vclock.DotSet) {
	if e.compact {
		e.clock(p)
		return
	}
	e.uint(uint64(len(p)))
	for i := range p {
		e.actor(p[i].Actor)
		e.uint(p[i].Base)
		e.uint(uint64(len(p[i].Extra)))
		e.ranges(&p[i])
		e.time(p[i].Time)
	}
}

// ranges appends a pair's Extra.
func (e *encoder) ranges(p *vclock.Pair) {
	end := p.Base
	for _, r := range p.Extra {
		e.uint(r.Lo - end)
		e.uint(r.Hi - r.Lo)
		end = r.Hi
	}
}

func (e *encoder) seen(seen []SeenContribution) {
	e.uint(uint64(len(seen)))
	for _, s := range seen {
		e.actor(s.Actor)
		e.uint(s.Count)
		e.int(s.Sum)
	}
}

// sizeOf estimates the encoded size of a dot set with its actors. A long set has several actors
// per node.
func sizeOf(p vclock.DotSet) int { return min(24*len(p), 4*len(p)+80) }

// value appends 0 if there is no value, or else 1 + the length of b, and b.
func (e *encoder) value(there bool, b []byte) {
	if !there {
		e.uint(0)
		return
	}
	e.uint(uint64(len(b)) + 1)
	e.buf = append(e.buf, b...)
}

// last returns the last n bytes of the buffer.
func (e *encoder) last(n int) []byte { return e.buf[len(e.buf)-n : len(e.buf) : len(e.buf)] }

func (e *encoder) flag(set bool) {
	if set {
		e.buf = append(e.buf, 1)
	} else {
		e.buf = append(e.buf, 0)
	}
}

// The minimum encoded size of each item. With these, a decoder never allocates more items than
// the input can hold, whatever a count says.
const (
	minActorBytes        = 9
	minVersionBytes      = 14
	minPairBytes         = 11
	minRangeBytes        = 2
	minSeenBytes         = 3
	minContributionBytes = 4
)

// decoder reads the parts that cells and contexts share.
type decoder struct {
	codec.Reader
	actors  []vclock.Actor
	spare   spare
	compact bool // see encoder
}

// items reads a count of items of at least size bytes each, and returns a slice of that length,
// or nil.
func items[T any](d *decoder, size int) []T {
	if n := d.Count(size); n > 0 {
		return make([]T, n)
	}
	return nil
}

func (d *decoder) counter() uint64 {
	n := d.Uint()
	d.Check(n <= maxCounter)
	return n
}

func (d *decoder) uint32() uint32 {
	n := d.Uint()
	d.Check(n <= math.MaxUint32)
	return uint32(n)
}

func (d *decoder) expiry() int64 { return int64(d.counter()) }

func (d *decoder) time() hlc.Timestamp { return hlc.Timestamp(d.Uint64()) }

func (d *decoder) actorTable() {
	if d.compact {
		d.nodeTable()
		return
	}
	n := d.Count(minActorBytes)
	d.actors = d.actors[:0]
	for i := range n {
		id := d.Take(8)
		inc := d.Uint()
		if d.Check(inc <= math.MaxUint32); d.Bad {
			return
		}
		a := vclock.Actor{ID: binary.BigEndian.Uint64(id), Inc: uint32(inc)}
		d.Check(i == 0 || d.actors[i-1].Compare(a) < 0)
		d.actors = append(d.actors, a)
	}
}

func (d *decoder) actor() vclock.Actor {
	i := d.Uint()
	if i >= uint64(len(d.actors)) {
		d.Check(false)
		return vclock.Actor{}
	}
	return d.actors[i]
}

func (d *decoder) dot() vclock.Dot {
	dot := vclock.Dot{Actor: d.actor(), Counter: d.counter()}
	d.Check(dot.Counter > 0)
	return dot
}

func (d *decoder) past() vclock.DotSet {
	if d.compact {
		return d.clock()
	}
	p := take(&d.spare.pairs, d.Count(minPairBytes))
	for i := range p {
		p[i] = vclock.Pair{Actor: d.actor(), Base: d.counter()}
		p[i].Extra = d.ranges(p[i].Base, d.Count(minRangeBytes))
		p[i].Time = d.time()
		d.Check(p[i].Highest() > 0 && (i == 0 || p[i-1].Actor.Compare(p[i].Actor) < 0))
	}
	return p
}

// ranges reads the n ranges of a pair's Extra.
func (d *decoder) ranges(base uint64, n int) []vclock.Range {
	if n == 0 {
		return nil
	}
	out, end := make([]vclock.Range, n), base
	for i := range out {
		gap, length := d.counter(), d.counter()
		lo := end + gap
		end = lo + length
		d.Check(gap > 1 && lo <= maxCounter && end <= maxCounter)
		out[i] = vclock.Range{Lo: lo, Hi: end}
	}
	return out
}

func (d *decoder) seen() []SeenContribution {
	seen := items[SeenContribution](d, minSeenBytes)
	for i := range seen {
		seen[i] = SeenContribution{Actor: d.actor(), Count: d.counter(), Sum: d.Int()}
		d.Check(i == 0 || seen[i-1].Actor.Compare(seen[i].Actor) < 0)
	}
	return seen
}

// value reads what the encoder's value has appended; nil: there is none.
func (d *decoder) value() []byte {
	n := d.Uint()
	if n == 0 {
		return nil
	}
	d.Check(n-1 <= uint64(len(d.Rest)))
	return d.Take(int(n - 1))
}

func (d *decoder) flag() bool {
	b := d.Byte()
	d.Check(b <= 1)
	return b == 1
}
