package version

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/storage/version/vclock"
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
	// Sweep is like OnlyExpired for the fields that it frees ([Stable.Frees]).
	Sweep *Stable

	// Rule is that of the values which the edit sets: LastWriter, Greater or Less.
	Rule Rule
	// Upgraded says that all nodes can store runs, renewals and rules.
	Upgraded bool
	// ExpiryIsFinal says that no other replica has extended an expiry, so what has expired can go.
	ExpiryIsFinal bool
}

// ChangesOnlyExpiry reports whether the edit sets or removes no value.
func (e *Edit) ChangesOnlyExpiry() bool {
	return !e.Replace && e.Push == nil && (e.Expires || len(e.Changes) > 0) &&
		!slices.ContainsFunc(e.Changes, func(c FieldChange) bool { return !c.KeepValue })
}

func (e *Edit) onlyRemoves() bool {
	return !slices.ContainsFunc(e.Changes, func(c FieldChange) bool { return !c.Removes() })
}

// DependsOnUpgrade reports whether Upgraded makes a difference to the edit of a cell.
func (e *Edit) DependsOnUpgrade(c *Cell) bool {
	return e.Rule != LastWriter || c.IsCollection() && (c.counters > 0 || c.hasExpiry()) ||
		e.OnlyExpired || e.ChangesOnlyExpiry() || slices.ContainsFunc(e.Changes, func(c FieldChange) bool { return c.Add || c.KeepValue })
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
	SkipFor vclock.Actor

	// Expiry is when the field of a hash expires, in Unix ms; 0: never. Add keeps the expiry.
	Expiry int64
	// KeepExpiry sets Value, and keeps the field's expiry instead.
	KeepExpiry bool
	// KeepValue sets only Expiry. A field that does not exist stays absent, and is freed if it has expired.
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
func (c *Cell) Edit(m Mint, e Edit) (next, delta *Cell, dot vclock.Dot, err error) {
	if e.OnlyExpired || e.Sweep != nil {
		return c.freeFields(m, &e)
	}
	was, alive := c.View(m.Now)
	if alive = alive && was.Kind == e.Kind && !e.Replace; !alive {
		was = View{}
	}
	if e.Push != nil {
		e.Changes = append(slices.Clip(e.Changes), e.Push.changes(m, was, e.Replace)...)
	}
	if alive && was.emptiedBy(e.Changes) && !c.keepsInvisible(&e, m.Now) || e.Replace && len(e.Changes) == 0 {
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
		return nil, nil, vclock.Dot{}, err
	}
	known := c.Context()
	v := Version{Dot: dot, Past: known.Past.DropOldTimes(), Time: m.Time, Flags: e.Kind.flags(), Seen: known.Seen}
	gen, write := nextGeneration(c.expiry(), m, alive)
	if e.Expires {
		gen.End, write = e.Expiry, true
	} else if !alive && e.onlyRemoves() { // a new generation would take away the expiry of a concurrent write
		if write = false; !c.keepsInvisible(&e, m.Now) {
			gen, write = c.lastGeneration(m.Now)
		}
	}
	if alive && len(e.Changes) == 1 && !e.Expires && e.Rule == LastWriter {
		if next = c.afterSet(&v, was.field(e.Changes[0].Name), &e.Changes[0]); next != nil {
			return next, next, dot, nil
		}
	}
	partial := alive || c.keepsInvisible(&e, m.Now)
	var observed vclock.DotSet // what the changed fields claim to have observed
	if partial {
		observed = v.Past.Without(known.Missing)
	}
	var changes []Field
	if write {
		if e.Expires && e.Expiry == 0 { // after a PERSIST, writers expect no expiry
			gen.Former = 0
		} else if e.Upgraded {
			gen.Former = latestEnd(c.expiry())
		}
		f := set(namedField(expiryName), &v, gen.value())
		f.Past = c.expiry().observed(observed)
		changes = append(changes, f)
	}
	changes = slices.Grow(changes, len(e.Changes))
	for i := range e.Changes {
		changes = append(changes, c.changeField(&e, &e.Changes[i], &v, observed, visibility{gen.Begin, m.Now}, partial))
	}
	if alive && e.Upgraded && e.ChangesOnlyExpiry() {
		v.Time, v.Renewed = c.newest().Time, m.Time // so that a concurrent write of another kind wins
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
		return nil, nil, vclock.Dot{}, err
	}
	return next, delta, dot, nil
}

// keepsInvisible reports whether an edit that empties or refills the collection names only its own
// fields, at the Unix time now, in ms. One that replaced the key would remove fields whose expiry another
// replica may have extended, and would have to name all counters.
func (c *Cell) keepsInvisible(e *Edit, now int64) bool {
	switch {
	case !c.IsCollection() || !c.hasExpiry() && c.dead == 0 && c.expiryCount() == nil:
		return false
	case c.hasExpired(now):
		return !e.ExpiryIsFinal || c.counters > 0 && c.bytes > amortizedBytes
	case e.Replace, !c.HasExpiredFields() && (!e.Kind.hasCounters() || c.dead == 0 && !c.expiryCount().hasExpired(now)):
		return false
	}
	// Fields that only a replacement would remove must not stay.
	return !slices.ContainsFunc(c.kinds, func(k kindCount) bool {
		return k.fields > 0 && (k.kind != e.Kind || k.kind != c.Kind())
	})
}

// changesBy returns the changes that are not skipped for an actor.
func (e *Edit) changesBy(a vclock.Actor) []FieldChange {
	unless := func(c FieldChange) bool { return c.SkipFor == a && a != (vclock.Actor{}) }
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
		return had.increment(v, change.By, s, past, exists, e.Upgraded)
	case change.Resend && partial:
		f.Live, f.Contributions = had.Live, had.Contributions
	case change.KeepValue && exists && e.Upgraded:
		f.Live = had.renewals(v.Dot, change.expiry(), s)
	case change.KeepValue && exists:
		f.Live = []FieldVersion{had.withExpiry(v.Dot, change.expiry(), s)}
	case change.KeepValue && partial:
		return had.expiredRemoval(e, v, past, s)
	case change.Value != nil:
		value := FieldVersion{Dot: v.Dot, Time: v.Time, Value: change.Value, Expiry: change.expiry()}
		if change.KeepExpiry && exists {
			value.Expiry = had.expiry(s.begin)
		}
		if e.Upgraded {
			value.extra = ruleExtras[e.Rule]
			return had.reset(v, past, seen, value)
		}
		value.Seen = seen
		f.Live = []FieldVersion{value}
	default:
		return had.removal(v, past, seen)
	}
	f.keepRuns(&had)
	return f
}

