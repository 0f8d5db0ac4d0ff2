package version

import (
	"cmp"
	"iter"
	"slices"
	"sort"
)

// View is what plain commands see of a collection: the visible fields, each with its newest
// value. It is valid only for the time that it was made for.
type View struct {
	Kind       Kind
	metadata   int32 // of the n fields, those of a stream that are not entries
	generation Generation
	now        int64   // Unix ms
	fields     []Field // of the kind
	n          int
	cell       *Cell
	source     Source // if not nil, fields are read from it

	intervals []Interval // of a large list: which elements are in fields; nil: all of them
	ends      *ends
	result    *QueryResult // of a large sorted set or stream; nil: all fields are loaded
}

// View returns what plain commands see of the key at the Unix time now, in ms. ok is false if it
// is not a collection, or has no field.
func (c *Cell) View(now int64) (v View, ok bool) {
	if c == nil || c.Collection == nil {
		return v, false
	}
	v.Kind, v.cell, v.now = c.newest().Kind(), c, now
	k := c.of(v.Kind)
	if v.Kind == String || k.fields == 0 {
		return v, false
	}
	if v.fields = c.Fields; c.RowSet > 0 {
		v.fields, v.intervals, v.ends, v.result = c.loaded, c.intervals, c.ends, c.result
	}
	if v.fields = ofKind(v.fields, v.Kind); v.intervals != nil && c.HasExpiredFields() {
		v.fields = slices.DeleteFunc(slices.Clone(v.fields), func(f Field) bool { return !c.isVisible(&f) })
	}
	isCounted := true // k counts the fields of the current generation
	if c.hasExpiry() {
		if v.generation, _ = GenerationOf(c.expiry(), now); k.latest < v.generation.Begin {
			return v, false
		}
		begin, agreed := c.begin()
		isCounted = agreed && begin == v.generation.Begin
	}
	switch {
	case isCounted && k.expiring.hasExpired(now):
		v.n = v.unexpired(&k)
	case isCounted:
		v.n, v.metadata = int(k.visible), k.metadata
	case c.RowSet > 0:
		v.n = int(k.fields) // or fewer: see VisibleCountUnknown
	default:
		for i := range v.fields {
			if f := &v.fields[i]; f.isVisible(v.visibility()) {
				v.n++
				v.metadata += f.isStreamMetadata()
			}
		}
	}
	return v, v.n > 0
}

func (v *View) visibility() visibility { return visibility{v.generation.Begin, v.now} }

// ofKind returns those fields that are of a kind.
func ofKind(fields []Field, k Kind) []Field {
	if n := len(fields); n == 0 || Kind(fields[0].Name[0]) == k && Kind(fields[n-1].Name[0]) == k {
		return fields
	}
	from := sort.Search(len(fields), func(i int) bool { return Kind(fields[i].Name[0]) >= k })
	to := sort.Search(len(fields), func(i int) bool { return Kind(fields[i].Name[0]) > k })
	return fields[from:to]
}

// survivor applies add-wins to the whole key. best is the newest version, a tombstone; survivor
// returns the version that plain reads use if the delete had not seen some additions to the
// collection. If its writer missed one addition and saw a later one, a field survives without
// any version of the collection, and survivor makes one up.
func (c *Cell) survivor(best *Version) *Version {
	for i := range c.Versions {
		v := &c.Versions[i]
		if k := v.Kind(); k != String && c.of(k).fields > 0 && (best.Kind() == String || v.newer(best)) {
			best = v
		}
	}
	for i := 0; i < len(c.kinds) && best.Flags == Tombstone; i++ {
		if k := &c.kinds[i]; k.fields > 0 {
			best = &Version{Flags: k.kind.flags(), Time: k.latest}
		}
	}
	return best
}

// Len returns the number of fields.
func (v View) Len() int { return v.n }

// Loaded returns the view of only the loaded fields: its Len counts the visible ones among
// them.
func (v View) Loaded() View {
	v.n = 0
	for range v.All() {
		v.n++
	}
	return v
}

// Expiry returns the Unix ms at which the collection expires; 0: never.
func (v View) Expiry() int64 { return v.generation.End }

// Get returns the value of a field.
func (v View) Get(name []byte) (value []byte, ok bool) {
	if f := v.field(name); f != nil {
		return f.value(v.visibility())
	}
	return nil, false
}

// maxStackName is the longest name that is looked up without an allocation.
const maxStackName = 128

// field returns a field, visible or not, or nil.
func (v *View) field(name []byte) *Field {
	var buf [maxStackName]byte
	f := namedField(append(append(buf[:0], byte(v.Kind)), name...))
	at, found := search(v.fields, &f)
	if !found {
		return nil
	}
	return &v.fields[at]
}

// All yields the fields and their values, in an order that is the same on every node.
func (v View) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for i := range v.fields {
			if value, ok := v.fields[i].value(v.visibility()); ok && !yield(v.fields[i].Name[1:], value) {
				return
			}
		}
	}
}

