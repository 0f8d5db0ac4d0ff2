package version

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
)

// View is what plain commands see of a collection: the visible fields, each with its newest
// value. It is valid only for the time that it was made for. The view of a whole cell has all fields. That of a
// head has those that are loaded, or reads them from a [Source].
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

// Now returns the Unix time in ms that the view was made for.
func (v View) Now() int64 { return v.now }

// Source reads the fields of a large collection.
type Source interface {
	// LoadField returns the stored field with f's name, or nil.
	LoadField(f *Field) *Field
	// Walk calls fn with the fields whose names are in [from, to), in order or backwards, until
	// fn returns false.
	Walk(from, to []byte, back bool, fn func(f *Field) bool)
}

// WithSource returns the view with its fields read from s, for a head into which they are not
// loaded.
func (v View) WithSource(s Source) View {
	v.source = s
	return v
}

// View returns what plain commands see of the key at the Unix time now, in ms. ok is false if it
// is not a collection, or has no field.
func (c *Cell) View(now int64) (v View, ok bool) {
	if c == nil || c.Collection == nil {
		return v, false
	}
	return c.viewOf(c.newest().Kind(), now)
}

// viewOf is View for the fields of a kind, which a newer version may hide. c is a collection.
func (c *Cell) viewOf(kind Kind, now int64) (v View, ok bool) {
	v.Kind, v.cell, v.now = kind, c, now
	k := c.of(v.Kind)
	if k.fields == 0 { // as for a string
		return v, false
	}
	if v.fields = c.Fields; c.rowSet > 0 {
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
	case c.rowSet > 0:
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

// unexpired returns how many fields of a hash's stored generation have not expired. k is their
// count.
func (v *View) unexpired(k *kindCount) int {
	x, n := k.expiring, int(k.visible)
	switch {
	case v.now >= x.Latest:
		return n - x.Fields
	case v.cell.rowSet == 0 || len(v.fields) >= int(k.fields) && countAlive(v.fields) == int(k.fields):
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

func (v *View) visibility() visibility { return visibility{v.generation.Begin, v.now} }

// Len returns the number of fields, loaded or not.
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

// field returns a loaded field, visible or not, or nil. It does not read the source.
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
	if v.ends != nil && len(v.fields) == 0 { // see Head.HasRanks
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
// Call [View.Loaded] first on a hash or set that is loaded in part.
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

// Page returns the visible fields from a position on, which is empty at first, as the changes that set them
// in another key. It ends once it has passed so many bytes of memory. next is the position of the next page;
// nil: there is none.
func (v View) Page(from []byte, size int) (fields []FieldChange, next []byte) {
	visit := func(f *Field) bool {
		if value, ok := f.value(v.visibility()); ok {
			fields = append(fields, FieldChange{Name: f.Name[1:], Value: value, Expiry: v.ExpiryOf(f), Siblings: v.CarryOf(f)})
		}
		if size -= f.size() + FieldOverhead; size <= 0 {
			next = append(f.AppendPosition(nil), 0)
		}
		return next == nil
	}
	if len(from) == 0 {
		from = []byte{byte(v.Kind)}
	}
	if v.source != nil {
		v.source.Walk(from, []byte{byte(v.Kind) + 1}, false, visit)
		return fields, next
	}
	at, _ := slices.BinarySearchFunc(v.fields, from, func(f Field, from []byte) int { return bytes.Compare(f.AppendPosition(nil), from) })
	for at < len(v.fields) && visit(&v.fields[at]) {
		at++
	}
	return fields, next
}

// hasExpired reports whether the key has fields, and has expired. c is a collection.
func (c *Cell) hasExpired(now int64) bool {
	k := c.newest().Kind()
	_, alive := GenerationOf(c.expiry(), now)
	_, shows := c.View(now)
	return c.of(k).fields > 0 && !alive && !shows
}

// ValueOf returns the visible value of a field that the caller has read itself.
func (v View) ValueOf(f *Field) (value []byte, ok bool) { return f.value(v.visibility()) }

// element returns the loaded element at index i of a large list.
func (v View) element(i int) *Field {
	at := 0
	for _, s := range v.intervals {
		if i >= s.At && i < s.At+s.N {
			return &v.fields[at+i-s.At]
		}
		at += s.N
	}
	return nil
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

// VisibleCountUnknown reports whether some fields may be visible and others expired, and the
// counts do not tell how many. A command then has to load all fields. c is a collection.
func (c *Cell) VisibleCountUnknown(now int64) bool {
	gen, _ := GenerationOf(c.expiry(), now)
	if begin, _ := c.begin(); begin == gen.Begin { // 0 if siblings disagree
		return false
	}
	_, shows := c.View(now)
	return shows
}
