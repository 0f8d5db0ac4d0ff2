package version

import (
	"cmp"
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file serves clients that read all siblings of a field, and resolve them themselves.

// FieldContext returns the causal context of a reader of one field: the dots that the field has
// observed, and its contributions.
func (c *Cell) FieldContext(k Kind, name []byte) Context {
	x := Context{Past: c.observed()}
	if k == String {
		return x // what the fields of all kinds have observed
	}
	f := newField(k, name)
	if had := c.LookupField(&f); had != nil {
		x.Past, x.Seen = had.observed(x.Past), had.seen()
	}
	return x
}

// Siblings returns a field's live versions, sorted by dot. Each value includes the increments
// that its writer had not seen. If only increments are left, they form one version.
func (v View) Siblings(name []byte) (out []FieldVersion) {
	f := v.field(name)
	if f == nil {
		return nil
	}
	for _, s := range f.Live {
		if v.visibility().shows(&s) {
			s.Value = f.valueWithIncrements(&s, v.visibility())
			out = append(out, s)
		}
	}
	if value, ok := f.value(v.visibility()); ok && len(out) == 0 {
		last := slices.MaxFunc(f.Contributions, func(t, u FieldContribution) int { return cmp.Compare(t.Time, u.Time) })
		out = append(out, FieldVersion{Dot: vclock.Dot{Actor: last.Actor, Counter: last.Last}, Time: last.Time, Value: value, Expiry: v.ExpiryOf(f)})
	}
	return out
}

// FieldVersions returns a cell with one version, without a value, for each dot in a field. It
// is nil if there is no such field.
func (c *Cell) FieldVersions(name []byte) *Cell {
	var versions []Version
	for _, f := range (Projection{Names: [][]byte{name}}).Fields() {
		if known := c.LookupField(&f); known != nil {
			for i := range known.Live {
				versions = append(versions, Version{Dot: known.Live[i].Dot, Time: known.Live[i].Time})
			}
			for _, t := range known.Contributions {
				versions = append(versions, Version{Dot: vclock.Dot{Actor: t.Actor, Counter: t.Last}, Time: t.Time})
			}
		}
	}
	slices.SortFunc(versions, func(v, w Version) int { return v.Dot.Compare(w.Dot) })
	return NewCell(slices.CompactFunc(versions, func(v, w Version) bool { return v.Dot == w.Dot }), nil)
}
