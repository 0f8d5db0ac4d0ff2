package version

import (
	"github.com/dynaring/dynaring/storage/listpos"
)

// The elements of a list are fields, whose names are their places (package listpos). So whatever holds for fields holds
// for them: what two sides push at the same time is there afterwards, in the same order on every node, and a removal
// names the elements that its writer has seen.

// Push adds elements to a list.
type Push struct {
	Values [][]byte // one after the other; they are copied
	// Left: each is put before the first element, or before Pivot.
	Left bool
	// Pivot is the place of the element beside which they are put; nil: they come to an end of the list.
	Pivot []byte
}

// changes returns the push as changes of fields. list is what the list is now.
func (p *Push) changes(m Mint, list View) []FieldChange {
	maker := m.Actor.ID ^ uint64(m.Actor.Inc)<<32
	from, to, toIsNewer := list.around(p)
	changes := make([]FieldChange, len(p.Values))
	for i, value := range p.Values {
		var at []byte
		switch {
		case from != nil && to != nil:
			at = listpos.Between(from, to, toIsNewer, maker)
		case p.Left:
			at = listpos.Left(to, uint64(m.Time), maker)
		default:
			at = listpos.Right(from, uint64(m.Time), maker)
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

// around returns the places of the elements between which a push puts the next one, and which of them is newer; nil:
// there is none on that side.
func (v View) around(p *Push) (from, to []byte, toIsNewer bool) {
	at := len(v.fields)
	switch {
	case p.Pivot != nil:
		f := newField(List, p.Pivot)
		if at, _ = search(v.fields, &f); !p.Left {
			at++
		}
	case v.ends != nil && p.Left:
		return nil, v.ends[0].beyond, true
	case v.ends != nil:
		return v.ends[1].beyond, nil, false
	case p.Left:
		at = 0
	}
	latest := Timestamp(0)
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
