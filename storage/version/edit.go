package version

import (
	"bytes"
	"slices"
)

// Edit is a command's change to a collection. If the key is absent or of another kind, it
// becomes a collection with only the fields that the edit sets.
type Edit struct {
	Kind    Kind
	Changes []FieldChange // each name once
	Push    *Push         // elements that are added to a list; nil: none
	// Replace removes everything that the key held before.
	Replace bool
	// Expires sets the collection's expiry to Expiry, in Unix ms; 0: none.
	Expires bool
	Expiry  int64
	// OnlyExpired makes the edit remove those of the named fields of a hash that have expired, and
	// do nothing else. It only frees space. If none has expired, there is no write, and no delta.
	OnlyExpired bool
}

// FieldChange is what an edit does to one field. Without a value, it removes the field.
type FieldChange struct {
	Name, Value []byte // the value is copied
	// Context is what a client has seen of the field ([Cell.FieldContext]): the change replaces
	// only that. nil: all that this replica holds. It cannot be combined with Add.
	Context *Context
	// Add increments the field by By instead. The field must hold a number, or not exist.
	Add bool
	By  int64
	// SkipFor names an actor for which the change is skipped.
	SkipFor Actor

	// Expiry is when the field of a hash expires, in Unix ms; 0: never. Add keeps the expiry.
	Expiry int64
	// KeepExpiry sets Value, and keeps the field's expiry instead.
	KeepExpiry bool
	// KeepValue sets only Expiry. A field that does not exist stays absent.
	KeepValue bool
	// Resend changes nothing, but puts the field into the delta, with the dots that it has. So a
	// quorum that acknowledges this write also holds the field's earlier writes.
	Resend bool
}

// Removes reports whether the change removes its field.
func (c *FieldChange) Removes() bool { return c.Value == nil && !c.Add && !c.KeepValue && !c.Resend }

// expiry returns Expiry as a version stores it: a time before 1970 has passed like any other.
func (c *FieldChange) expiry() int64 {
	if c.Expiry < 0 {
		return 1
	}
	return c.Expiry
}

