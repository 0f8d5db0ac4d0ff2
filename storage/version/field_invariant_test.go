package version

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// collected is a cell, beside the writes that it is made of.
type collected struct {
	cell   *Cell
	writes map[vclock.Dot]bool
	partly map[string]map[vclock.Dot]bool // further writes, which only single fields have observed
}

// known returns the writes that a field of the cell has observed.
func (c *collected) known(k Kind, name string) map[vclock.Dot]bool {
	out := maps.Clone(c.writes)
	maps.Copy(out, c.partly[string(newField(k, []byte(name)).Name)])
	return out
}

// of returns the delta of a projection, as a peer sends it.
func (p Projection) of(c *Cell) *Cell {
	if !c.IsCollection() {
		return c
	}
	return headOf(c).FieldDelta(p.Fields()).Cell()
}

// part returns the delta that a peer gets when it reads one field.
func (c *collected) part(name string) collected {
	p := collected{Projection{Names: [][]byte{[]byte(name)}}.of(c.cell), map[vclock.Dot]bool{}, map[string]map[vclock.Dot]bool{}}
	if c.cell == nil || c.cell.Collection == nil {
		return *c
	}
	for _, f := range p.cell.Fields {
		if f.Name[0] != 0 {
			p.partly[string(f.Name)] = c.known(Kind(f.Name[0]), string(f.Name[1:]))
		}
	}
	return p
}

// fieldWorld is one key at several replicas, and cells in flight between them. Its model knows
// for each write which fields it sets, and which writes it replaces there because its writer
// had seen them.
type fieldWorld struct {
	*rapid.T
	replicas []collected
	network  []collected
	sets     map[vclock.Dot]map[string]bool
	replaces map[vclock.Dot]map[string]map[vclock.Dot]bool // by write and field
	reads    []fieldRead
	log      []string
}

// fieldRead is what a client has read of a field, somewhere and some time, and may write with.
type fieldRead struct {
	kind   Kind
	name   string
	seen   Context
	writes map[vclock.Dot]bool // to the field, whether they were live or replaced
}

var someFields = []string{"", "a", "b"}

// named are the kinds whose fields have client-given names.
var named = []Kind{Hash, Set, SortedSet}

// seen returns the writes to a field that are in a cell, or replaced by one that is.
func (w *fieldWorld) seen(c collected, k Kind, name string) map[vclock.Dot]bool {
	out := w.replaced(c, k, name)
	for d := range c.known(k, name) {
		if w.sets[d][name] {
			out[d] = true
		}
	}
	maps.DeleteFunc(out, func(d vclock.Dot, _ bool) bool { return w.kindOf(d) != k })
	return out
}

func (w *fieldWorld) replaced(c collected, k Kind, name string) map[vclock.Dot]bool {
	out := map[vclock.Dot]bool{}
	for d := range c.known(k, name) {
		maps.Copy(out, w.replaces[d][name])
	}
	return out
}

// check compares a cell with the model: it has just the writes that none of its writes replaces.
func (w *fieldWorld) check(c collected) {
	w.checkDeleted(c.cell)
	for _, name := range someFields {
		for _, kind := range named {
			want, got := map[vclock.Dot]bool{}, map[vclock.Dot]bool{}
			gone := w.replaced(c, kind, name)
			for d := range c.known(kind, name) {
				if w.sets[d][name] && !gone[d] && w.kindOf(d) == kind {
					want[d] = true
				}
			}
			f := newField(kind, []byte(name))
			if had := c.cell.LookupField(&f); had != nil {
				for _, v := range had.Live {
					if got[v.Dot] = true; string(v.Value) != v.Dot.String() || v.Expiry != w.expiryOf(v.Dot) {
						w.Fatalf("%v has the value %q until %d", v.Dot, v.Value, v.Expiry)
					}
				}
			}
			if !maps.Equal(got, want) {
				w.Fatalf("%s\nof %v, the field %q has %v, should have %v", strings.Join(w.log, "\n"), c.writes, name, got, want)
			}
		}
	}
}

