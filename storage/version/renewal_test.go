package version

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Whatever arrives, in any order and however often, a string has the versions that it would have without
// any renewal, each with the expiry of its last one (invariant: expiry is no write).
func TestRenewalsOfStrings(t *testing.T) {
	t.Parallel()
	type state struct{ cell, unrenewed *Cell }
	merge := func(a, b state) state { return state{mergeAny(a.cell, b.cell), mergeAny(a.unrenewed, b.unrenewed)} }
	rapid.Check(t, func(t *rapid.T) {
		w, expiries := &twiceWorld{T: t, now: 1, upgraded: true}, map[vclock.Dot]int64{}
		var replicas [3]state
		network := []state{{}}
		for step := range rapid.IntRange(5, 30).Draw(t, "steps") {
			i := w.one("at", len(replicas))
			r, m, sent := &replicas[i], w.mint(i), network[w.one("message", len(network))]
			_, exists := r.cell.Winner(w.now)
			switch do := w.one("do", 7); {
			case do < 2:
				write := Write{Tombstone: do == 0, Value: []byte(strconv.Itoa(step))}
				_, sent.cell, _, _ = asCells(r.cell.Put(m, write))
				_, sent.unrenewed, _, _ = asCells(r.unrenewed.Put(m, write))
			case do < 4 && exists:
				expiry := drawExpiry(t, w.now)
				if sent = *r; do == 2 {
					sent.unrenewed = nil
				}
				_, sent.cell, _, _ = asCells(r.cell.Renew(m, expiry, do == 2))
				for _, s := range r.cell.Siblings(w.now) {
					expiries[s.Version.Dot] = expiry
				}
			}
			*r = merge(*r, sent)
			network, w.network = append(network, sent, *r), append(w.network, sent.cell, r.cell)
			got, _ := r.cell.Winner(w.now)
			want, _ := r.unrenewed.Winner(w.now)
			if !bytes.Equal(got.Value, want.Value) || len(r.cell.Siblings(w.now)) != len(r.unrenewed.Siblings(w.now)) ||
				!vclock.Equal(r.cell.Context().Past, r.unrenewed.Context().Past) || !r.cell.Covers(sent.cell) {
				t.Fatalf("the string is %+v, and without renewals %+v", r.cell, r.unrenewed)
			}
		}
		var all []Mergeable
		for _, c := range w.network {
			all = append(all, mergeableOf(c))
		}
		for _, s := range MergeAll(all).Siblings(w.now) {
			if want := expiries[s.Version.Dot]; s.Version.Expiry != want {
				t.Fatalf("%+v should expire at %d", s.Version, want)
			}
		}
		w.checkMergeLaws()
	})
}

// checkMergeLaws checks three of the messages, and their encoding (invariant: convergent merge).
func (w *twiceWorld) checkMergeLaws() {
	if len(w.network) == 0 {
		return
	}
	pick := func() *Cell { return w.network[w.one("message", len(w.network))].State() }
	a, b, c := pick(), pick(), pick()
	decoded, err := DecodeCell(a.Bytes())
	want := mergeAny(mergeAny(a, b), c)
	for _, got := range []*Cell{mergeAny(a, mergeAny(b, c)), mergeAny(c, mergeAny(b, decoded)), mergeAny(want, a)} {
		if err != nil || !bytes.Equal(got.Bytes(), want.Bytes()) {
			w.fail("%v: the order of merges matters:\n%+v\n%+v", err, got.fields(), want.fields())
		}
	}
}

func mintAt(actor int, now int64) Mint {
	return Mint{Actor: actorOf(actor), Time: hlc.TimestampAt(now), Now: now}
}

// A value that was freed after its expiry returns only if a replica has renewed it.
func TestFreedValues(t *testing.T) {
	t.Parallel()
	c, _, _, _ := (*Cell)(nil).Put(mintAt(0, 1), Write{Value: make([]byte, 1000), Expiry: 100})
	freed, _ := c.FreeValues()
	marker := c.Apply(freed)
	if marker.Size() > 100 || marker.End() != 0 || mergeAny(c, marker) != marker {
		t.Fatalf("the marker is %+v", marker)
	}
	renewed, bare, _, _ := c.Renew(mintAt(1, 50), 500, true)
	waiting := mergeAny(marker, bare.Cell())
	if _, exists := waiting.Winner(200); exists || waiting.Covers(renewed) {
		t.Errorf("without its value, the string is %+v", waiting)
	}
	for _, other := range []*Cell{marker, waiting} {
		if got := mergeAny(other, renewed); !bytes.Equal(got.Bytes(), renewed.Bytes()) {
			t.Errorf("after the repair, the string is %+v", got)
		}
	}
}

