package version

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// size is about how many bytes the fields take.
func (c *Collection) size() (n int) {
	for i := range c.Fields {
		f := &c.Fields[i]
		if n += f.size(); len(f.Past) > 0 {
			n += 4 + len(f.Name)
		}
		if !vclock.SameSlice(f.Past, c.Missing) {
			n += sizeOf(f.Past)
		}
	}
	if c.rowSet > 0 {
		n += countBytes * (len(c.kinds) + 1)
	}
	if c.ends != nil {
		n += len(c.ends[0].bound) + len(c.ends[1].bound)
	}
	return n + 24 + sizeOf(c.Missing)
}

// countBytes is about what the count of a kind takes.
const countBytes = 24

// fields appends the fields, and makes them alias the encoding, so that a cell does not retain
// the encodings of its predecessors. It comes last, because it replaces the actor table.
func (c *Collection) fields(e *encoder) {
	e.uint(uint64(c.rowSet))
	if c.rowSet > 0 {
		e.counts(c)
	}
	e.actors = e.actors[:0]
	c.Fields = slices.DeleteFunc(c.Fields, func(f Field) bool { return f.empty() })
	live, known := 0, 0
	for i := range c.Fields {
		f := &c.Fields[i]
		live, known = live+len(f.Live), known+min(1, len(f.Live)+len(f.Contributions))
		e.addField(f)
	}
	e.actorTable()
	e.uint(uint64(known))
	var versions []FieldVersion
	if !c.owned && !e.loose { // other cells may share the versions
		versions = make([]FieldVersion, 0, live)
	}
	for i := range c.Fields {
		if f := &c.Fields[i]; len(f.Live)+len(f.Contributions) > 0 {
			if !c.owned && !e.loose {
				from := len(versions)
				versions = append(versions, f.Live...)
				f.Live = versions[from:len(versions):len(versions)]
			}
			e.field(f)
		}
	}
	c.owned = false
	if c.rowSet == 0 && !e.loose {
		c.recount()
	}
}

// fields reads what Collection.fields has appended. On entry, c has the fields that have a
// Past. It stops after maxFields, and reports whether that was all.
func (d *decoder) fields(c *Collection, format byte, maxFields int) (isWhole bool) {
	if c.rowSet = d.uint32(); c.rowSet > 0 {
		d.counts(c, format)
	}
	d.actorTable()
	n := d.Count(minFieldBytes + minFieldVersionBytes)
	c.Fields = d.join(c.Fields, min(n, maxFields))
	if c.rowSet == 0 {
		c.recount()
	}
	return n <= maxFields
}

// join reads n fields, and merges them with past, the fields that have a Past. It works in
// place in past for as long as every field read is among them, as in a delta.
func (d *decoder) join(past []Field, n int) []Field {
	out, inPlace := past[:0], len(past) > 0
	if !inPlace {
		out = d.spare.takeFields(n)[:0]
	}
	versions := take(&d.spare.live, n)[:0]
	for i := 0; i < n && !d.Bad; i++ {
		f := d.name()
		for d.Check(i == 0 || compareFields(&out[len(out)-1], &f) < 0); len(past) > 0 && compareFields(&past[0], &f) < 0; past = past[1:] {
			out = append(out, past[0])
		}
		if len(past) > 0 && compareFields(&past[0], &f) == 0 {
			f.Past, past = past[0].Past, past[1:]
		} else if inPlace {
			out, inPlace = append(make([]Field, 0, len(out)+n-i+len(past)), out...), false
		}
		from := len(versions)
		versions = d.versions(&f, versions)
		f.Live = versions[from:len(versions):len(versions)]
		out = append(out, f)
	}
	return append(out, past...)
}

// What follows encodes a collection's meta, which its digest covers.

// References to a dot set that is encoded elsewhere in the cell.
const (
	asInPast    = 1 // of the only version
	asInClock   = 3
	asInMissing = 1
)

// collectActors adds the actors that meta needs.
func (c *Collection) collectActors(e *encoder) {
	e.addPast(c.Missing)
	for i := range c.Fields {
		if past := c.Fields[i].Past; !vclock.Equal(past, c.Missing) {
			e.addPast(past)
		}
	}
}

// meta appends what the digest covers.
func (c *Cell) meta(e *encoder) {
	switch {
	case len(c.Missing) == 0 || len(c.Versions) != 1:
		e.dots(c.Missing)
	case vclock.Equal(c.Missing, c.Versions[0].Past): // the delta of one write
		e.uint(asInPast)
	case c.Missing.Contains(c.Versions[0].Dot) && vclock.Equal(c.Missing, c.Versions[0].Clock()): // a delta of some fields' state
		e.uint(asInClock)
	default:
		e.dots(c.Missing)
	}
	n := 0
	for i := range c.Fields {
		n += min(1, len(c.Fields[i].Past))
	}
	e.uint(uint64(n))
	for i := range c.Fields {
		f := &c.Fields[i]
		switch {
		case len(f.Past) == 0:
			continue
		case vclock.Equal(f.Past, c.Missing):
			e.buf = append(codec.AppendBytes(e.buf, f.Name), asInMissing)
		default:
			e.buf = codec.AppendBytes(e.buf, f.Name)
			e.dots(f.Past)
		}
	}
	if c.rowSet == 0 {
		c.sum = 0
		for i := range c.Fields {
			c.sum ^= c.Fields[i].sum()
		}
	}
	e.buf = binary.LittleEndian.AppendUint64(e.buf, c.sum)
}