// checkDeleted: a DEL hides nothing that it had not seen.
func (w *fieldWorld) checkDeleted(c *Cell) {
	if c == nil || c.Collection == nil || slices.ContainsFunc(c.Versions, func(v Version) bool { return v.Flags != Tombstone }) {
		return
	}
	if _, ok := c.View(1); ok != (c.of(Hash).fields+c.of(Set).fields+c.of(SortedSet).fields > 0) {
		w.Fatalf("%s\nof a deleted key there is %v, and that it is there is %v", strings.Join(w.log, "\n"), c.Fields, ok)
	}
	v, ok := c.View(1)
	if left, kept := c.WithoutDead(1).View(1); kept != ok || left.Len() != v.Len() {
		w.Fatalf("%s\nof %d fields that a DEL had not seen, %d are kept", strings.Join(w.log, "\n"), v.Len(), left.Len())
	}
}

// read has a client read a field of one replica, which has asked another one.
func (w *fieldWorld) read() {
	some := func() collected { return w.replicas[rapid.IntRange(0, len(w.replicas)-1).Draw(w.T, "read at")] }
	r := fieldRead{kind: rapid.SampledFrom(named).Draw(w.T, "kind"), name: rapid.SampledFrom(someFields).Draw(w.T, "name")}
	a, b := some(), some()
	both := w.merge(a, b)
	r.seen = mergeAny(a.cell, b.part(r.name).cell).FieldContext(r.kind, []byte(r.name))
	r.writes = w.seen(both, r.kind, r.name)
	w.reads = append(w.reads, r)
}

// given returns what a client has read of a field, or nothing.
func (w *fieldWorld) given(k Kind, name string) fieldRead {
	known := []fieldRead{{kind: k, name: name, writes: map[vclock.Dot]bool{}}}
	for _, r := range w.reads {
		if r.kind == k && r.name == name {
			known = append(known, r)
		}
	}
	return known[rapid.IntRange(0, len(known)-1).Draw(w.T, "context")]
}

func (w *fieldWorld) kindOf(d vclock.Dot) Kind {
	switch {
	case d.Counter%5 == 0:
		return Set
	case d.Counter%4 == 0:
		return SortedSet
	}
	return Hash
}

// expiryOf returns when the fields that a write sets expire: never, or after all writes.
func (w *fieldWorld) expiryOf(d vclock.Dot) int64 {
	if w.kindOf(d) != Hash {
		return 0
	}
	return int64((d.Counter+d.Actor.ID)%3) * 60
}

func (w *fieldWorld) merge(a, b collected) collected {
	c := collected{mergeAny(a.cell, b.cell), maps.Clone(a.writes), map[string]map[vclock.Dot]bool{}}
	maps.Copy(c.writes, b.writes)
	for _, from := range [...]collected{a, b} {
		for f, writes := range from.partly {
			if c.partly[f] == nil {
				c.partly[f] = map[vclock.Dot]bool{}
			}
			maps.Copy(c.partly[f], writes)
		}
	}
	w.check(c)
	return c
}