func TestRenewalOfOutline(t *testing.T) {
	t.Parallel()
	c, _, _, _ := (*Cell)(nil).Put(mintAt(0, 1), Write{Value: make([]byte, 2*PageBytes)})
	outline, _ := c.Outline()
	next, delta, _, _ := outline.Renew(mintAt(1, 2), 500, true)
	if !bytes.Equal(next.Bytes(), mergeAny(c, delta.Cell()).OutlineBytes()) || !IsOutline(next.Bytes()) || outline.NeedsValue(delta) {
		t.Errorf("the outline becomes %+v", next)
	}
}

// Increments that have outlived a DEL expire when they are told to, and a second DEL holds.
func TestRenewalOfSurvivingIncrements(t *testing.T) {
	t.Parallel()
	c, _, _, _ := (*Cell)(nil).Increment(mintAt(0, 1), 1)
	deleted, _, _, _ := c.Put(mintAt(1, 2), Write{Tombstone: true})
	c, _, _, _ = c.Increment(mintAt(0, 3), 5)
	c = mergeAny(c, deleted)
	deleted, _, _, _ = c.Put(mintAt(1, 4), Write{Tombstone: true})
	c, _, _, _ = c.Renew(mintAt(0, 5), 500, false)
	if s, _ := c.Winner(6); string(s.Value) != "5" || c.End() != 500 || mergeAny(c, deleted).End() != 0 {
		t.Errorf("the counter is %q until %d, and after a DEL until %d", s.Value, c.End(), mergeAny(c, deleted).End())
	}
}

func TestExpiryOfHashYieldsToString(t *testing.T) {
	t.Parallel()
	hash := editedBy(t, nil, 0, 1, Edit{Changes: []FieldChange{{Name: []byte("f"), Value: []byte("x")}}})
	replaced, _, _, _ := hash.Put(mintAt(1, 2), Write{Value: []byte("s")})
	for _, e := range []Edit{{Expires: true, Expiry: 500}, {Changes: []FieldChange{{Name: []byte("f"), KeepValue: true, Expiry: 500}}}} {
		if s, _ := mergeAny(editedBy(t, hash, 0, 3, e), replaced).Winner(600); string(s.Value) != "s" {
			t.Errorf("after %+v, the string is %q", e, s.Value)
		}
	}
}

// A field shows the newest value that no HSET or HDEL has seen, until the last of its concurrent expiries.
// Neither a renewal nor the removal of an expired field changes which values those are (invariants:
// expiry is no write, deterministic field expiry).
func TestRenewalsOfFields(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := &twiceWorld{T: t, now: 1, upgraded: true}
		other := FieldChange{Name: []byte("other"), Value: make([]byte, w.one("is large", 2)*maxFullStateBytes), Expiry: drawExpiry(t, w.now)}
		first, _ := mustEdit(t, true, nil, w.mint(3), Edit{Kind: Hash, Changes: []FieldChange{other}})
		replicas := slices.Repeat([]modelled{{first, writeSet{}}}, 3)
		network, origins := slices.Clone(replicas[:1]), map[*fieldWrite]*fieldWrite{}
		current := func(s writeSet) writeSet { // without the renewals of replaced values
			left := maps.Clone(s)
			for by := range s {
				maps.DeleteFunc(left, func(r *fieldWrite, _ bool) bool { return origins[by] == nil && by.replaces[origins[r]] })
			}
			return left
		}
		for step := range rapid.IntRange(10, 40).Draw(t, "steps") {
			i := w.one("at", len(replicas))
			r, m, sent := replicas[i], w.mint(i), replicas[i]
			change := drawChange(t, "f", strconv.Itoa(step), w.now)
			e := Edit{Kind: Hash, Changes: []FieldChange{change}}
			switch do := w.one("do", 10); {
			case do < 4 && !change.KeepValue:
				r, sent = r.with(w, m, e, current(r.writes).model(change, m))
			case do < 4 && valueAt(r.cell, "f", w.now) != "":
				var renewals []*fieldWrite
				for _, v := range current(r.writes).versions() {
					if w.now < cmp.Or(v.expiry, Forever) {
						renewal := &fieldWrite{fieldState: fieldState{v.value, change.Expiry}, time: v.time, replaces: writeSet{v: true}}
						origins[renewal], renewals = cmp.Or(origins[v], v), append(renewals, renewal)
					}
				}
				r, sent = r.with(w, m, e, renewals...)
			case do < 7:
				r = r.merge(network[w.one("message", len(network))])
			case do < 9:
				w.now += 4_000
			default:
				e.OnlyExpired = true
				if r, sent = r.with(w, m, e); sent.cell == nil {
					continue
				}
			}
			replicas[i], network, w.network = r, append(network, sent), append(w.network, sent.cell)
			for now := w.now; now <= w.now+20_000; now += 5_000 {
				var want fieldState
				if newest, expiry := current(r.writes).read(now); newest != nil {
					want = fieldState{newest.value, expiry}
				}
				if got := readHash(t, r.cell, now)["f"]; got != want {
					t.Fatalf("at %d, the field is %+v; want %+v", now, got, want)
				}
			}
		}
		w.checkMergeLaws()
	})
}

