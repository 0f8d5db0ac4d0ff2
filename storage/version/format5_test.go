package version

import "github.com/dynaring/dynaring/storage/version/vclock"

// editInFormat5 is [Cell.Edit] as it has written the data from before format 6: without runs, renewals or rules.
// Such fields must be read, merged and collected for good, so the tests go on making them.
func (c *Cell) editInFormat5(m Mint, e Edit) (next *Cell, delta Mergeable, dot vclock.Dot, err error) {
	e.ExpiryIsFinal = true
	was, alive := c.View(m.Now)
	alive = alive && was.Kind == e.Kind && !e.Replace
	if next, delta, dot, err = c.Edit(m, e); err != nil || e.OnlyExpired || e.onlyRemoves() {
		return next, delta, dot, err
	}
	known, partial := c.Context(), alive || c.keepsInvisible(&e, m.Now)
	v := Version{Dot: dot, Past: known.Past.DropOldTimes(), Time: m.Time, Flags: e.Kind.flags(), Seen: known.Seen}
	var observed vclock.DotSet
	if partial {
		observed = v.Past.Without(known.Missing)
	}
	var changes []Field
	gen, write := nextGeneration(c.expiry(), m, alive)
	if e.Expires {
		gen.End, write = e.Expiry, true
	}
	if write {
		changes = []Field{set(namedField(expiryName), &v, gen.value(new(Intent)))}
		changes[0].Past = c.expiry().observed(observed)
	}
	for i := range e.Changes {
		changes = append(changes, c.changeFieldInFormat5(&e, &e.Changes[i], &v, observed, visibility{gen.Begin, m.Now}, partial))
	}
	if partial {
		delta.cell = newEdited(v, Collection{Fields: Sorted(changes), Missing: v.Past, IsDelta: true})
	} else {
		delta.cell = c.replaceAll(v, Sorted(changes), known.Missing, Write{})
	}
	return c.Apply(delta), delta, dot, nil
}

func (c *Cell) changeFieldInFormat5(e *Edit, change *FieldChange, v *Version, observed vclock.DotSet, s visibility, partial bool) Field {
	f := newField(e.Kind, change.Name)
	had := f
	if known := c.LookupField(&f); known != nil {
		had = *known
	}
	today, exists := c.changeField(e, change, v, observed, s, partial), partial && had.isVisible(s)
	value := FieldVersion{Dot: v.Dot, Time: v.Time, Value: change.Value, Seen: had.seen(), Expiry: change.expiry()}
	if exists && (change.KeepExpiry || change.Add) {
		value.Expiry = had.expiry(s.begin)
	}
	switch {
	case change.Add:
		own := FieldContribution{Actor: v.Dot.Actor, From: v.Dot.Counter - 1}
		for _, t := range had.Contributions {
			if t.Actor == own.Actor && s.counts(&t, &had, had.newest(s)) {
				own = t
			}
		}
		if own.Run {
			return today
		}
		own.Last, own.Sum, own.Time, own.Expiry = v.Dot.Counter, own.Sum+change.By, v.Time, value.Expiry
		f.Contributions, value.Value = []FieldContribution{own}, []byte("0")
	case change.KeepValue && exists:
		value = had.withExpiry(v.Dot, change.expiry(), s)
	case change.Value == nil:
		return today
	case change.Context != nil && partial:
		value.Seen = change.Context.Seen
	case change.Context != nil:
		value.Seen = unionSeen(value.Seen, change.Context.Seen)
	}
	if !change.Add || !exists {
		f.Live, f.Past = []FieldVersion{value}, today.Past
	}
	f.keepRuns(&had)
	return f
}

// editor returns today's writer, or that of format 5.
func editor(upgraded bool) func(*Cell, Mint, Edit) (*Cell, Mergeable, vclock.Dot, error) {
	if upgraded {
		return (*Cell).Edit
	}
	return (*Cell).editInFormat5
}
