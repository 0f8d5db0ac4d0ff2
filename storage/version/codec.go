package version

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A cell's encoding, the same on disk and between nodes. Integers are unsigned varints (i:
// zig-zag) unless a width is given; fixed widths are little-endian, except an actor's id, which
// is big-endian so that it reads like its hex form.
//
//	┌────────┬────────┬──────────┬───────────────┬────────────────┐
//	│format 1│digest 8│meta len 4│ meta          │ values         │
//	└────────┴────────┴──────────┴───────────────┴────────────────┘
//	meta     actors n, n × (id 8, incarnation)             sorted
//	         versions n, n × version                       sorted by dot
//	         contributions n, n × (actor, count, i sum, base)  sorted by actor
//	version  actor, counter, time 8, flags 1, expiry, with the flag hasRenewed: renewed 8, with hasRule: rule
//	         pairs n, n × (actor, base, ranges n, n × (gap, length), time 8)
//	         seen n, n × (actor, count, i sum)
//	base     0, or 1 + actor, counter; where the sum began above 0: the same,
//	         its first number higher by actors + 1, and from; after a renewal: the same,
//	         its first number higher by twice as much, and expiry, renewed 8
//	values   for each version: 0 where there is none, or 1 + length, bytes
//
// "actor" is an index into actors. A range's gap is its Lo less the end before
// it (Base for the first), its length Hi - Lo. digest is XXH64 of meta.
const (
	formatCell   = 1
	offsetDigest = 1
	offsetLength = offsetDigest + 8
	offsetMeta   = offsetLength + 4
)

// These are set only in the encoding of a version's flags.
const (
	hasRenewed Flags = 1 << 6
	hasRule    Flags = 1 << 7
)

// DigestOf returns the digest of an encoded cell without decoding it, 0 for
// bytes too short to be one.
func DigestOf(encoded []byte) uint64 {
	if len(encoded) < offsetMeta {
		return 0
	}
	return binary.LittleEndian.Uint64(encoded[offsetDigest:])
}

// encode fills in enc and digest and makes the values alias enc. So it writes to Versions and
// Fields, which no other cell may share.
func (c *Cell) encode() { c.encodeIn(make([]byte, 0, c.encodedSize()), false) }

// encodedSize is about how long the encoding will be.
func (c *Cell) encodedSize() int {
	size := offsetMeta + 16 + 40*len(c.Contributions)
	for i := range c.Versions {
		v := &c.Versions[i]
		if size += 24 + sizeOf(v.Past) + 20*len(v.Seen) + len(v.Value); v.Renewed != 0 {
			size += 8
		}
	}
	if c.Collection != nil {
		size += c.size()
	}
	return size
}

// encodeIn is encode into the capacity of the empty buf, if that is enough. With loose, the
// names and values of fields do not alias the encoding, and the fields are not counted.
func (c *Cell) encodeIn(buf []byte, loose bool) {
	format := c.format()
	e := encoder{buf: append(buf, make([]byte, offsetMeta)...), compact: format != formatCell, loose: loose}
	table := actorTables.Get().(*[actorTableSize]vclock.Actor)
	e.actors = table[:0]
	c.collectActors(&e)
	e.actorTable()
	e.uint(uint64(len(c.Versions)))
	for i := range c.Versions {
		e.version(&c.Versions[i])
	}
	e.uint(uint64(len(c.Contributions)))
	for _, t := range c.Contributions {
		e.actor(t.Actor)
		e.uint(t.Count)
		e.int(t.Sum)
		e.base(t)
	}
	e.buf[0] = format
	if c.Collection != nil {
		c.meta(&e)
	}
	meta := e.buf[offsetMeta:]
	c.digest = xxhash.Sum64(meta)
	binary.LittleEndian.PutUint64(e.buf[offsetDigest:], c.digest)
	binary.LittleEndian.PutUint32(e.buf[offsetLength:], uint32(len(meta)))
	e.values(c.Versions)
	if c.Collection != nil {
		c.Collection.fields(&e)
		c.simple = !loose && c.looksSimple()
	}
	c.enc = e.buf
	actorTables.Put(table)
}

// sizeOf estimates the encoded size of a dot set with its actors. A long set has several actors
// per node.
func sizeOf(p vclock.DotSet) int { return min(24*len(p), 4*len(p)+80) }

// values appends the versions' values, then points each at its copy. That has to wait until the
// buffer has stopped growing.
func (e *encoder) values(vs []Version) {
	if len(vs) == 1 && vs[0].length > 0 { // an outline
		e.uint(uint64(vs[0].length) + 1)
		return
	}
	at := len(e.buf)
	for i := range vs {
		e.value(vs[i].Value != nil, vs[i].Value)
	}
	for i := range vs {
		n, w := binary.Uvarint(e.buf[at:])
		at += w
		if n > 0 {
			end := at + int(n-1)
			vs[i].Value = e.buf[at:end:end]
			at = end
		}
	}
}

// value appends 0 if there is no value, or else 1 + the length of b, and b.
func (e *encoder) value(there bool, b []byte) {
	if !there {
		e.uint(0)
		return
	}
	e.uint(uint64(len(b)) + 1)
	e.buf = append(e.buf, b...)
}

func (c *Cell) collectActors(e *encoder) {
	for i := range c.Versions {
		v := &c.Versions[i]
		e.actors = append(e.actors, v.Dot.Actor)
		e.addPast(v.Past)
		e.addSeen(v.Seen)
	}
	for _, t := range c.Contributions {
		e.actors = append(e.actors, t.Actor)
		if !t.Base.IsZero() {
			e.actors = append(e.actors, t.Base.Actor)
		}
	}
	if c.Collection != nil {
		c.Collection.collectActors(e)
	}
}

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
	compact bool // use the compact dot sets of collections (dotset_codec.go)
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

func (e *encoder) version(v *Version) {
	e.actor(v.Dot.Actor)
	e.uint(v.Dot.Counter)
	e.time(v.Time)
	flags := len(e.buf)
	e.buf = append(e.buf, byte(v.Flags))
	if e.uint(uint64(v.Expiry)); v.Renewed != 0 {
		e.buf[flags] |= byte(hasRenewed)
		e.time(v.Renewed)
	}
	if v.Rule != LastWriter {
		e.buf[flags] |= byte(hasRule)
		e.uint(uint64(v.Rule))
	}
	e.past(v.Past)
	e.seen(v.Seen)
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

func (e *encoder) base(t Contribution) {
	at := uint64(0)
	if !t.Base.IsZero() {
		at = uint64(e.index(t.Base.Actor)) + 1
	}
	if t.Renewed != 0 {
		at += 2 * uint64(len(e.actors)+1)
	}
	if t.From > 0 {
		e.uint(at + uint64(len(e.actors)) + 1)
	} else {
		e.uint(at)
	}
	if !t.Base.IsZero() {
		e.uint(t.Base.Counter)
	}
	if t.From > 0 {
		e.uint(t.From)
	}
	if t.Renewed != 0 {
		e.uint(uint64(t.Expiry))
		e.time(t.Renewed)
	}
}