// At returns the i-th field of All, and its value. For a large list, that element must be
// loaded.
func (v View) At(i int) (name, value []byte) {
	if v.intervals != nil {
		f := v.element(i)
		value, _ = f.value(v.visibility())
		return f.Name[1:], value
	}
	if v.ends != nil && len(v.fields) == 0 { // see SequenceHead.HasRanks
		e, at := v.ends.nearest(i, v.n)
		name, value = e.at(at)
		return name[1:], value
	}
	if v.n == len(v.fields) {
		value, _ = v.fields[i].value(v.visibility())
		return v.fields[i].Name[1:], value
	}
	for name, value = range v.All() {
		if i == 0 {
			break
		}
		i--
	}
	return name, value
}

// Dense returns the view with a constant-time At. It copies the fields if some are invisible.
func (v View) Dense() View {
	if v.n < len(v.fields) {
		hidden := func(f Field) bool {
			_, shown := f.value(v.visibility())
			return !shown
		}
		v.fields = slices.DeleteFunc(slices.Clone(v.fields), hidden)
	}
	return v
}

const (
	// cursorBits is how many bits of a field's hash make a cursor.
	cursorBits = 53
	// LastCursor is the highest cursor.
	LastCursor = 1<<cursorBits - 1
	// CursorStep divides the cursors that Scan returns, so that 32 bits of a cursor are enough for a client to keep.
	CursorStep = 1 << (cursorBits - 32)
	// ScanAhead is how many fields beyond its count Scan may look at, to find the end of a page.
	ScanAhead = 8
)

func (f *Field) cursor() uint64 { return f.hash >> (64 - cursorBits) }

// Scan calls fn with about count fields from a cursor on, which is 0 at first. It returns the
// next cursor, or 0 at the end. A field that exists during the whole scan is returned at least
// once.
//
// A page ends at a multiple of CursorStep, unless more than ScanAhead fields lie between two
// multiples: that takes names which were chosen for their hashes.
func (v View) Scan(cursor uint64, count int, fn func(name, value []byte)) (next uint64) {
	at, _ := slices.BinarySearchFunc(v.fields, cursor, func(f Field, cursor uint64) int { return cmp.Compare(f.cursor(), cursor) })
	for n := 0; at < len(v.fields); at++ {
		f := &v.fields[at]
		if n >= count {
			last := v.fields[at-1].cursor()
			if next = f.cursor() &^ (CursorStep - 1); next > last {
				return next
			}
			if n-count >= ScanAhead-1 && f.cursor() > last {
				return f.cursor()
			}
		}
		if value, ok := f.value(v.visibility()); ok {
			fn(f.Name[1:], value)
		}
		n++
	}
	return 0
}

// end returns the Unix ms from which a collection of kind k has no field, if nobody writes to it.
func (c *Collection) end(k Kind) int64 {
	fields := c.of(k)
	if fields.expiring != nil && c.RowSet == 0 {
		return c.hashEnd()
	}
	return min(c.keyEnd(k), fields.end())
}

// keyEnd is end if the expiries of single fields are ignored.
func (c *Collection) keyEnd(k Kind) (end int64) {
	fields := c.of(k)
	if fields.fields == 0 {
		return 0
	}
	if !c.hasExpiry() {
		return Forever
	}
	last := int64(0)
	for i := range c.Fields[0].Live {
		l := generationIn(c.Fields[0].Live[i].Value)
		if last = max(last, cmp.Or(l.End, Forever)); l.Begin <= fields.latest {
			end = max(end, cmp.Or(l.End, Forever))
		}
	}
	if last < Forever {
		return max(end, endOfImplicit(&c.Fields[0], fields.latest)) // a field may have been written after the last generation ended
	}
	return end
}

// hasExpired reports whether the key is a collection that has expired.
func (c *Cell) hasExpired(now int64) bool {
	if c == nil || c.Collection == nil {
		return false
	}
	k := c.newest().Kind()
	_, alive := GenerationOf(c.expiry(), now)
	_, shows := c.View(now)
	return k != String && c.of(k).fields > 0 && !alive && !shows
}

// emptiedBy reports whether the changes remove every field. A removal with a client's own
// context never counts, because the field may have siblings. If it has none, the collection
// stays without fields, which reads as an absent key.
func (v View) emptiedBy(changes []FieldChange) bool {
	if v.Kind == Stream {
		return false // a stream may have no entries
	}
	removed := 0
	for i := range changes {
		if !changes[i].Removes() || changes[i].Context != nil {
			return false
		}
		if _, ok := v.Get(changes[i].Name); ok {
			removed++
		}
	}
	return removed == v.n
}

// ValueOf returns the visible value of a field that the caller has read itself.
func (v View) ValueOf(f *Field) (value []byte, ok bool) { return f.value(v.visibility()) }