// collection reads what meta has appended. It leaves in c the fields that have a Past.
func (d *decoder) collection(c *Collection, versions []Version) {
	c.Missing = d.missing(versions)
	c.Fields = d.spare.takeFields(d.Count(minFieldBytes + 1))
	for i := range c.Fields {
		f, other := d.name(), uint64(0)
		if f.Past, other = d.dots(); other == asInMissing {
			f.Past = c.Missing
		}
		d.Check(len(f.Past) > 0 && (i == 0 || compareFields(&c.Fields[i-1], &f) < 0))
		c.Fields[i] = f
	}
	c.sum = d.Uint64()
}

func (d *decoder) missing(versions []Version) vclock.DotSet {
	p, other := d.dots()
	if d.Check(other == 0 || len(versions) == 1); d.Bad {
		return nil
	}
	switch other {
	case asInPast:
		p = versions[0].Past
	case asInClock:
		p = versions[0].Clock()
	default:
		d.Check(other == 0)
	}
	return p
}

// counts appends the aggregates of a head or a summary.
func (e *encoder) counts(c *Collection) {
	if c.fitsFormat3() {
		var gen kindCount
		if c.hasExpiry() {
			begin, _ := c.begin()
			gen.add(&c.Fields[0], begin)
		}
		e.kindCount(gen)
		e.kindCount(c.of(Hash))
		e.kindCount(c.of(Set))
	} else {
		for _, k := range c.kinds {
			if k.fields > 0 {
				e.uint(uint64(k.kind))
				e.kindCount(k)
				if k.kind == Stream {
					e.uint(uint64(k.metadata))
				}
			}
		}
		e.uint(0)
		e.ends(c)
	}
	e.uint(uint64(c.dead))
	e.uint(uint64(c.counters))
	e.uint(uint64(c.bytes))
	if x := c.of(Hash).expiring; x != nil {
		e.uint(uint64(x.Fields))
		e.uint(uint64(x.Earliest))
		e.uint(uint64(x.Latest))
	}
}

func (e *encoder) kindCount(k kindCount) {
	if e.uint(uint64(k.fields)); k.fields > 0 {
		e.uint(uint64(k.visible))
		e.time(k.oldest)
		e.time(k.latest)
	}
}

// counts reads the aggregates of a head or a summary.
func (d *decoder) counts(c *Collection, format byte) {
	old := format == formatHead
	if old {
		d.kindCount(String)
		for k := Hash; k < format3Kinds; k++ {
			if n := d.kindCount(k); n.fields > 0 {
				c.kinds = append(c.kinds, n)
			}
		}
	}
	for last := String; !old; {
		k := Kind(d.UpTo(math.MaxUint8))
		if k == 0 {
			break
		}
		n := d.kindCount(k)
		if k == Stream {
			n.metadata = d.number()
		}
		d.Check(k > last && n.fields > 0)
		c.kinds, last = append(c.kinds, n), k
	}
	if !old {
		c.ends = d.ends()
	}
	c.dead, c.counters, c.bytes = d.number(), d.number(), int(d.counter())
	if format == formatExpiring {
		x := FieldExpiries{Fields: int(d.number()), Earliest: d.expiry(), Latest: d.expiry()}
		d.Check(x.Fields > 0 && x.Fields <= int(c.of(Hash).visible) && x.Earliest > 0 && x.Earliest <= x.Latest)
		c.countOf(Hash).expiring = &expiryCount{FieldExpiries: x}
	}
}

func (d *decoder) kindCount(k Kind) kindCount {
	if n := d.number(); n > 0 {
		return kindCount{kind: k, fields: n, visible: d.number(), oldest: d.time(), latest: d.time()}
	}
	return kindCount{kind: k}
}

// number reads a count of fields.
func (d *decoder) number() int32 { return int32(d.UpTo(math.MaxInt32)) }

// ends appends the bounds of both ends.
func (e *encoder) ends(c *Collection) {
	first, last := c.endBounds()
	e.buf = codec.AppendBytes(codec.AppendBytes(e.buf, first), last)
}

func (d *decoder) ends() *ends {
	first, last := d.Bytes(), d.Bytes()
	if len(first) == 0 || len(last) == 0 {
		return nil
	}
	return &ends{{bound: first}, {bound: last}}
}
