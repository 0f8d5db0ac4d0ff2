package version

import (
	"encoding/binary"
	"iter"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/listpos"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// A list is a sequence CRDT with dense position identifiers, as in Logoot: each element is a
// field whose name is its position (package listpos). So elements merge like any fields.
// Concurrent pushes all survive, in the same order on every node, and a removal affects only
// the elements that its writer has seen.

// Push adds elements to a list.
type Push struct {
	Values [][]byte // pushed in this order; they are copied
	// Left puts each value before the first element, or before Pivot.
	Left bool
	// Pivot is the position of the element next to which the values go; nil: an end of the
	// list.
	Pivot []byte
	// Outermost is the position of the element at that end, if [Head.NeedsOutermost].
	Outermost []byte
}

// NeedsOutermost reports whether an edit pushes to an end of the list whose bound the head does not know, as while the key
// still has fields of a stream. Without a bound, the push could reuse the positions of elements.
func (h Head) NeedsOutermost(e *Edit) bool {
	if e == nil || e.Push == nil || e.Push.Pivot != nil || e.Replace || h.Kind() != List || h.NumElements() == 0 {
		return false
	}
	first, last := h.endBounds()
	return first == nil || last == nil
}

// changes returns the push as field changes, given the current list.
func (p *Push) changes(m Mint, list View, replaces bool) []FieldChange {
	time, maker := uint64(m.Time), m.Actor.ID^uint64(m.Actor.Inc)<<32
	if replaces {
		time, maker = p.originByContent()
	}
	from, to, toIsNewer := list.neighbours(p)
	changes := make([]FieldChange, len(p.Values))
	for i, value := range p.Values {
		var at []byte
		switch {
		case from != nil && to != nil:
			at = listpos.Between(from, to, toIsNewer, maker)
		case p.Left:
			at = listpos.Left(to, time, maker)
		default:
			at = listpos.Right(from, time, maker)
		}
		if changes[i] = (FieldChange{Name: at, Value: value}); value == nil {
			changes[i].Value = []byte{}
		}
		if toIsNewer = p.Left; p.Left {
			to = at
		} else {
			from = at
		}
	}
	return changes
}

// NewList yields the fields that a [Push] of values makes in an edit with Replace.
func NewList(values [][]byte) iter.Seq[FieldChange] {
	return func(yield func(FieldChange) bool) {
		time, maker := (&Push{Values: values}).originByContent()
		var at []byte
		for _, value := range values {
			if at = listpos.Right(at, time, maker); value == nil {
				value = []byte{}
			}
			if !yield(FieldChange{Name: at, Value: value}) {
				return
			}
		}
	}
}

// originByContent returns the time and the writer for the positions of a whole new list. They
// are a hash of its elements, so that a RESTORE or RENAME that is repeated at another node after
// UNCERTAIN merges with the first attempt, instead of doubling the list. The time is long past, and
// far from that of any other content, so that different lists do not interleave.
func (p *Push) originByContent() (time, writer uint64) {
	h := xxhash.New()
	var length [8]byte
	for _, value := range p.Values {
		binary.BigEndian.PutUint64(length[:], uint64(len(value)))
		_, _ = h.Write(length[:]) // a hash never fails
		_, _ = h.Write(value)
	}
	return h.Sum64() >> 16, h.Sum64()
}

// neighbours returns the positions between which a push inserts its first value, and which of
// the two is newer. A position is nil if there is no element on that side.
func (v View) neighbours(p *Push) (from, to []byte, toIsNewer bool) {
	at := len(v.fields)
	switch {
	case p.Pivot != nil:
		f := newField(List, p.Pivot)
		if at, _ = search(v.fields, &f); !p.Left {
			at++
		}
	case p.Outermost != nil && p.Left:
		return nil, p.Outermost, true
	case p.Outermost != nil:
		return p.Outermost, nil, false
	case v.ends != nil && p.Left:
		return nil, v.ends[0].bound, true
	case v.ends != nil:
		return v.ends[1].bound, nil, false
	case p.Left:
		at = 0
	}
	latest := hlc.Timestamp(0)
	if at > 0 {
		from = v.fields[at-1].Name[1:]
		_, latest = v.fields[at-1].times()
	}
	if at < len(v.fields) {
		_, its := v.fields[at].times()
		to, toIsNewer = v.fields[at].Name[1:], its > latest
	}
	return from, to, toIsNewer
}

// LoadedIndexes yields the indexes of the loaded elements, from the left or back from the right.
func (v View) LoadedIndexes(back bool) iter.Seq[int] {
	known := v.intervals
	if known == nil {
		known = []Interval{{0, v.n}}
	}
	return func(yield func(int) bool) {
		for i := range known {
			s := known[i]
			if back {
				s = known[len(known)-1-i]
			}
			for j := range s.N {
				if back {
					j = s.N - 1 - j
				}
				if !yield(s.At + j) {
					return
				}
			}
		}
	}
}