func set(f Field, v *Version, value []byte) Field {
	f.Live = []FieldVersion{{Dot: v.Dot, Time: v.Time, Value: value}}
	return f
}

// replaceAll returns a cell that removes everything that v's writer had seen, and then applies
// changes. It also names some unchanged fields: counters, fields that have observed more than
// the cell, and fields with versions that the cell does not claim to have observed
// (transfer.go). w says which increments the writer had seen.
func (c *Cell) replaceAll(v Version, changes []Field, missing vclock.DotSet, w Write) *Cell {
	observed := v.Clock().Without(missing)
	remove := func(f Field, seen []SeenContribution) {
		at, found := search(changes, &f)
		if !found {
			changes = slices.Insert(changes, at, f.removal(&v, observed.Union(f.Past), seen))
		}
		changes[at].Past = changes[at].Past.Union(f.Past)
	}
	for _, f := range c.fields() {
		if w.Context == nil && !f.isWithin(observed) {
			f.Past = f.observed(nil)
		}
		if len(f.Past) > 0 || f.isCounter() {
			remove(f, w.seenOf(&f))
		}
	}
	for _, f := range w.CounterFields.fields() {
		if known := c.LookupField(&f); known == nil || len(known.Past) == 0 && !known.isCounter() {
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
	if known := w.CounterFields.LookupField(f); known != nil {
		return known.seen()
	}
	// The context has no sums, so a contribution counts as seen if its last increment was.
	known := Field{Live: slices.Clone(f.Live), Contributions: slices.Clone(f.Contributions)}
	known.Live = slices.DeleteFunc(known.Live, func(v FieldVersion) bool { return !w.Context.has(v.Dot) })
	known.Contributions = slices.DeleteFunc(known.Contributions, func(t FieldContribution) bool { return !w.Context.has(t.lastDot()) })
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
func (c *Cell) replaceCollection(m Mint, v Version, missing vclock.DotSet, w Write) (delta *Cell) {
	var changes []Field
	if gen, ok := c.lastGeneration(m.Now); ok {
		if gen.End != 0 { // it then has the latest End, so only a stored Former is later
			gen.Former = latestEnd(c.expiry())
		}
		changes = append(changes, set(namedField(expiryName), &v, gen.value()))
	}
	return c.replaceAll(v, changes, missing, w)
}

// LookupField returns the cell's own or loaded field with f's name, or nil.
func (c *Cell) LookupField(f *Field) *Field {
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
