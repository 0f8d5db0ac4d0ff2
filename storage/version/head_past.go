package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// While a replica lacks some writes to a collection, every field that a later write touches gets a Past
// of its own. So that the head stays small, the replica spills these Pasts to rows. The head then records
// only their union, as the Past of a field that is never written. That field goes, like any Past, once all
// fields have observed its dots.
//
// Such a head has another digest than its whole cell. A merge needs the spilled Pasts of its fields, and a
// join or a transfer all of them.

// spilledDots returns the union of the spilled Pasts.
func (h Head) spilledDots() vclock.DotSet {
	if f := h.fields(); len(f) > 0 && f[len(f)-1].standsForSpilled() {
		return f[len(f)-1].Past
	}
	return nil
}

// HasSpilledPasts reports whether the cell is a head that has spilled Pasts.
func (c *Cell) HasSpilledPasts() bool { return c.IsHead() && len(Head{c}.spilledDots()) > 0 }

// appendSpilled appends the field that stands for spilled Pasts, if they have any dots.
func appendSpilled(fields []Field, dots vclock.DotSet) []Field {
	if len(dots) == 0 {
		return fields
	}
	f := namedField(spilledName)
	f.Past = dots
	return append(fields, f)
}

// SpillPasts returns the head without its fields' Pasts, and those Pasts. Loaded fields stay loaded.
func (h Head) SpillPasts() (head Head, pasts []Field) {
	pasts, dots := Span{}.Of(h.Fields), h.spilledDots()
	for i := range pasts {
		dots = dots.Union(pasts[i].Past)
	}
	return h.withHeadFields(appendSpilled(h.expiries(), dots)), pasts
}

// WithPasts returns the head with some sorted Pasts that it has spilled, or with all of them.
func (h Head) WithPasts(pasts []Field, all bool) Head {
	observed, pasts := h.observed(), slices.Clone(pasts)
	for i := range pasts {
		pasts[i].Past = pasts[i].Past.Without(observed) // rows are not rewritten when missing writes arrive
	}
	fields := slices.Concat(h.expiries(), sorted.Union(Span{}.Of(h.Fields), pasts, compareFields, mergePasts))
	if !all {
		fields = appendSpilled(fields, h.spilledDots())
	}
	return h.withHeadFields(fields)
}

func mergePasts(f, g Field) Field {
	f.Past = f.Past.Union(g.Past)
	return f
}

func (h Head) withHeadFields(fields []Field) Head {
	coll := *h.Collection
	coll.Fields = fields
	return Head{h.withCollection(&coll)}
}

// PastCell returns the cell for the row of a spilled Past, which holds stored so far. Like a [FieldCell], it has only
// that one field.
func PastCell(past Field, stored *Cell) *Cell {
	return newCollectionCell(nil, nil, sorted.Union([]Field{past}, stored.fields(), compareFields, mergePasts), nil)
}
