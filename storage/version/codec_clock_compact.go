package version

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file encodes the dot sets of collections compactly. A string's clock is truncated when
// it has too many pairs. A collection's clock says exactly which writes its fields have
// observed, so it keeps every pair: one for each unclean stop of each node that writes to it.
// Each pair must therefore be small, and nearly always is only its base.
//
//	actors  n, and for each node: id 8, and for each of its incarnations:
//	        2 × how many are skipped before it, + 1 if another one follows       sorted
//	past    2 × pairs, + 1 if all of them have times; and for each node:
//	        its first actor, how many more pairs it has, its pairs, time 8 of the last one
//	pair    base; or if that is not all:
//	        0, incarnations skipped before it, ranges n, base, n × (gap, length)
//	        and time 8, if all have times
//
// "dots" is a past without times. An odd first number refers to an earlier dot set in the same
// cell instead: codec.go says which.
//
// The actor table lists only each node's first actor in a past.

// firstNodeLen returns how many pairs the first node has.
func firstNodeLen(p vclock.DotSet) int {
	n := 1
	for n < len(p) && p[n].Actor.ID == p[0].Actor.ID {
		n++
	}
	return n
}

// nodeTable is actorTable for collections.
func (e *encoder) nodeTable() {
	e.uint(uint64(len(e.actors)))
	first, next := true, uint64(0)
	for i, a := range e.actors {
		if first {
			e.buf, next = binary.BigEndian.AppendUint64(e.buf, a.ID), 0
		}
		leftOut := uint64(a.Inc) - next
		next = uint64(a.Inc) + 1
		if first = i+1 == len(e.actors) || e.actors[i+1].ID != a.ID; first {
			e.uint(2 * leftOut)
		} else {
			e.uint(2*leftOut + 1)
		}
	}
}

func (d *decoder) nodeTable() {
	n := d.Count(1)
	d.actors = d.actors[:0]
	first, next, id := true, uint64(0), uint64(0)
	for i := range n {
		if first {
			b := d.Take(8)
			if d.Bad {
				return
			}
			last := id
			id, next = binary.BigEndian.Uint64(b), 0
			d.Check(i == 0 || id > last)
		}
		inc := d.Uint()
		first = inc%2 == 0
		d.actors = append(d.actors, d.later(id, &next, inc/2))
	}
	d.Check(first)
}

// later returns the actor of node id whose incarnation is *next + leftOut, and advances *next
// past it.
func (d *decoder) later(id uint64, next *uint64, leftOut uint64) vclock.Actor {
	d.Check(leftOut <= math.MaxUint32 && *next+leftOut <= math.MaxUint32)
	inc := *next + leftOut
	*next = inc + 1
	return vclock.Actor{ID: id, Inc: uint32(inc)}
}

// clock appends the past of a version.
func (e *encoder) clock(p vclock.DotSet) {
	all := p.HasOldTimes()
	if all {
		e.uint(2*uint64(len(p)) + 1)
	} else {
		e.uint(2 * uint64(len(p)))
	}
	for len(p) > 0 {
		n := firstNodeLen(p)
		e.node(p[:n], all)
		if !all {
			e.time(p[n-1].Time)
		}
		p = p[n:]
	}
}

// dots appends a past without its times.
func (e *encoder) dots(p vclock.DotSet) {
	e.uint(2 * uint64(len(p)))
	for len(p) > 0 {
		n := firstNodeLen(p)
		e.node(p[:n], false)
		p = p[n:]
	}
}

// node appends the pairs of one node.
func (e *encoder) node(p vclock.DotSet, timed bool) {
	e.actor(p[0].Actor)
	e.uint(uint64(len(p) - 1))
	next := p[0].Actor.Inc
	for i := range p {
		pair := &p[i]
		leftOut := pair.Actor.Inc - next
		next = pair.Actor.Inc + 1
		if leftOut > 0 || len(pair.Extra) > 0 {
			e.uint(0)
			e.uint(uint64(leftOut))
			e.uint(uint64(len(pair.Extra)))
		}
		e.uint(pair.Base)
		e.ranges(pair)
		if timed {
			e.time(pair.Time)
		}
	}
}

// clock reads the past of a version.
func (d *decoder) clock() vclock.DotSet {
	n := d.Uint()
	p := d.nodes(n/2, true, n%2 == 1)
	d.Check(n%2 == 0 || p.HasOldTimes())
	return p
}

// dots reads a past without times, or else the odd number that refers to another dot set.
func (d *decoder) dots() (p vclock.DotSet, other uint64) {
	n := d.Uint()
	if n%2 == 1 {
		return nil, n
	}
	return d.nodes(n/2, false, false), 0
}

// nodes reads n pairs, each of which takes at least a byte. With timed, each node's last pair
// has a time; with all, every pair has.
func (d *decoder) nodes(n uint64, timed, all bool) vclock.DotSet {
	if d.Check(n <= uint64(len(d.Rest))); d.Bad {
		return nil
	}
	p := vclock.DotSet(take(&d.spare.pairs, int(n))[:0])
	for uint64(len(p)) < n && !d.Bad {
		a := d.actor()
		d.Check(len(p) == 0 || p[len(p)-1].Actor.ID < a.ID)
		more := d.UpTo(int(n) - len(p) - 1)
		next := uint64(a.Inc)
		for i := 0; i <= more && !d.Bad; i++ {
			p = append(p, d.incarnation(a.ID, &next, i == 0))
			if timed && (all || i == more) {
				p[len(p)-1].Time = d.time()
			}
		}
	}
	return p
}

// incarnation reads the pair of a node's next incarnation, or of a later one.
func (d *decoder) incarnation(id uint64, next *uint64, first bool) (p vclock.Pair) {
	leftOut := uint64(0)
	if p.Base = d.counter(); p.Base == 0 {
		leftOut = d.Uint()
		n := d.Count(minRangeBytes)
		p.Base = d.counter()
		p.Extra = d.ranges(p.Base, n)
		d.Check((leftOut == 0 || !first) && (leftOut > 0 || n > 0))
	}
	p.Actor = d.later(id, next, leftOut)
	d.Check(p.Highest() > 0)
	return p
}

// AppendDotSet appends a set's encoding, prefixed with its length.
func AppendDotSet(dst []byte, p vclock.DotSet) []byte {
	at := len(dst)
	dst = encodeDotSet(dst, p)
	var buf [binary.MaxVarintLen64]byte
	return slices.Insert(dst, at, binary.AppendUvarint(buf[:0], uint64(len(dst)-at))...)
}

func encodeDotSet(dst []byte, p vclock.DotSet) []byte {
	table := actorTables.Get().(*[actorTableSize]vclock.Actor)
	defer actorTables.Put(table)
	e := encoder{buf: dst, actors: table[:0], compact: true}
	e.addPast(p)
	e.actorTable()
	e.dots(p)
	return e.buf
}

// DecodeDotSet reads what [AppendDotSet] has written after the length. It fails with
// [ErrCorrupt].
func DecodeDotSet(b []byte) (vclock.DotSet, error) {
	table := actorTables.Get().(*[actorTableSize]vclock.Actor)
	defer actorTables.Put(table)
	d := decoder{Reader: codec.Read(b), actors: table[:0], compact: true}
	d.actorTable()
	p, other := d.dots()
	if !d.Done() || other != 0 {
		return nil, fmt.Errorf("%w: this is not a set of dots", ErrCorrupt)
	}
	return p, nil
}