// Edit applies an edit under a new dot. Results and errors are those of [Cell.Put]. A change
// without a context replaces all that this cell holds of its field. An edit that leaves no
// field deletes the key, or leaves it without fields, which reads the same.
func (c *Cell) Edit(m Mint, e Edit) (next, delta *Cell, dot Dot, err error) {
	if e.OnlyExpired {
		return c.removeExpiredFields(m, e.Changes)
	}
	was, alive := c.View(m.Now)
	if alive = alive && was.Kind == e.Kind && !e.Replace; !alive {
		was = View{}
	}
	if e.Push != nil {
		e.Changes = append(slices.Clip(e.Changes), e.Push.changes(m, was, e.Replace)...)
	}
	if alive && !c.keepsMarkers(&e) && was.emptiedBy(e.Changes) || e.Replace && len(e.Changes) == 0 {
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
	v := Version{Dot: dot, Past: known.Past.dropOldTimes(), Time: m.Time, Flags: e.Kind.flags(), Seen: known.Seen}
	gen, write := nextGeneration(c.expiry(), m, alive)
	if e.Expires {
		gen.End, write = e.Expiry, true
	}
	if alive && len(e.Changes) == 1 && !e.Expires {
		if next = c.afterSet(&v, was.field(e.Changes[0].Name), &e.Changes[0]); next != nil {
			return next, next, dot, nil
		}
	}
	partial := alive || c.hasExpired(m.Now) || c.keepsMarkers(&e)
	var observed DotSet // what the changed fields claim to have observed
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
		changes = append(changes, c.changeField(e.Kind, &e.Changes[i], &v, observed, visibility{gen.Begin, m.Now}, partial))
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
		// In the fields that it does not name, the delta has observed only its own dot.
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

// keepsMarkers reports whether an edit that empties or refills the collection names only its own fields.
// One that replaced the key would have to write the markers of all removed counters anew.
func (c *Cell) keepsMarkers(e *Edit) bool {
	if !c.IsCollection() || c.dead == 0 || e.Replace || !e.Kind.hasCounters() {
		return false
	}
	// Fields that only a replacement would remove must not stay.
	return !slices.ContainsFunc(c.kinds, func(k kindCount) bool {
		return k.fields > 0 && (k.kind != e.Kind || k.kind != c.Kind() || k.fields > k.visible || k.expiring != nil)
	})
}

// changesBy returns the changes that are not skipped for an actor.
func (e *Edit) changesBy(a Actor) []FieldChange {
	unless := func(c FieldChange) bool { return c.SkipFor == a && a != (Actor{}) }
	switch at := slices.IndexFunc(e.Changes, unless); at {
	case -1:
		return e.Changes
	case len(e.Changes) - 1: // as in nearly every XADD
		return e.Changes[:at]
	}
	return slices.DeleteFunc(slices.Clone(e.Changes), unless)
}

// changeField returns the delta of one field for the write v. observed is what v's writer had
// observed in all fields.
func (c *Cell) changeField(k Kind, change *FieldChange, v *Version, observed DotSet, s visibility, partial bool) Field {
	f := newField(k, change.Name)
	had := Field{}
	if known := c.field(&f); known != nil {
		had = *known
	}
	past, seen := had.observed(observed), had.seen()
	if x := change.Context; x != nil {
		if past = x.Past; partial {
			seen = x.Seen
		} else {
			seen = unionSeen(seen, x.Seen) // v replaces the whole key
		}
	}
	switch {
	case change.Add:
		if f = increment(f, had, v, change.By, s); len(f.Live) == 0 {
			return f // an increment of an existing number replaces nothing
		}
	case change.Resend && partial:
		f.Live, f.Contributions = had.Live, had.Contributions
	case change.KeepValue && partial && had.isVisible(s):
		f.Live = []FieldVersion{had.withExpiry(v.Dot, change.expiry(), s)}
	case change.Value != nil:
		f = set(f, v, change.Value)
		f.Live[0].Seen, f.Live[0].Expiry = seen, change.expiry()
		if change.KeepExpiry && partial && had.isVisible(s) {
			f.Live[0].Expiry = had.expiry(s.begin)
		}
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

// removed returns what is left of a field that v removes: nothing, or for a counter a marker
// with the contributions that v's writer had seen.
func removed(seen []SeenContribution, v *Version) []FieldVersion {
	if len(seen) == 0 {
		return nil
	}
	return []FieldVersion{{Dot: v.Dot, Time: v.Time, Seen: seen, Expiry: alwaysExpired}}
}

// removedBy returns the delta of the field for the write v, which removes it. observed is what v's
// writer had observed in all fields.
func (f *Field) removedBy(v *Version, observed DotSet) Field {
	return Field{Name: f.Name, hash: f.hash, Live: removed(f.seen(), v), Past: f.observed(observed)}
}

// Fields of an expired generation stay hidden until tombstone collection drops them. That needs
// a quiet key, and some collections are written all the time. So each write also removes a few
// fields that expired so long ago that no replica can have extended their generation meanwhile.
const (
	removeExpiredAfter = 3_600_000 // ms
	maxRemovedExpired  = 64
)

// removeExpired appends to changes the removal of such fields, which were written before begin.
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
		changes = append(changes, f.removedBy(v, observed))
	}
	return changes
}

// replaceAll returns a cell that removes everything that v's writer had seen, and then applies
// changes. It also names some unchanged fields: counters, fields that have observed more than
// the cell, and fields with versions that the cell does not claim to have observed
// (transfer.go). w says which increments the writer had seen.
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

// seenOf returns the contributions to a field that the writer had seen.
func (w *Write) seenOf(f *Field) []SeenContribution {
	if w.Context == nil {
		return f.seen()
	}
	if known := w.CounterFields.field(f); known != nil {
		return known.seen()
	}
	// The context has no sums, so a contribution counts as seen if its last increment was.
	known := Field{Live: slices.Clone(f.Live), Contributions: slices.Clone(f.Contributions)}
	known.Live = slices.DeleteFunc(known.Live, func(v FieldVersion) bool { return !w.Context.has(v.Dot) })
	known.Contributions = slices.DeleteFunc(known.Contributions, func(t FieldContribution) bool { return !w.Context.has(Dot{t.Actor, t.Last}) })
	return known.seen()
}

// CounterFields returns a cell with only the counter fields, or nil if there are none.
func (c *Cell) CounterFields() *Cell {
	var fields []Field
	for _, f := range c.fields() {
		if f.isCounter() {
			f.Past = nil
			fields = append(fields, f)
		}
	}
	return newCollectionCell(nil, nil, fields, nil)
}

// replaceCollection returns Put's delta for a key that is or was a collection: v replaces all
// of it. missing is the dots that v's writer had not observed in all fields.
func (c *Cell) replaceCollection(m Mint, v Version, missing DotSet, w Write) (delta *Cell) {
	var changes []Field
	if gen, ok := c.lastGeneration(m.Now); ok {
		changes = append(changes, set(namedField(expiryName), &v, gen.value()))
	}
	return c.replaceAll(v, changes, missing, w)
}

// field returns the cell's field with f's name, or nil.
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

// expiry returns the field that holds the [Generation]. It may be empty.
func (c *Cell) expiry() *Field {
	if f := c.fields(); len(f) > 0 && bytes.Equal(f[0].Name, expiryName) {
		return &f[0]
	}
	return &Field{}
}
