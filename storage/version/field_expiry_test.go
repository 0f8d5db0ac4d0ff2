package version

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"unsafe"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// fieldState is a field as a client reads it.
type fieldState struct {
	value  string
	expiry int64
}

// readHash returns the visible fields of a hash, and checks that all ways to read them agree.
func readHash(t *rapid.T, c *Cell, now int64) map[string]fieldState {
	fields := map[string]fieldState{}
	v, ok := c.View(now)
	if !ok || v.Kind != Hash {
		return fields
	}
	for name, value := range v.All() {
		expiry, ok := v.FieldExpiry(name)
		at, _ := v.At(len(fields))
		if !ok || expiry != 0 && expiry <= now || !bytes.Equal(at, name) || len(v.Siblings(name)) == 0 {
			t.Fatalf("at %d, %q is listed, but expires at %d, %t, and At has %q", now, name, expiry, ok, at)
		}
		fields[string(name)] = fieldState{string(value), expiry}
	}
	scanned := 0
	v.Scan(0, 100, func(_, _ []byte) { scanned++ })
	if v.Len() != len(fields) || scanned != len(fields) || c.End() <= now {
		t.Fatalf("at %d, %v has the length %d, a scan finds %d, and it ends at %d", now, fields, v.Len(), scanned, c.End())
	}
	return fields
}

func mustEdit(t rapid.TB, upgraded bool, c *Cell, m Mint, e Edit) (next, delta *Cell) {
	next, delta, _, err := asCells(editor(upgraded)(c, m, e))
	if err != nil {
		t.Fatal(err)
	}
	return next, delta
}

// expiredRemoval returns the edit that frees the space of all expired fields.
func expiredRemoval(c *Cell, now int64) Edit {
	e := Edit{Kind: Hash, OnlyExpired: true}
	for name := range c.ExpiredFields(now) {
		e.Changes = append(e.Changes, FieldChange{Name: name})
	}
	return e
}

// drawExpiry returns one of a few times after now, or 0.
func drawExpiry(t *rapid.T, now int64) int64 {
	if n := rapid.Int64Range(0, 4).Draw(t, "expiry"); n > 0 {
		return now + n*5_000
	}
	return 0
}

// drawChange returns any change of a hash's field but an increment.
func drawChange(t *rapid.T, name, value string, now int64) FieldChange {
	c := FieldChange{Name: []byte(name)}
	switch rapid.IntRange(0, 7).Draw(t, "change") {
	case 0, 1, 2:
		c.Value, c.Expiry = []byte(value), drawExpiry(t, now)
	case 3, 4, 5:
		c.KeepValue, c.Expiry = true, drawExpiry(t, now)
	case 6:
		c.Value, c.KeepExpiry = []byte(value), true
	}
	return c
}

// redisHash is a hash as one Redis server keeps it.
type redisHash struct {
	fields map[string]fieldState
	expiry int64
}

func (h *redisHash) expire(now int64) {
	maps.DeleteFunc(h.fields, func(_ string, f fieldState) bool { return f.expiry != 0 && now >= f.expiry })
	if len(h.fields) == 0 || h.expiry != 0 && now >= h.expiry {
		*h = redisHash{fields: map[string]fieldState{}}
	}
}

func (h *redisHash) apply(c FieldChange) {
	name := string(c.Name)
	f, exists := h.fields[name]
	switch {
	case c.Add:
		n, _ := strconv.ParseInt(f.value, 10, 64)
		h.fields[name] = fieldState{fmt.Sprint(n + c.By), f.expiry}
	case c.KeepExpiry:
		h.fields[name] = fieldState{string(c.Value), f.expiry}
	case c.KeepValue && exists:
		h.fields[name] = fieldState{f.value, c.Expiry}
	case c.Value != nil:
		h.fields[name] = fieldState{string(c.Value), c.Expiry}
	default:
		delete(h.fields, name)
	}
}

// If each write has seen all earlier ones, a hash behaves as on one Redis server, whichever nodes
// write, whenever expired fields are removed, and whatever old messages arrive again.
func TestFieldExpiryWithoutConcurrency(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var c *Cell
		var sent []*Cell
		w, want := &twiceWorld{T: t, now: 1}, redisHash{fields: map[string]fieldState{}}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			w.upgraded = w.upgraded || w.one("upgrade", 8) == 0
			m, delta := w.mint(w.one("node", 3)), (*Cell)(nil)
			switch do := w.one("do", 16); {
			case do < 9:
				name := rapid.SampledFrom(someFields).Draw(t, "name")
				change := FieldChange{Name: []byte(name), Add: true, By: 1 + int64(do)}
				if do >= 3 {
					change = drawChange(t, name, "100", w.now)
				}
				c, delta = mustEdit(t, w.upgraded, c, m, Edit{Kind: Hash, Changes: []FieldChange{change}, ExpiryIsFinal: do%2 == 0})
				want.apply(change)
			case do < 12:
				w.now += 4_000
			case do == 12:
				c, delta = mustEdit(t, w.upgraded, c, m, expiredRemoval(c, w.now))
				if left := slices.Collect(c.ExpiredFields(w.now)); len(left) > 0 {
					t.Fatalf("%q have expired, and were not removed", left)
				}
			case do == 13 && len(sent) > 0:
				c = mergeAny(c, sent[w.one("message", len(sent))])
			case do == 14 && len(want.fields) > 0:
				want.expiry = drawExpiry(t, w.now)
				c, delta = mustEdit(t, w.upgraded, c, m, Edit{Kind: Hash, Expires: true, Expiry: want.expiry})
			case do == 15:
				c, delta, _, _ = asCells(c.Put(m, Write{Tombstone: true}))
				clear(want.fields)
			}
			sent = append(sent, c, delta)
			want.expire(w.now)
			v, exists := c.View(w.now)
			got := readHash(t, c, w.now)
			if !maps.Equal(got, want.fields) || exists && v.Expiry() != want.expiry || exists != (c.End() > w.now) {
				t.Fatalf("at %d: %v until %d, ending at %d; want %+v", w.now, got, v.Expiry(), c.End(), want)
			}
		}
	})
}

