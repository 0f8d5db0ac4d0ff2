package version

import (
	"cmp"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/sorted"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// The fields of a hash may expire one by one (invariant: deterministic field expiry).
//
// An expiry belongs to a field's version, and never changes. HEXPIRE and HPERSIST replace each version
// that they have seen by a renewal, which names the write of its value as its origin. A write or removal
// that replaces the origin replaces all its renewals too (invariant: expiry is no write). A field
// shows the newest of its versions that have not expired, and lasts as long as any of them. Last
// writer wins, as among a string's siblings, was rejected: an expired version would then hide its
// siblings, and removing it would change what is visible.
//
// In a counter, an expired version acts as a delete of the increments that its writer had seen.
// Any other increment expires when its writer expected the field to expire, unless the field was
// renewed meanwhile. So an increment that knew of no expiry survives it.
//
// An expired field stays stored, and counted, until a write removes it ([Edit.OnlyExpired]). That
// write must not end a renewal that it has not seen. If there may be one, it leaves a tombstone that keeps
// the origin, until the sweep.

// visibility decides which versions and increments of a field count. The zero value hides none.
type visibility struct {
	begin hlc.Timestamp // of the generation
	now   int64         // Unix ms
}

// shows reports whether a version has a value, is of the generation, and has not expired.
func (s visibility) shows(v *FieldVersion) bool {
	return v.Time >= s.begin && !s.hasReached(v.Expiry)
}

// counts reports whether a contribution to the field f is added to its version v, which is nil if
// the field shows none.
func (s visibility) counts(t *FieldContribution, f *Field, v *FieldVersion) bool {
	return t.Time >= s.begin && (!s.hasReached(t.Expiry) || v != nil && s.wasRenewed(f, v, t))
}

// wasRenewed reports whether the field has outlived t's expiry: the value of its version v is from
// before that time, and no version has expired. Before there were runs, a renewal looked like any value.
func (s visibility) wasRenewed(f *Field, v *FieldVersion, t *FieldContribution) bool {
	isExpired := func(w FieldVersion) bool { return !w.isTombstone() && s.hasReached(w.Expiry) }
	return (v.isRenewal() || !t.Run) && v.Time.Millis() < t.Expiry && !slices.ContainsFunc(f.Live, isExpired)
}

func (s visibility) hasReached(expiry int64) bool { return expiry != 0 && s.now >= expiry }

// end returns the Unix ms from which the field has no value in the generation that begins at
// begin: Forever, or 0 if it has none at any time.
func (f *Field) end(begin hlc.Timestamp) (end int64) {
	s := visibility{begin: begin}
	for i := range f.Live {
		if v := &f.Live[i]; s.shows(v) {
			end = max(end, cmp.Or(v.Expiry, Forever))
		}
	}
	if end == Forever || len(f.Contributions) == 0 {
		return end
	}
	seen := f.lastSeen()
	for i := range f.Contributions {
		if t := &f.Contributions[i]; s.counts(t, f, nil) && t.Last > findSeen(seen, t.Actor).Count {
			end = max(end, cmp.Or(t.Expiry, Forever))
		}
	}
	return end
}

// expiry is end, but 0 for a field that does not expire.
func (f *Field) expiry(begin hlc.Timestamp) int64 {
	if !f.hasExpiries() {
		return 0
	}
	if end := f.end(begin); end != Forever {
		return end
	}
	return 0
}

// hasExpiries reports whether any version or contribution of the field has an expiry.
func (f *Field) hasExpiries() bool {
	for i := range f.Live {
		if f.Live[i].Expiry > 0 {
			return true
		}
	}
	for i := range f.Contributions {
		if f.Contributions[i].Expiry > 0 {
			return true
		}
	}
	return false
}

// FieldExpiry returns the Unix ms at which a field expires; 0: never. ok is false if the field is
// not visible.
func (v View) FieldExpiry(name []byte) (expiry int64, ok bool) {
	f := v.field(name)
	if f == nil || !f.isVisible(v.visibility()) {
		return 0, false
	}
	return v.ExpiryOf(f), true
}

// ExpiryOf returns the expiry of a visible field that the caller has read itself; 0: none.
func (v View) ExpiryOf(f *Field) int64 { return f.expiry(v.generation.Begin) }

// HasFieldExpiries reports whether any visible field expires. For a head whose count of expired
// fields is unknown, it may be true although none does.
func (v View) HasFieldExpiries() bool {
	return v.Kind == Hash && v.cell.FieldExpiries().Latest > v.now
}

// FieldExpiries describes the fields of a hash that have an expiry, whether it has passed or not.
// Fields of an earlier generation are not among them.
type FieldExpiries struct {
	Fields           int
	Earliest, Latest int64 // Unix ms; of a head, see [Cell.HasLooseExpiryBounds]
}

// expiryCount is the aggregate behind FieldExpiries.
type expiryCount struct {
	FieldExpiries
	// These are not stored.
	loose   bool // a field that expired at a bound has gone
	counted bool // expired is known
	expired int
}

// countExpiry adds a field's expiry to the count if by is 1, and removes it if by is -1.
func (k *kindCount) countExpiry(expiry int64, by int32) {
	x := k.expiring
	switch {
	case by > 0 && x == nil:
		k.expiring = &expiryCount{FieldExpiries: FieldExpiries{Fields: 1, Earliest: expiry, Latest: expiry}}
	case by > 0:
		x.FieldExpiries = FieldExpiries{Fields: x.Fields + 1, Earliest: min(x.Earliest, expiry), Latest: max(x.Latest, expiry)}
	case x == nil || x.Fields == 1:
		k.expiring = nil
	default:
		x.Fields--
		x.loose = x.loose || x.Earliest < x.Latest && (expiry == x.Earliest || expiry == x.Latest)
	}
}

// end returns the Unix ms at which the last visible field expires, or Forever.
func (k kindCount) end() int64 {
	if k.expiring == nil || k.expiring.Fields < int(k.visible) {
		return Forever
	}
	return k.expiring.Latest
}

// hasExpired reports whether some of the fields may have expired at the Unix time now, in ms.
func (x *expiryCount) hasExpired(now int64) bool { return x != nil && now >= x.Earliest }

// FieldExpiries returns how many fields of the hash have an expiry, and when these are.
func (c *Cell) FieldExpiries() FieldExpiries {
	if x := c.expiryCount(); x != nil {
		return x.FieldExpiries
	}
	return FieldExpiries{}
}

func (c *Cell) expiryCount() *expiryCount {
	if !c.IsCollection() {
		return nil
	}
	return c.of(Hash).expiring
}

// HashHead is a cell seen as the head of a large hash, which counts its expiring fields without
// holding them.
type HashHead struct{ cell *Cell }

// AsHash returns the head as a [HashHead]. It checks nothing.
func (c *Cell) AsHash() HashHead { return HashHead{c} }

// FieldExpiry returns the expiry with which [Cell.FieldExpiries] counts a field of the cell, or 0
// if it does not count the field.
func (h HashHead) FieldExpiry(f *Field) int64 {
	if !f.hasExpiries() {
		return 0
	}
	begin, _ := h.cell.begin()
	return f.expiry(begin)
}

// HasLooseExpiryBounds reports whether merges into a head may have removed the field with the
// earliest or the latest expiry. A head cannot know which field comes next, so the replica must
// tell it ([HashHead.WithExpiryBounds]) before it stores the head. Otherwise the key would outlive its
// last field.
func (c *Cell) HasLooseExpiryBounds() bool {
	x := c.expiryCount()
	return x != nil && x.loose
}

// WithExpiryBounds returns a head that has expiring fields with their exact earliest and latest
// expiry. The digest and the loaded fields stay the same.
func (h HashHead) WithExpiryBounds(earliest, latest int64) *Cell {
	coll := *h.cell.Collection
	coll.Fields, coll.kinds = slices.Clone(h.cell.Fields), cloneCounts(nil, h.cell.kinds)
	x := coll.countOf(Hash).expiring
	x.Earliest, x.Latest, x.loose = earliest, latest, false
	return h.cell.withCollection(&coll)
}

// ExpiredCountUnknown reports whether the cell is a head of which some fields, but not all, have
// expired at the Unix time now, in ms. [View.Len] is then an upper bound, unless all fields are
// loaded or [HashHead.WithExpiredCount] has given their number.
func (h HashHead) ExpiredCountUnknown(now int64) bool {
	x := h.cell.expiryCount()
	return x != nil && h.cell.RowSet > 0 && !x.counted && now >= x.Earliest && now < x.Latest
}

// WithExpiredCount returns a head that has expiring fields, for a reader that has counted n of
// them as expired. The loaded fields stay the same. A merge forgets the count.
func (h HashHead) WithExpiredCount(n int) *Cell {
	next := h.cell.cloneHead()
	next.loaded, next.kinds = h.cell.loaded, cloneCounts(nil, h.cell.kinds)
	x := next.countOf(Hash).expiring
	x.counted, x.expired = true, n
	return next
}

// unexpired returns how many fields of a hash's stored generation have not expired. k is their
// count.
func (v *View) unexpired(k *kindCount) int {
	x, n := k.expiring, int(k.visible)
	switch {
	case v.now >= x.Latest:
		return n - x.Fields
	case v.cell.RowSet == 0 || len(v.fields) >= int(k.fields) && countAlive(v.fields) == int(k.fields):
		return v.Loaded().n
	}
	return n - min(max(x.expired, 0), x.Fields-1) // the field that expires last is left
}

func countAlive(fields []Field) (n int) {
	for i := range fields {
		if fields[i].Alive() {
			n++
		}
	}
	return n
}

// hashEnd is Collection.end for a whole hash with expiring fields.
func (c *Collection) hashEnd() (end int64) {
	if !c.hasExpiry() {
		return c.of(Hash).end()
	}
	last := int64(0)
	for _, v := range c.Fields[0].Live {
		l := generationIn(v.Value)
		last = max(last, cmp.Or(l.End, Forever))
		end = max(end, min(cmp.Or(l.End, Forever), c.lastFieldEnd(l.Begin)))
	}
	if last < Forever {
		if next := c.lastFieldEnd(implicitBegin(&c.Fields[0])); next > last {
			return min(next, endOfImplicit(&c.Fields[0], c.of(Hash).latest))
		}
	}
	return end
}

// lastFieldEnd returns when the last field of a whole hash ends in the generation that begins at
// begin.
func (c *Collection) lastFieldEnd(begin hlc.Timestamp) (end int64) {
	fields := ofKind(c.Fields, Hash)
	for i := 0; i < len(fields) && end < Forever; i++ {
		end = max(end, fields[i].end(begin))
	}
	return end
}

// ExpiredFields yields the names of those of the hash's own or loaded fields that have expired at
// the Unix time now, in ms.
func (c *Cell) ExpiredFields(now int64) iter.Seq[[]byte] {
	return func(yield func(name []byte) bool) {
		if !c.expiryCount().hasExpired(now) {
			return
		}
		fields := c.Fields
		if c.RowSet > 0 {
			fields = c.loaded
		}
		for i := range fields {
			if f := &fields[i]; c.hasFieldExpired(f, now) && !yield(f.Name[1:]) {
				return
			}
		}
	}
}

func (c *Cell) hasFieldExpired(f *Field, now int64) bool {
	return visibility{now: now}.hasReached(c.AsHash().FieldExpiry(f))
}

// renewals returns the versions by which the write with a dot gives each of the field's values an expiry.
// A value that has expired gets a tombstone instead. If the field shows only increments, one of them is the origin.
func (f *Field) renewals(dot vclock.Dot, expiry int64, s visibility) []FieldVersion {
	var next Field
	for i := range f.Live {
		v := &f.Live[i]
		if v.Expiry == alwaysExpired { // it may stand for a reset
			next.addVersions(f.Live[i : i+1 : i+1])
		}
		if v.cancelsIncrements() || v.Time < s.begin {
			continue
		}
		renewal := FieldVersion{Dot: dot, extra: &fieldExtra{v.origin(), v.rule()}, Time: v.Time, Expiry: sweepable}
		if s.shows(v) {
			renewal.Value, renewal.Seen, renewal.Expiry = f.valueWithIncrements(v, s), f.seen(), expiry
		}
		next.Live = sorted.Union([]FieldVersion{renewal}, next.Live, (*FieldVersion).compare, copyWithValue) // as in newest
	}
	for _, t := range f.Contributions {
		if f.newest(s) == nil && s.counts(&t, f, nil) && t.Last > findSeen(f.lastSeen(), t.Actor).Count {
			renewal := f.withExpiry(dot, expiry, s)
			renewal.extra = &fieldExtra{t.lastDot(), Initial}
			next.addVersions([]FieldVersion{renewal})
			break
		}
	}
	return next.Live
}

// expiredRemoval is [Field.removal] for a field that has expired.
func (f *Field) expiredRemoval(e *Edit, v *Version, past vclock.DotSet, s visibility) Field {
	delta := f.removal(v, past, f.seen())
	if e.Upgraded && !e.ExpiryIsFinal {
		delta.addVersions(f.renewals(v.Dot, 0, s))
	}
	return delta
}

func (f *Field) hasRenewals() bool {
	for i := range f.Live {
		if f.Live[i].isRenewal() {
			return true
		}
	}
	return false
}

// withExpiry returns a version with what the field shows, and no origin, which older nodes can store. It keeps
// the timestamp of the value, so that it wins against no write which the value would have lost to.
func (f *Field) withExpiry(dot vclock.Dot, expiry int64, s visibility) FieldVersion {
	next := FieldVersion{Dot: dot, Seen: f.seen(), Expiry: expiry}
	next.Value, _ = f.value(s)
	if v := f.newest(s); v != nil {
		next.Time = v.Time
	} else {
		_, next.Time = f.times()
	}
	return next
}
