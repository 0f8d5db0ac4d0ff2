package version

import (
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Edit applies an edit under a new dot. Results and errors are those of [Cell.Put]. A change
// without a context replaces all that this cell holds of its field. An edit that leaves no
// field deletes the key, or leaves it without fields, which reads the same.
//
// c is whole, or a head into which the changed fields are loaded, unless [Head.NeedsAll].
func (c *Cell) Edit(m Mint, e Edit) (next *Cell, delta Mergeable, dot vclock.Dot, err error) {
	if e.OnlyExpired || e.Sweep != nil {
		return c.freeFields(m, &e)
	}
	if e.IgnoresExpiry {
		m.Now = 0
	}
	was, alive := c.View(m.Now)
	if alive = alive && was.Kind == e.Kind && !e.Replace; !alive {
		was = View{}
	}
	if e.Push != nil {
		e.Changes = append(slices.Clip(e.Changes), e.Push.changes(m, was, e.Replace)...)
	}
	if c.replacesUnions(&e, m.Now) {
		pages, _ := c.Pages(m.Now)
		e.Changes = pages.withUnions(e.Changes)
	}
	if alive && was.emptiedBy(e.Changes) && !c.keepsInvisible(&e, m.Now) || e.Replace && len(e.Changes) == 0 {
		return c.Put(m, e.deletion())
	}
	e.Changes = e.changesBy(m.Actor)
	highest := c.Highest(m.Actor)
	for i := range e.Changes {
		if x := e.Changes[i].Context; x != nil {
			highest = max(highest, x.Past.Highest(m.Actor))
		}
	}
	if dot, err = m.next(highest); err != nil {
		return nil, Mergeable{}, vclock.Dot{}, err
	}
	known := c.Context()
	v := Version{Dot: dot, Past: known.Past.DropOldTimes(), Time: m.Time, Flags: e.Kind.flags(), Seen: known.Seen}
	if e.Kind == Bitmap {
		if v.Renewed = m.Time; alive {
			v.Renewed = c.newest().rank()
		}
	}
	spare, err := v.reserveDots(m, e.mostSiblings()-1)
	if dot = v.Dot; err != nil {
		return nil, Mergeable{}, vclock.Dot{}, err
	}
	gen, write := nextGeneration(c.expiry(), m, alive)
	if e.Expires {
		gen.End, write = e.Expiry, true
	} else if !alive && e.onlyRemoves() { // a new generation would take away the expiry of a concurrent write
		if write = false; !c.keepsInvisible(&e, m.Now) {
			gen, write = c.lastGeneration(m.Now)
		}
	}
	if alive && len(e.Changes) == 1 && !e.Expires && e.Intent == nil && e.Rule == LastWriter && spare == nil {
		if next = c.afterSet(&v, was.field(e.Changes[0].Name), &e.Changes[0]); next != nil {
			return next, Mergeable{next}, dot, nil
		}
	}
	partial := alive || c.keepsInvisible(&e, m.Now)
	var observed vclock.DotSet // what the changed fields claim to have observed
	if partial {
		observed = v.Past.Without(known.Missing)
	}
	var changes []Field
	if write || e.Intent != nil {
		if e.Expires && e.Expiry == 0 { // after a PERSIST, writers expect no expiry
			gen.Former = 0
		} else {
			gen.Former = latestEnd(c.expiry())
		}
		f := set(namedField(expiryName), &v, c.expiryValue(gen, e.Intent))
		f.Past = c.expiry().observed(observed)
		changes = append(changes, f)
	}
	changes = slices.Grow(changes, len(e.Changes))
	for i := range e.Changes {
		changes = append(changes, c.changeField(&e, &e.Changes[i], &v, observed, visibility{gen.Begin, m.Now}, partial))
		if f := &changes[len(changes)-1]; e.Changes[i].withSiblings && partial && c.LookupField(f) != nil {
			*f = f.withSiblingsOf(c.LookupField(f), observed)
		}
	}
	if alive && e.ChangesOnlyExpiry() && e.Kind != Bitmap {
		v.Time, v.Renewed = c.newest().Time, m.Time // so that a concurrent write of another kind wins
	}
	slices.SortFunc(changes, func(f, g Field) int { return compareFields(&f, &g) })
	quick := false
	if partial && spare == nil {
		next, quick = c.afterEdit(&v, changes)
	}
	switch {
	case quick && len(next.enc) <= maxFullStateBytes && next.counters == 0:
		delta = Mergeable{next}
	case partial:
		// In the fields that it does not name, the delta has observed only its own dots.
		delta = Mergeable{newEdited(v, Collection{Fields: changes, Missing: v.Past.Without(spare), IsDelta: true})}
	default:
		delta = Mergeable{c.replaceAll(v, changes, known.Missing, Write{})}
	}
	if !quick {
		next = c.Apply(delta)
	}
	if err := next.checkSiblings(c, e, m.MaxSiblings); err != nil {
		return nil, Mergeable{}, vclock.Dot{}, err
	}
	return next, delta, dot, nil
}

// afterSet is afterEdit for an edit that only overwrites known, the cell's only field. It
// returns nil if the edit does more, or if the result is too large to be its own delta.
func (c *Cell) afterSet(v *Version, known *Field, change *FieldChange) *Cell {
	if known == nil || len(c.Fields) > 1 || !c.isSimple() || c.counters > 0 || change.Value == nil || change.Context != nil ||
		change.Expiry != 0 || change.KeepExpiry || len(c.enc)-len(known.Live[0].Value)+len(change.Value) > maxFullStateBytes {
		return nil
	}
	f := new(singleField)
	f.live[0] = FieldVersion{Dot: v.Dot, Time: v.Time, Value: change.Value}
	f.fields[0] = Field{Name: known.Name, hash: known.hash, Live: f.live[:]}
	return newEdited(*v, Collection{Fields: f.fields[:], owned: true})
}

// changeField returns the delta of one field for the write v. observed is what v's writer had
// observed in all fields. c is as for [Cell.Edit].
func (c *Cell) changeField(e *Edit, change *FieldChange, v *Version, observed vclock.DotSet, s visibility, partial bool) Field {
	f := newField(e.Kind, change.Name)
	had := f
	if known := c.LookupField(&f); known != nil {
		had = *known
	}
	past, seen := had.observed(observed), had.seen()
	if x := change.Context; x != nil && partial {
		past, seen = x.Past, x.Seen
	} else if x != nil { // v replaces the whole key
		past, seen = past.Union(x.Past), unionSeen(seen, x.Seen)
	}
	exists := partial && had.isVisible(s)
	switch f.Past = past; {
	case change.Add:
		return had.increment(v, change.By, s, past, exists)
	case change.Resend && partial:
		f.Live, f.Contributions = had.Live, had.Contributions
	case change.KeepValue && exists:
		f.Live = had.renewals(v.Dot, change.expiry(), s)
	case change.KeepValue && partial:
		return had.expiredRemoval(e, v, past, s)
	case change.Siblings != nil:
		return had.reset(v, past, seen, change.Siblings.fieldVersions(v)...)
	case change.Value != nil:
		value := FieldVersion{Dot: v.Dot, Time: v.Time, Value: change.Value, Expiry: change.expiry(), extra: ruleExtras[e.Rule]}
		if change.KeepExpiry && exists {
			value.Expiry = had.expiry(s.begin)
		}
		return had.reset(v, past, seen, value)
	default:
		return had.removal(v, past, seen)
	}
	f.keepRuns(&had)
	return f
}

// expiredRemoval is [Field.removal] for a field that has expired.
func (f *Field) expiredRemoval(e *Edit, v *Version, past vclock.DotSet, s visibility) Field {
	delta := f.removal(v, past, f.seen())
	if !e.ExpiryIsFinal {
		delta.addVersions(f.renewals(v.Dot, 0, s))
	}
	return delta
}

// checkSiblings fails if an edit has raised a field's siblings above limit; 0 means no limit.
// was is the cell before the edit. c is as for [Cell.Edit].
func (c *Cell) checkSiblings(was *Cell, e Edit, limit int) error {
	for i := range e.Changes {
		if e.Changes[i].Context == nil || limit == 0 {
			continue
		}
		f, had := newField(e.Kind, e.Changes[i].Name), 0
		if known := was.LookupField(&f); known != nil {
			had = len(known.Live)
		}
		if now := c.LookupField(&f); now != nil && len(now.Live) > max(limit, had) {
			return fmt.Errorf("%w (the limit is %d)", ErrTooManySiblings, limit)
		}
	}
	return nil
}

// freeFields is Edit for [Edit.OnlyExpired] and [Edit.Sweep]. No client has asked for this write, so it
// must change nothing that a client can see: it takes the timestamp of the key's newest version,
// replaces no version of another kind, and leaves no tombstone if it removes the last field.
func (c *Cell) freeFields(m Mint, e *Edit) (next *Cell, delta Mergeable, dot vclock.Dot, err error) {
	if !c.IsCollection() || e.Sweep != nil && c.Kind() == String && c.End() > m.Now { // a string would get a sibling
		return c, Mergeable{}, vclock.Dot{}, nil
	}
	if dot, err = m.next(c.Highest(m.Actor)); err != nil {
		return nil, Mergeable{}, vclock.Dot{}, err
	}
	v := Version{Dot: dot, Flags: e.Kind.flags()}
	for i := range c.Versions {
		if w := &c.Versions[i]; w.Kind() == e.Kind {
			v.Past, v.Seen = v.Past.Union(w.Clock()), unionSeen(v.Seen, w.Seen)
			v.Time, v.Renewed = max(v.Time, w.Time), max(v.Renewed, w.Renewed)
		}
	}
	v.Past = v.Past.DropOldTimes()
	var changes []Field
	var stable Stable
	if e.Sweep != nil {
		stable = Stable{e.Sweep.Dots, min(e.Sweep.Begin, c.earliestBegin())}
	}
	observed := c.observed()
	for i := range e.Changes {
		switch f := c.LookupField(new(newField(e.Kind, e.Changes[i].Name))); {
		case f == nil:
		case stable.Frees(f):
			changes = append(changes, Field{Name: f.Name, hash: f.hash, Past: f.observed(observed)})
		case e.OnlyExpired && c.hasFieldExpired(f, m.Now):
			changes = append(changes, f.expiredRemoval(e, &v, f.observed(observed), visibility{c.earliestBegin(), m.Now}))
		}
	}
	if len(changes) == 0 {
		return c, Mergeable{}, vclock.Dot{}, nil
	}
	delta = Mergeable{newEdited(v, Collection{Fields: Sorted(changes), Missing: v.Past, IsDelta: true})}
	return c.Apply(delta), delta, dot, nil
}