// limit is INCR and PEXPIRE 100 by an actor.
func limit(c *Cell, actor int, now int64) *Cell {
	c, _, _, _ = c.Increment(mintAt(actor, now), 1)
	c, _, _, _ = c.Renew(mintAt(actor, now), now+100, false)
	return c
}

func TestExpiredWindowsDoNotCountAgain(t *testing.T) {
	t.Parallel()
	var c *Cell
	for window := range int64(50) {
		c = limit(limit(c, 0, 1+1000*window), 0, 2+1000*window)
	}
	if s, _ := mergeAny(c, limit(nil, 1, 49_003)).Winner(49_004); string(s.Value) != "3" {
		t.Errorf("the last window has had 3 requests, and counts %s", s.Value)
	}
}

func TestIncrementsThatSurviveDeleteKeepTheirExpiry(t *testing.T) {
	t.Parallel()
	c := limit(nil, 0, 1)
	deleted, _, _, _ := c.Put(mintAt(1, 2), Write{Tombstone: true})
	c, err := DecodeCell(mergeAny(limit(c, 0, 3), deleted).Bytes())
	if s, _ := c.Winner(4); err != nil || string(s.Value) != "1" || c.ExpiryOf(s, 4) != 103 || !c.HasDead(103) {
		t.Fatalf("%v: the counter is %q until %d", err, s.Value, c.End())
	}
	if c, _, n, _ := c.Increment(mintAt(1, 5), 1); n != 2 || c.End() != 103 {
		t.Errorf("after another increment, it is %d until %d", n, c.End())
	}
}

func TestRenewalSurvivesRefillBesideHiddenFields(t *testing.T) {
	t.Parallel()
	field := func(name string, expiry int64) []FieldChange {
		return []FieldChange{{Name: []byte(name), Value: []byte("x"), Expiry: expiry}}
	}
	c := editedBy(t, nil, 0, 1, Edit{Changes: field("hidden", 0), Expires: true, Expiry: 5})
	c = editedBy(t, c, 0, 10, Edit{Changes: field("f", 100)})
	persisted := editedBy(t, c, 0, 11, Edit{Changes: []FieldChange{{Name: []byte("f"), KeepValue: true}}})
	if valueAt(mergeAny(persisted, editedBy(t, c, 1, 200, Edit{Changes: field("g", 0)})), "f", 201) != "x" {
		t.Error("the persistent field is gone")
	}
}

// A field that shows only the increments which have outlived an HDEL is renewed like any other.
func TestRenewalOfSurvivingFieldIncrements(t *testing.T) {
	t.Parallel()
	apply := func(c *Cell, actor int, now int64, change FieldChange) *Cell {
		change.Name = []byte("f")
		return editedBy(t, c, actor, now, Edit{Changes: []FieldChange{change}})
	}
	c := apply(nil, 0, 1, FieldChange{Add: true, By: 1})
	c = mergeAny(apply(c, 1, 2, FieldChange{}), apply(c, 0, 3, FieldChange{Add: true, By: 5}))
	renewed := apply(c, 2, 5, FieldChange{KeepValue: true, Expiry: 500})
	for actor := range 2 {
		for want, other := range map[[2]string]*Cell{
			{"5", ""}:  c,
			{"", ""}:   apply(c, actor, 4, FieldChange{}),
			{"x", "x"}: apply(c, actor, 4, FieldChange{Value: []byte("x")}),
			{"7", "2"}: apply(c, actor, 4, FieldChange{Add: true, By: 2}),
		} {
			merged := mergeAny(renewed, other)
			if got := [2]string{valueAt(merged, "f", 6), valueAt(merged, "f", 500)}; got != want {
				t.Errorf("before and after its expiry, the field is %q; want %q", got, want)
			}
		}
	}
}
