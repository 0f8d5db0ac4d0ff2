package version

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// TestScanFindsWhatStays: a scan finds every field that is there all the time, whatever is added
// and removed meanwhile, and how many it is asked for. Its cursors fit a float.
func TestScanFindsWhatStays(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var c *Cell
		now := int64(1000)
		edit := func(value []byte, names ...string) {
			now++
			e := Edit{Kind: Hash}
			for _, name := range names {
				e.Changes = append(e.Changes, FieldChange{Name: []byte(name), Value: value})
			}
			next, _, _, err := c.Edit(Mint{Actor: vclock.Actor{ID: 1}, Time: hlc.TimestampAt(now), Now: now}, e)
			if err != nil {
				t.Fatal(err)
			}
			c = next
		}
		stay, seen := map[string]bool{}, map[string]bool{}
		var names []string
		for i := range rapid.IntRange(1, 60).Draw(t, "fields") {
			names = append(names, strconv.Itoa(i))
			stay[names[i]] = true
		}
		edit([]byte("v"), names...)
		for cursor, calls := uint64(0), 0; calls == 0 || cursor != 0; calls++ {
			v, _ := c.View(now)
			cursor = v.Scan(cursor, rapid.IntRange(1, 9).Draw(t, "count"), func(name, value []byte) {
				if string(value) != "v" {
					t.Fatalf("%s is %q", name, value)
				}
				seen[string(name)] = true
			})
			if float64(cursor) >= 1<<cursorBits {
				t.Fatal("cursor ", cursor)
			}
			some := strconv.Itoa(rapid.IntRange(1, 90).Draw(t, "changed"))
			if _, known := v.Get([]byte(some)); known {
				edit(nil, some)
				delete(stay, some)
			} else {
				edit([]byte("v"), some)
			}
		}
		for name := range stay {
			if !seen[name] {
				t.Fatalf("%s was not found, but %q", name, slices.Sorted(maps.Keys(seen)))
			}
		}
	})
}

// TestAtIsLikeAll: At and Dense return the fields in the order of All. They skip fields of an
// expired generation, and include counters that were incremented concurrently with their
// removal.
func TestAtIsLikeAll(t *testing.T) {
	var c *Cell
	edit := func(now int64, e Edit) {
		next, _, _, err := c.Edit(Mint{Actor: vclock.Actor{ID: 1}, Time: hlc.TimestampAt(now), Now: now}, e)
		if err != nil {
			t.Fatal(err)
		}
		c = next
	}
	field := func(name string) FieldChange { return FieldChange{Name: []byte(name), Value: []byte("of " + name)} }
	edit(10, Edit{Kind: Set, Changes: []FieldChange{field("a"), field("b"), field("c"), field("d")}, Expires: true, Expiry: 20})
	edit(30, Edit{Kind: Set, Changes: []FieldChange{field("e"), field("b"), field("f")}})
	edit(31, Edit{Kind: Set, Changes: []FieldChange{{Name: []byte("n"), Add: true, By: 1}}})
	// A writer that had seen the counter, but none of the other node's increments, removes it.
	removed, _, _, err := c.Edit(Mint{Actor: vclock.Actor{ID: 2}, Time: hlc.TimestampAt(32), Now: 32}, Edit{Kind: Set, Changes: []FieldChange{{Name: []byte("n")}}})
	if err != nil {
		t.Fatal(err)
	}
	edit(33, Edit{Kind: Set, Changes: []FieldChange{{Name: []byte("n"), Add: true, By: 1}}})
	c = mergeAny(c, removed)
	v, ok := c.View(33)
	if !ok || v.Len() != 4 {
		t.Fatal(ok, v.Len())
	}
	i := 0
	for name, value := range v.All() {
		for _, w := range []View{v, v.Dense()} {
			if n, x := w.At(i); string(n) != string(name) || string(x) != string(value) {
				t.Errorf("%d is %s (%s), want %s (%s)", i, n, x, name, value)
			}
		}
		i++
	}
	if i != 4 || len(v.Dense().fields) != 4 {
		t.Error(i, len(v.Dense().fields))
	}
}

// Fields whose hashes begin alike share a page, so that the cursor needs only 32 bits. If there are more of them than Scan
// may look at, the cursor is exact instead.
func TestScanEndsBetweenSteps(t *testing.T) {
	t.Parallel()
	for alike, want := range map[uint64]uint64{1: 9 * CursorStep, 2: 9 * CursorStep, ScanAhead: 9 * CursorStep, ScanAhead + 1: 5*CursorStep + ScanAhead} {
		var v View
		for i := range alike {
			v.fields = append(v.fields, Field{Name: []byte("hf"), hash: (5*CursorStep + i) << (64 - cursorBits)})
		}
		v.fields = append(v.fields, Field{Name: []byte("hf"), hash: (9*CursorStep + 1) << (64 - cursorBits)})
		v.fields = v.fields[:min(len(v.fields), 1+ScanAhead)] // what a replica loads for a count of 1
		if got := v.Scan(0, 1, func(_, _ []byte) {}); got != want {
			t.Errorf("%d fields alike: cursor %d, want %d", alike, got, want)
		}
	}
}
