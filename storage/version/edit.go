package version

import (
	"bytes"
	"slices"
)

// Edit is what a command changes of a collection. If the key is nothing, or something else, it
// becomes a collection that has only what the edit sets.
type Edit struct {
	Kind    Kind
	Changes []FieldChange // each name once
	Push    *Push         // elements that are added to a list; nil: none
	// Replace: everything that the key was is gone.
	Replace bool
	// Expires: the collection is given another end, in Unix ms; 0: it has none.
	Expires bool
	Expiry  int64
}

// FieldChange is what an edit does to one field. Without a value, it removes the field.
type FieldChange struct {
	Name, Value []byte // the value is copied
	// Context is what a client has seen of the field ([Cell.FieldContext]), and all that the change
	// replaces of it; nil: everything here. It does not go with Add.
	Context *Context
	// Add: By is added to the field's number instead. The field must have one, or not exist.
	Add bool
	By  int64
	// Unless: the change is left out if this actor makes the edit.
	Unless Actor
}

// Edit changes a collection. Results and errors are those of [Cell.Put]. What a client has seen
// of the key when it names nothing else is everything here. An edit that leaves no field deletes
// the key.
func (c *Cell) Edit(m Mint, e Edit) (next, delta *Cell, dot Dot, err error) {
	was, alive := c.View(m.Now)
	if alive = alive && was.Kind == e.Kind && !e.Replace; !alive {
		was = View{}
	}
	if e.Push != nil {
		e.Changes = append(slices.Clip(e.Changes), e.Push.changes(m, was)...)
	}
	if alive && was.emptiedBy(e.Changes) || e.Replace && len(e.Changes) == 0 {
		return c.Put(m, Write{Tombstone: true})
	}
	e.Changes = e.changesBy(m.Actor)
	highest := c.Highest(m.Actor)
	for i := range e.Changes {
		if x := e.Changes[i].Context; x != nil {
			highest = max(highest, x.Past.Highest(m.Actor))
		}
	}
	if dot, err = m.next(highest); err != nil {
		return nil, nil, Dot{}, err
	}
	known := c.Context()
	v := Version{Dot: dot, Past: known.Past.dropOldTimes(), Time: m.Time, Flags: e.Kind.flags(), Seen: known.Totals}
	gen, write := nextGeneration(c.expiry(), m, alive)
	if e.Expires {
		gen.End, write = e.Expiry, true
	}
	if alive && len(e.Changes) == 1 && !e.Expires {
		if next = c.afterSet(&v, was.field(e.Changes[0].Name), &e.Changes[0]); next != nil {
			return next, next, dot, nil
		}
	}
	partial := alive || c.hasExpired(m.Now)
	var observed DotSet // that the changes say of their fields
	if partial {
		observed = v.Past.Without(known.Missing)
	}
	var changes []Field
	if write {
		f := set(namedField(expiryName), &v, gen.value())
		f.Past = c.expiry().observed(observed)
		changes = append(changes, f)
	}
	changes = slices.Grow(changes, len(e.Changes))
	for i := range e.Changes {
		changes = append(changes, c.changeField(e.Kind, &e.Changes[i], &v, observed, gen, partial))
	}
	if partial {
		changes = c.removeExpired(changes, &v, observed, gen.Begin, m.Now)
	}
	slices.SortFunc(changes, func(f, g Field) int { return compareFields(&f, &g) })
	quick := false
	if partial {
		next, quick = c.afterEdit(&v, changes)
	}
	switch {
	case quick && len(next.enc) <= maxFullStateBytes && next.counters == 0:
		delta = next
	case partial:
		// It has settled only its own dot in the other fields.
		delta = newEdited(v, Collection{Fields: changes, Missing: v.Past, IsDelta: true})
	default:
		delta = c.replaceAll(v, changes, known.Missing, Write{})
	}
	if !quick {
		next = Merge(c, delta)
	}
	if err := next.checkSiblings(c, e, m.MaxSiblings); err != nil {
		return nil, nil, Dot{}, err
	}
	return next, delta, dot, nil
}

// changesBy returns the changes that an actor makes.
func (e *Edit) changesBy(a Actor) []FieldChange {
	unless := func(c FieldChange) bool { return c.Unless == a && a != (Actor{}) }
	if !slices.ContainsFunc(e.Changes, unless) {
		return e.Changes
	}
	return slices.DeleteFunc(slices.Clone(e.Changes), unless)
}

// changeField returns what v makes of a field. settled is what its writer had seen in all fields.
func (c *Cell) changeField(k Kind, change *FieldChange, v *Version, observed DotSet, gen Generation, partial bool) Field {
	f := newField(k, change.Name)
	had := Field{}
	if known := c.field(&f); known != nil {
		had = *known
	}
	past, seen := had.observed(observed), had.seen()
	if x := change.Context; x != nil {
		if past = x.Past; partial {
			seen = x.Totals
		} else {
			seen = unionSeen(seen, x.Totals) // v replaces all that the key was
		}
	}
	switch {
	case change.Add:
		if f = increment(f, had, v, change.By, gen); len(f.Live) == 0 {
			return f // a number that is added to another one replaces nothing
		}
	case change.Value != nil:
		f = set(f, v, change.Value)
		f.Live[0].Seen = seen
	default:
		f.Live = removed(seen, v)
	}
	f.Past = past
	return f
}