// write has replica i edit the collection, or write or delete a string.
func (w *fieldWorld) write(i int) {
	r := &w.replicas[i]
	m := Mint{Actor: actorOf(i), Time: hlc.Timestamp(len(w.sets) + 1), Now: 1}
	dot := vclock.Dot{Actor: m.Actor, Counter: r.cell.Highest(m.Actor) + 1}
	e, sets, all := Edit{Kind: w.kindOf(dot)}, map[string]bool{}, true
	given, resent := map[string]fieldRead{}, map[string]map[vclock.Dot]bool{}
	var next, delta *Cell
	var err error
	if do := rapid.IntRange(0, 9).Draw(w.T, "write"); do < 2 {
		next, delta, _, err = asCells(r.cell.Put(m, Write{Tombstone: do == 0, Value: []byte("x")}))
	} else {
		e.Replace = do == 2
		for _, name := range someFields {
			do := rapid.IntRange(0, 7).Draw(w.T, "field")
			if do > 3 {
				continue
			}
			change := FieldChange{Name: []byte(name)}
			if sets[name] = do%2 == 1; sets[name] {
				change.Value, change.Expiry = []byte(dot.String()), w.expiryOf(dot)
			}
			if do > 1 {
				given[name] = w.given(e.Kind, name)
				change.Context = &Context{Past: given[name].seen.Past}
			}
			e.Changes = append(e.Changes, change)
		}
		was, ok := r.cell.View(1)
		if name := rapid.SampledFrom(someFields).Draw(w.T, "resend"); ok && was.Kind == e.Kind && do > 6 {
			if _, changed := sets[name]; !changed {
				e.Changes = append(e.Changes, FieldChange{Name: []byte(name), Resend: true})
				resent[string(newField(e.Kind, []byte(name)).Name)] = r.known(e.Kind, name)
			}
		}
		all = e.Replace || !ok || was.Kind != e.Kind || was.emptiedBy(e.Changes)
		next, delta, _, err = asCells(r.cell.Edit(m, e))
	}
	if err != nil || w.sets[dot] != nil {
		w.Fatalf("%v again, %v", dot, err)
	}
	replaces := map[string]map[vclock.Dot]bool{}
	for _, name := range someFields {
		if all || slices.ContainsFunc(e.Changes, func(c FieldChange) bool { return string(c.Name) == name && !c.Resend }) {
			replaces[name] = w.seen(*r, e.Kind, name)
			for _, other := range named {
				if all && other != e.Kind { // fields of another kind are other fields
					maps.Copy(replaces[name], w.seen(*r, other, name))
				}
			}
		}
		if read, ok := given[name]; ok {
			if !all {
				replaces[name] = map[vclock.Dot]bool{} // but what the client has seen
			}
			maps.Copy(replaces[name], read.writes)
			next := fieldRead{read.kind, name, read.seen.With(dot, m.Time), maps.Clone(read.writes)}
			if sets[name] {
				maps.Copy(next.writes, map[vclock.Dot]bool{dot: true})
			}
			defer func() { w.reads = append(w.reads, next) }()
		}
	}
	w.sets[dot], w.replaces[dot] = sets, replaces
	w.log = append(w.log, fmt.Sprintf("%v: %+v, all %v, past %v", dot, e, all, delta.Versions[0].Past))
	sent := collected{delta, map[vclock.Dot]bool{dot: true}, resent}
	if delta == next { // it is the whole cell
		maps.Copy(sent.writes, r.writes)
		sent.partly = r.partly
	}
	w.check(sent)
	if again := w.merge(*r, sent); !bytes.Equal(again.cell.Bytes(), next.Bytes()) {
		w.Fatalf("%s\nthe delta does not carry the write", strings.Join(w.log, "\n"))
	} else {
		*r = again
	}
	w.network = append(w.network, sent)
}

func newFieldWorld(t *rapid.T) *fieldWorld {
	w := &fieldWorld{T: t, sets: map[vclock.Dot]map[string]bool{}, replaces: map[vclock.Dot]map[string]map[vclock.Dot]bool{}}
	for range rapid.IntRange(1, 3).Draw(t, "replicas") {
		w.replicas = append(w.replicas, collected{writes: map[vclock.Dot]bool{}})
	}
	for range rapid.IntRange(0, 25).Draw(t, "steps") {
		i := rapid.IntRange(0, len(w.replicas)-1).Draw(t, "at")
		switch do := rapid.IntRange(0, 11).Draw(t, "do"); {
		case do == 11:
			w.network = append(w.network, w.replicas[i].part(rapid.SampledFrom(someFields).Draw(t, "part")))
			w.check(w.network[len(w.network)-1])
		case do == 10:
			w.read()
		case do < 4:
			w.write(i)
		case do < 8 && len(w.network) > 0:
			n := rapid.IntRange(0, len(w.network)-1).Draw(t, "message")
			w.replicas[i] = w.merge(w.replicas[i], w.network[n])
		case do == 8 && len(w.network) > 0: // hints are merged, and sent on
			n, m := rapid.IntRange(0, len(w.network)-1).Draw(t, "hint"), rapid.IntRange(0, len(w.network)-1).Draw(t, "and")
			w.network = append(w.network, w.merge(w.network[n], w.network[m]))
		default:
			w.network = append(w.network, w.replicas[i])
		}
	}
	return w
}

// Whatever arrives, in any order and however often, each field of a cell has exactly the
// received writes that no received write has replaced.
func TestCollections(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newFieldWorld(t)
		all := collected{writes: map[vclock.Dot]bool{}}
		for _, c := range slices.Concat(w.replicas, w.network) {
			all = w.merge(all, c)
		}
		if all.cell == nil || all.cell.Collection == nil {
			return
		}
		if len(all.cell.Missing) > 0 {
			t.Fatalf("all have met, and %v is missing", all.cell.Missing)
		}
		for _, f := range all.cell.Fields {
			if len(f.Past) > 0 || len(f.Live) == 0 {
				t.Fatalf("%q has left %+v", f.Name, f)
			}
		}
	})
}

