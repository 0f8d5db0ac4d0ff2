package version

import (
	"cmp"
	"fmt"
	"slices"
)

// This file is what clients need who want to see all versions of a field, and to merge them.

// FieldContext returns what a reader of one field has seen of it: the dots that are settled there,
// and what was added.
func (c *Cell) FieldContext(k Kind, name []byte) Context {
	x := Context{Past: c.observed()}
	if k == String {
		return x // what is settled in the fields of all kinds
	}
	f := newField(k, name)
	if had := c.field(&f); had != nil {
		x.Past, x.Totals = had.observed(x.Past), had.seen()
	}
	return x
}

// NewestKind returns of which kind the newest version of the key is, also if it is a collection that
// has no field any more. It is String if that is not known.
func (c *Cell) NewestKind() Kind {
	if v := c.newest(); v != nil {
		return v.Kind()
	}
	return String
}

// Siblings returns the versions of a field that are alive, by dot. To their values is added what
// their writers had not seen. If only increments are left, they are one version.
func (v View) Siblings(name []byte) (out []FieldVersion) {
	f := v.field(name)
	if f == nil {
		return nil
	}
	for _, s := range f.Live {
		if !s.Removed && v.generation.Contains(&s) {
			s.Value = f.valueWithIncrements(&s, v.generation)
			out = append(out, s)
		}
	}
	if value, ok := f.value(v.generation); ok && len(out) == 0 {
		last := slices.MaxFunc(f.Contributions, func(t, u FieldContribution) int { return cmp.Compare(t.Time, u.Time) })
		out = append(out, FieldVersion{Dot: Dot{last.Actor, last.Last}, Time: last.Time, Value: value})
	}
	return out
}

// FieldVersions returns a cell whose versions have the dots of a field's, without their values; nil:
// there is no field.
func (c *Cell) FieldVersions(name []byte) *Cell {
	var versions []Version
	for _, f := range (Projection{Names: [][]byte{name}}).Fields() {
		if known := c.field(&f); known != nil {
			for i := range known.Live {
				versions = append(versions, Version{Dot: known.Live[i].Dot, Time: known.Live[i].Time})
			}
			for _, t := range known.Contributions {
				versions = append(versions, Version{Dot: Dot{t.Actor, t.Last}, Time: t.Time})
			}
		}
	}
	slices.SortFunc(versions, func(v, w Version) int { return v.Dot.Compare(w.Dot) })
	return NewCell(slices.CompactFunc(versions, func(v, w Version) bool { return v.Dot == w.Dot }), nil)
}

// checkSiblings returns the error of an edit that makes more siblings than most; 0: there may be any
// number. was is the cell before it.
func (c *Cell) checkSiblings(was *Cell, e Edit, limit int) error {
	for i := range e.Changes {
		if e.Changes[i].Context == nil || limit == 0 {
			continue
		}
		f, had := newField(e.Kind, e.Changes[i].Name), 0
		if known := was.field(&f); known != nil {
			had = len(known.Live)
		}
		if now := c.field(&f); now != nil && len(now.Live) > max(limit, had) {
			return fmt.Errorf("%w (the limit is %d)", ErrTooManySiblings, limit)
		}
	}
	return nil
}