func set(f Field, v *Version, value []byte) Field {
	f.Live = []FieldVersion{{Dot: v.Dot, Time: v.Time, Value: value}}
	return f
}

// removed returns what is left of a field that v removes, whose writer had seen what was added to it.
func removed(seen []SeenContribution, v *Version) []FieldVersion {
	if len(seen) == 0 {
		return nil
	}
	return []FieldVersion{{Dot: v.Dot, Time: v.Time, Seen: seen, Removed: true}}
}

// Fields that expired with an earlier life are hidden until tombstone collection drops them. That has to wait for
// some quiet, and some collections are written all the time. So each write also removes a few that
// have been hidden for so long that nobody can have given them more time in the meantime.
const (
	removeExpiredAfter = 3_600_000 // ms
	maxRemovedExpired  = 64
)

// removeExpired appends the removal of such fields, of a life that began before begin, to the changes.
func (c *Cell) removeExpired(changes []Field, v *Version, observed DotSet, begin Timestamp, now int64) []Field {
	if begin == 0 {
		return changes
	}
	fields, named := c.fields(), changes
	if c.IsLarge() {
		fields = c.loaded
	}
	for i := range fields {
		f := &fields[i]
		_, latest := f.times()
		if f.Name[0] == 0 || len(f.Live) == 0 || latest >= begin || latest.Millis() >= now-removeExpiredAfter ||
			slices.ContainsFunc(named, func(g Field) bool { return compareFields(&g, f) == 0 }) {
			continue
		}
		if len(changes)-len(named) == maxRemovedExpired {
			break
		}
		changes = append(changes, Field{Name: f.Name, hash: f.hash, Live: removed(f.seen(), v), Past: f.observed(observed)})
	}
	return changes
}

// replaceAll returns the cell that removes every version that its writer had seen, and then makes the
// changes. It also names fields that it does not change: those that say more than the cell of what is settled
// there, and those with versions of which it does not say so (pages.go). w says what the writer had seen of numbers.
func (c *Cell) replaceAll(v Version, changes []Field, missing DotSet, w Write) *Cell {
	remove := func(f Field, seen []SeenContribution) {
		at, found := search(changes, &f)
		if !found {
			changes = slices.Insert(changes, at, Field{Name: f.Name, hash: f.hash, Live: removed(seen, &v)})
		}
		changes[at].Past = changes[at].Past.Union(f.Past)
	}
	observed := v.Clock().Without(missing)
	for _, f := range c.fields() {
		if w.Context == nil && slices.ContainsFunc(f.Live, func(v FieldVersion) bool { return !observed.Contains(v.Dot) }) {
			f.Past = f.observed(nil)
		}
		if len(f.Past) > 0 || f.isCounter() {
			remove(f, w.seenOf(&f))
		}
	}
	for _, f := range w.CounterFields.fields() {
		if known := c.field(&f); known == nil || len(known.Past) == 0 && !known.isCounter() {
			f.Past = nil
			remove(f, f.seen())
		}
	}
	for i := range changes {
		changes[i].Past = changes[i].Past.Without(observed)
	}
	return newEdited(v, Collection{Fields: slices.DeleteFunc(changes, func(f Field) bool { return f.empty() }), Missing: missing})
}

// seenOf returns what the writer had seen that was added to a field.
func (w *Write) seenOf(f *Field) []SeenContribution {
	if w.Context == nil {
		return f.seen()
	}
	if known := w.CounterFields.field(f); known != nil {
		return known.seen()
	}
	// The context has no sums. So a tally counts as seen if its last increment was.
	known := Field{Live: slices.Clone(f.Live), Contributions: slices.Clone(f.Contributions)}
	known.Live = slices.DeleteFunc(known.Live, func(v FieldVersion) bool { return !w.Context.has(v.Dot) })
	known.Contributions = slices.DeleteFunc(known.Contributions, func(t FieldContribution) bool { return !w.Context.has(Dot{t.Actor, t.Last}) })
	return known.seen()
}

// Numbers returns those of the cell's fields to which increments matter, as a cell; nil: there are none.
func (c *Cell) Numbers() *Cell {
	var fields []Field
	for _, f := range c.fields() {
		if f.isCounter() {
			f.Past = nil
			fields = append(fields, f)
		}
	}
	return newCollectionCell(nil, nil, fields, nil)
}

// replaceCollection is the end of Put for a key that is a collection, or was one: v replaces all of it.
// missing is what its writer had not seen in all fields.
func (c *Cell) replaceCollection(m Mint, v Version, missing DotSet, w Write) (delta *Cell) {
	var changes []Field
	if gen, ok := c.lastGeneration(m.Now); ok {
		changes = append(changes, set(namedField(expiryName), &v, gen.value()))
	}
	return c.replaceAll(v, changes, missing, w)
}

// field returns the cell's field of f's name; nil: there is none.
func (c *Cell) field(f *Field) *Field {
	if c == nil || c.Collection == nil {
		return nil
	}
	for _, fields := range [...][]Field{c.loaded, c.Fields} {
		if at, found := search(fields, f); found {
			return &fields[at]
		}
	}
	return nil
}

// expiry returns the field that has the lifetime; it may be empty.
func (c *Cell) expiry() *Field {
	if f := c.fields(); len(f) > 0 && bytes.Equal(f[0].Name, expiryName) {
		return &f[0]
	}
	return &Field{}
}