// The merge of collections is commutative, associative and idempotent, to the byte, and so are
// their encodings.
func TestCollectionsMergeLaws(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newFieldWorld(t)
		cells := slices.Concat(w.replicas, w.network)
		pick := func(name string) *Cell { return cells[rapid.IntRange(0, len(cells)-1).Draw(t, name)].cell }
		a, b, c := pick("a"), pick("b"), pick("c")
		equal := func(law string, x, y *Cell) {
			if !bytes.Equal(x.Bytes(), y.Bytes()) {
				t.Fatalf("%s\n%s:\n%v\n%v", strings.Join(w.log, "\n"), law, x, y)
			}
		}
		equal("commutative", mergeAny(a, b), mergeAny(b, a))
		equal("associative", mergeAny(mergeAny(a, b), c), mergeAny(a, mergeAny(b, c)))
		equal("idempotent", mergeAny(a, a), a)
		equal("absorbing", mergeAny(mergeAny(a, b), b), mergeAny(a, b))
		d, err := DecodeCell(a.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		equal("decoded", d, a)
		equal("decoded, and merged", mergeAny(d, b), mergeAny(a, b))
		if s := a.Summarize().Cell(); s.Digest() != a.Digest() || s.End() != a.End() {
			t.Fatalf("%v is stripped to %v, which ends at %d, not %d", a, s, s.End(), a.End())
		}
		if s, err := DecodeCell(a.Summarize().Bytes()); err != nil || s.End() != a.End() {
			t.Fatal("a stripped cell cannot be decoded", err)
		}
	})
}

// A replica that has missed one addition, and has a later one, deletes the key. The missed
// addition survives (add wins).
func TestDeleteSparesUnseenAddition(t *testing.T) {
	set := func(c *Cell, m Mint, name string) (next, delta *Cell) {
		next, delta, _, err := asCells(c.Edit(m, Edit{Kind: Set, Changes: []FieldChange{{Name: []byte(name), Value: []byte{}}}}))
		if err != nil {
			t.Fatal(err)
		}
		return next, delta
	}
	missed := strings.Repeat("missed", maxFullStateBytes) // or it would be sent again
	whole, _ := set(nil, Mint{Actor: actorOf(0), Time: 1}, missed)
	whole, part := set(whole, Mint{Actor: actorOf(0), Time: 2}, "seen")
	_, deleted, _, err := part.Put(Mint{Actor: actorOf(1), Time: 3}, Write{Tombstone: true})
	if err != nil {
		t.Fatal(err)
	}
	left, ok := mergeAny(whole, deleted.Cell()).View(4)
	if _, there := left.Get([]byte(missed)); !ok || !there || left.Len() != 1 {
		t.Fatalf("there is %v with %d members", ok, left.Len())
	}
	after, _ := set(mergeAny(whole, deleted.Cell()), Mint{Actor: actorOf(0), Time: 5}, "added")
	if left, _ = after.View(6); left.Len() != 2 {
		t.Fatalf("after another write there are %d members", left.Len())
	}
}

// After merging a field delta, a cell matches the whole source cell in those fields, and has
// lost nothing in the others.
func TestFieldDeltas(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newFieldWorld(t)
		a, b := w.replicas[0].cell.State(), w.replicas[len(w.replicas)-1].cell.State()
		p := Projection{Kind: rapid.SampledFrom(append([]Kind{String}, named...)).Draw(t, "kind")}
		for _, name := range rapid.SliceOfN(rapid.SampledFrom(someFields), 1, 4).Draw(t, "names") {
			p.Names = append(p.Names, []byte(name))
		}
		both, partly := mergeAny(a, b), mergeAny(a, p.of(b))
		if whole := mergeAny(partly, b); !bytes.Equal(whole.Bytes(), both.Bytes()) {
			t.Fatalf("%s\nwith the rest it is\n%v, not\n%v", strings.Join(w.log, "\n"), whole, both)
		}
		want, _ := both.View(1)
		got, _ := partly.View(1)
		for _, name := range p.Names {
			v, ok := want.Get(name)
			if u, found := got.Get(name); (got.Kind == p.Kind || p.Kind == String) && (found != ok || !bytes.Equal(u, v)) {
				t.Fatalf("%s\n%q is %q, not %q", strings.Join(w.log, "\n"), name, u, v)
			}
		}
	})
}
