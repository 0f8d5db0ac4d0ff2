package version

// format5Delta returns a change of a field as data from before format 6 have it: without runs, renewals or
// rules. Today's code must read and merge such fields for good. The result is nil if there is no such
// form: for a removal, or unless c is a live hash.
func format5Delta(c *Cell, m Mint, change FieldChange) *Cell {
	view, alive := c.View(m.Now)
	gen, isNew := nextGeneration(c.expiry(), m, alive)
	dot, err := m.next(c.Highest(m.Actor))
	if !alive || view.Kind != Hash || isNew || err != nil {
		return nil
	}
	known, s, f := c.Context(), visibility{gen.Begin, m.Now}, newField(Hash, change.Name)
	v := Version{Dot: dot, Past: known.Past.DropOldTimes(), Time: m.Time, Flags: Hash.flags(), Seen: known.Seen}
	had := f
	if found := c.LookupField(&f); found != nil {
		had = *found
	}
	past, exists := had.observed(v.Past.Without(known.Missing)), had.isVisible(s)
	value := FieldVersion{Dot: dot, Time: m.Time, Value: change.Value, Seen: had.seen(), Expiry: change.expiry()}
	if exists && (change.KeepExpiry || change.Add) {
		value.Expiry = had.expiry(s.begin)
	}
	switch {
	case change.Add:
		own := FieldContribution{Actor: m.Actor, From: dot.Counter - 1}
		for _, t := range had.Contributions {
			if t.Actor == m.Actor && s.counts(&t, &had, had.newest(s)) {
				own = t
			}
		}
		own.Last, own.Sum, own.Time, own.Expiry = dot.Counter, own.Sum+change.By, m.Time, value.Expiry
		f.Contributions, value.Value = []FieldContribution{own}, []byte("0")
		if own.Run {
			return nil
		}
	case change.KeepValue && exists:
		value = had.withExpiry(dot, change.expiry(), s)
	case change.Value == nil:
		return nil
	}
	if !change.Add || !exists {
		f.Live, f.Past = []FieldVersion{value}, past
	}
	f.keepRuns(&had)
	return newEdited(v, Collection{Fields: []Field{f}, Missing: v.Past, IsDelta: true})
}