// fieldWrite is a write to one field in the model of concurrent writes.
type fieldWrite struct {
	fieldState
	time     hlc.Timestamp
	dot      vclock.Dot
	removes  bool
	by       int64 // of an increment, which replaces nothing
	replaces writeSet
}

// writeSet is the writes that a replica has received.
type writeSet map[*fieldWrite]bool

// versions returns the values that no write has replaced.
func (s writeSet) versions() (live []*fieldWrite) {
	for w := range s {
		if !w.removes && w.by == 0 && !s.isReplaced(w) {
			live = append(live, w)
		}
	}
	return live
}

func (s writeSet) isReplaced(w *fieldWrite) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(s)), func(by *fieldWrite) bool { return by.replaces[w] })
}

// read returns the newest value that has not expired, and the latest expiry. newest is nil if the
// field is absent.
func (s writeSet) read(now int64) (newest *fieldWrite, expiry int64) {
	for _, w := range s.versions() {
		if end := cmp.Or(w.expiry, Forever); now < end {
			expiry = max(expiry, end)
			if newest == nil || cmp.Or(cmp.Compare(w.time, newest.time), w.dot.Compare(newest.dot)) > 0 {
				newest = w
			}
		}
	}
	return newest, expiry % Forever
}

// modelled is a replica's hash, and the writes to its field "f" that it has received.
type modelled struct {
	cell   *Cell
	writes writeSet
}

func (r modelled) merge(other modelled) modelled {
	writes := maps.Clone(r.writes)
	maps.Copy(writes, other.writes)
	return modelled{mergeAny(r.cell, other.cell).State(), writes}
}

// with returns the replica after an edit, which the model describes as writes.
func (r modelled) with(w *twiceWorld, m Mint, e Edit, writes ...*fieldWrite) (next, sent modelled) {
	cell, delta, dot, err := editor(w.upgraded)(r.cell, m, e)
	if err != nil {
		w.Fatal(err)
	}
	next = modelled{cell, maps.Clone(r.writes)}
	for _, w := range writes {
		w.dot, next.writes[w] = dot, true
	}
	return next, modelled{delta.Cell(), next.writes}
}

// Whatever arrives, in any order and however often, a field shows the newest write that no other
// has seen and that has not expired, until the last of them expires. So a write survives an HEXPIRE
// that has not seen it, with its own value; and what has expired comes back only if a concurrent
// write has renewed it (invariant: deterministic field expiry).
func TestConcurrentFieldExpiries(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := &twiceWorld{T: t, now: 1}
		var first *Cell
		if rapid.Bool().Draw(t, "too large to be its own delta") {
			large := FieldChange{Name: []byte("large"), Value: make([]byte, maxFullStateBytes), Expiry: drawExpiry(t, w.now)}
			first, _ = mustEdit(t, w.upgraded, nil, w.mint(3), Edit{Kind: Hash, Changes: []FieldChange{large}})
		}
		replicas := slices.Repeat([]modelled{{first, writeSet{}}}, 3)
		network := slices.Clone(replicas[:1])
		for step := range rapid.IntRange(1, 30).Draw(t, "steps") {
			i := w.one("at", len(replicas))
			r, m := replicas[i], w.mint(i)
			var sent modelled
			switch do := w.one("do", 10); {
			case do < 4:
				change := drawChange(t, "f", strconv.Itoa(step), w.now)
				r, sent = r.with(w, m, Edit{Kind: Hash, Changes: []FieldChange{change}}, r.writes.model(change, m))
			case do < 7:
				r = r.merge(network[w.one("message", len(network))])
				sent = r
			case do < 9:
				w.now += 4_000
				sent = r
			case slices.ContainsFunc(slices.Collect(r.cell.ExpiredFields(w.now)), func(name []byte) bool { return string(name) == "f" }):
				r, sent = r.with(w, m, expiredRemoval(r.cell, w.now), &fieldWrite{removes: true, replaces: r.writes})
			default:
				continue
			}
			replicas[i], network = r, append(network, sent)
			for _, now := range []int64{w.now, w.now + 5_000, w.now + 15_000, w.now + 20_000} {
				var want fieldState
				if newest, expiry := r.writes.read(now); newest != nil {
					want = fieldState{newest.value, expiry}
				}
				if got := readHash(t, r.cell, now)["f"]; got != want {
					t.Fatalf("at %d, the field is %+v; want %+v", now, got, want)
				}
			}
		}
	})
}

