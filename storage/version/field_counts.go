package version

import (
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/sorted"
)

// kindCount counts the live fields of one kind. A collection nearly always has one kind; it has
// more if the key has recently changed its type.
type kindCount struct {
	kind           Kind
	fields         int32
	visible        int32         // in the generation of Collection.begin
	metadata       int32         // of the visible fields, those of a stream that are not entries
	oldest, latest hlc.Timestamp // of their versions

	expiring *expiryCount // of the visible fields of a hash, those that expire; nil: none
}

// cloneCounts appends to dst copies of counts that can be modified.
func cloneCounts(dst, counts []kindCount) []kindCount {
	for _, k := range counts {
		if x := k.expiring; x != nil {
			k.expiring = &expiryCount{FieldExpiries: x.FieldExpiries, loose: x.loose}
		}
		dst = append(dst, k)
	}
	return dst
}

// of returns the count of a kind.
func (c *Collection) of(k Kind) kindCount {
	for i := range c.kinds {
		if c.kinds[i].kind == k {
			return c.kinds[i]
		}
	}
	return kindCount{kind: k}
}

// countOf returns the count of a kind for modification. No other cell may share c's counts.
func (c *Collection) countOf(k Kind) *kindCount {
	at := 0
	for at < len(c.kinds) && c.kinds[at].kind < k {
		at++
	}
	if at == len(c.kinds) || c.kinds[at].kind != k {
		c.kinds = slices.Insert(c.kinds, at, kindCount{kind: k})
	}
	return &c.kinds[at]
}

// hasExpiry reports whether the collection has an expiry field: it expires, or once did.
func (c *Collection) hasExpiry() bool {
	return len(c.Fields) > 0 && c.Fields[0].Name[0] == 0 && c.Fields[0].Alive()
}

// add counts a new field.
func (k *kindCount) add(f *Field, begin hlc.Timestamp) {
	oldest, latest := f.times()
	if len(f.Live) > 1 { // a late tombstone must not make an expired field look as if it were written since
		values := Field{Live: sorted.Without(f.Live, func(v FieldVersion) bool { return v.isTombstone() }), Contributions: f.Contributions}
		_, latest = values.times()
	}
	if k.fields == 0 || oldest < k.oldest {
		k.oldest = oldest
	}
	if k.fields, k.latest = k.fields+1, max(k.latest, latest); begin == 0 || f.visibleIn(begin) {
		k.visible++
		k.metadata += f.isStreamMetadata()
	}
	if expiry := f.expiry(begin); expiry != 0 {
		k.countExpiry(expiry, 1)
	}
}

// elements returns how many elements of a list, or entries of a stream, are visible.
func (k kindCount) elements() int32 { return max(0, k.visible-k.metadata) }

// recount computes the counts and the size from all fields.
func (c *Collection) recount() {
	c.kinds, c.dead, c.counters, c.bytes = c.kinds[:0], 0, 0, 0
	begin, _ := c.begin()
	for i := range c.Fields {
		c.countField(&c.Fields[i], 1, begin)
	}
}

// toggleField adds a field to the aggregates if by is 1, and removes it if by is -1. The
// generation begins at begin.
func (c *Collection) toggleField(f *Field, by int32, begin hlc.Timestamp) {
	c.sum ^= f.sum()
	c.countField(f, by, begin)
}

func (c *Collection) countField(f *Field, by int32, begin hlc.Timestamp) {
	if len(f.Live)+len(f.Contributions) == 0 {
		return // the field has only a Past
	}
	c.bytes += int(by) * f.size()
	if f.isCounter() {
		c.counters += by
	}
	switch {
	case !f.Alive():
		if f.isCounter() {
			c.dead += by
		}
	case f.Name[0] == 0: // the expiry
	case by > 0:
		c.countOf(Kind(f.Name[0])).add(f, begin)
	default:
		k := c.countOf(Kind(f.Name[0]))
		if k.fields--; begin == 0 || f.visibleIn(begin) {
			k.visible--
			k.metadata -= f.isStreamMetadata()
		}
		if expiry := f.expiry(begin); expiry != 0 {
			k.countExpiry(expiry, -1)
		}
	}
}

// format3Kinds bounds the kinds that a head of format 3 counts: the expiry, hashes and sets.
const format3Kinds = Set + 1

// fitsFormat3 reports whether format 3 can hold all counts.
func (c *Collection) fitsFormat3() bool {
	return !slices.ContainsFunc(c.kinds, func(k kindCount) bool { return k.kind >= format3Kinds && k.fields > 0 || k.expiring != nil })
}

// counts appends the aggregates of a head.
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

// counts reads the aggregates of a head.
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
	for last := String; !old && !d.Bad; {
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
		if d.Check(x.Fields > 0 && x.Fields <= int(c.of(Hash).visible) && x.Earliest > 0 && x.Earliest <= x.Latest); !d.Bad {
			c.countOf(Hash).expiring = &expiryCount{FieldExpiries: x}
		}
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