// model returns the write that a change makes after the writes s.
func (s writeSet) model(c FieldChange, m Mint) *fieldWrite {
	w := &fieldWrite{fieldState: fieldState{string(c.Value), c.Expiry}, time: m.Time, replaces: s}
	switch newest, expiry := s.read(m.Now); {
	case c.KeepValue && newest != nil:
		w.value, w.time = newest.value, newest.time
	case c.KeepExpiry:
		w.expiry = expiry
	case c.Value == nil:
		w.removes = true
	}
	return w
}

// readCounter is read for a field that only HINCRBY, HEXPIRE and HPERSIST have written. Until a
// version expires, all increments count. After that, those count that the newest version has seen;
// and those that no expired version has seen, for as long as their node expected the field to last
// at its latest increment.
func (s writeSet) readCounter(now int64) (f fieldState, exists bool) {
	newest, expiry := s.read(now)
	if exists = newest != nil; exists {
		expiry = cmp.Or(expiry, Forever)
	}
	latest, sum := map[vclock.Actor]*fieldWrite{}, int64(0)
	for w := range s {
		if l := latest[w.dot.Actor]; w.by != 0 && (l == nil || l.dot.Counter < w.dot.Counter) {
			latest[w.dot.Actor] = w
		}
	}
	expired := slices.DeleteFunc(s.versions(), func(w *fieldWrite) bool { return now < cmp.Or(w.expiry, Forever) })
	for w := range s {
		if w.by == 0 {
			continue
		}
		end := cmp.Or(latest[w.dot.Actor].expiry, Forever)
		if now < end && !s.isReplaced(w) {
			exists, expiry = true, max(expiry, end)
		}
		survives := now < end && !slices.ContainsFunc(expired, func(v *fieldWrite) bool { return v.replaces[w] })
		if survives || len(expired) == 0 || newest != nil && newest.replaces[w] {
			sum += w.by
		}
	}
	return fieldState{fmt.Sprint(sum), expiry % Forever}, exists
}

// Concurrent changes of a counter's expiry neither lose nor repeat an increment, and an increment
// that knew of no expiry survives it (invariant: exactly-once increments).
func TestConcurrentCounterExpiries(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := &twiceWorld{T: t, now: 1}
		replicas := slices.Repeat([]modelled{{nil, writeSet{}}}, 3)
		for step := range rapid.IntRange(1, 25).Draw(t, "steps") {
			i := w.one("at", len(replicas))
			r, m := replicas[i], w.mint(i)
			f, exists := r.writes.readCounter(w.now)
			switch do := w.one("do", 3); {
			case do == 0:
				change := FieldChange{Name: []byte("f"), Add: true, By: 1 << step}
				writes := []*fieldWrite{{by: change.By, fieldState: f}}
				if !exists {
					writes = append(writes, &fieldWrite{time: m.Time})
				}
				r, _ = r.with(w, m, Edit{Kind: Hash, Changes: []FieldChange{change}}, writes...)
			case do == 1 && exists:
				change := FieldChange{Name: []byte("f"), KeepValue: true, Expiry: drawExpiry(t, w.now)}
				r, _ = r.with(w, m, Edit{Kind: Hash, Changes: []FieldChange{change}}, r.writes.model(change, m))
			default:
				r = r.merge(replicas[w.one("from", len(replicas))])
			}
			replicas[i] = r
			for now := w.now; now <= w.now+20_000; now += 5_000 {
				want, exists := r.writes.readCounter(now)
				if got, ok := readHash(t, r.cell, now)["f"]; ok != exists || ok && got != want {
					t.Fatalf("at %d, the counter is %+v, %t; want %+v, %t", now, got, ok, want, exists)
				}
			}
		}
	})
}

// checkRemoval checks that removing expired fields has only freed space: whatever message arrives
// later, clients read what they would have read without the removal. Counters are exempt, because a
// concurrent renewal does not bring back increments that were removed.
func (w *twiceWorld) checkRemoval(before, after *Cell) {
	for _, late := range append([]*Cell{nil}, w.network...) {
		kept, freed := mergeAny(before, late), mergeAny(after, late)
		if late != nil && kept.HasCounterFields() {
			continue
		}
		for _, now := range []int64{w.now, w.now + 20_000} {
			if got, want := describeRead(freed, now, freed.walkOwnFields, false), describeRead(kept, now, kept.walkOwnFields, false); got != want {
				w.fail("at %d, after the removal a client reads\n%s, not\n%s", now, got, want)
			}
		}
	}
}

// Every cached field has a version, so it must stay within its size class.
func TestFieldVersionSize(t *testing.T) {
	t.Parallel()
	if size := unsafe.Sizeof(FieldVersion{}); size > 96 {
		t.Errorf("a field's version takes %d bytes", size)
	}
}
