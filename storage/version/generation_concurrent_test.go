package version

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// editedBy returns the cell after an edit of a hash by an actor, at a Unix time in ms.
func editedBy(t *testing.T, c *Cell, actor int, now int64, e Edit) *Cell {
	t.Helper()
	e.Kind = Hash
	next, _, _, err := c.Edit(Mint{Actor: actorOf(actor), Time: hlc.TimestampAt(now), Now: now}, e)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func valueAt(c *Cell, name string, now int64) string {
	v, _ := c.View(now)
	b, _ := v.Get([]byte(name))
	return string(b)
}

func adds(name string, by int64) FieldChange {
	return FieldChange{Name: []byte(name), Add: true, By: by}
}

// Increments of one generation do not count in the next, whichever replica has missed what.
func TestIncrementsOfEarlierGeneration(t *testing.T) {
	var c [2]*Cell
	for i := range c {
		c[i] = editedBy(t, nil, i, 1_000, Edit{Changes: []FieldChange{adds("n", 100)}, Expires: true, Expiry: 60_000})
		c[i] = editedBy(t, c[i], i, 100_000, Edit{Changes: []FieldChange{adds("n", 1)}, Expires: true, Expiry: 160_000})
	}
	if got := valueAt(mergeAny(c[0], c[1]), "n", 100_002); got != "2" {
		t.Errorf("both have counted 1 in this life: %s", got)
	}

	first := editedBy(t, nil, 0, 1_000, Edit{Changes: []FieldChange{{Name: []byte("n"), Value: []byte("0")}}, Expires: true, Expiry: 60_000})
	a := editedBy(t, first, 0, 2_000, Edit{Changes: []FieldChange{adds("n", 5)}})
	b := editedBy(t, first, 1, 100_000, Edit{Changes: []FieldChange{{Name: []byte("n"), Value: []byte("10")}}})
	a = mergeAny(a, b)
	if was, is := valueAt(a, "n", 100_001), valueAt(editedBy(t, a, 0, 100_002, Edit{Changes: []FieldChange{adds("n", 1)}}), "n", 100_003); was != "10" || is != "11" {
		t.Errorf("%s + 1 = %s", was, is)
	}
}

// Counters of hashes that have expired are collected.
func TestExpiredCountsAreCollected(t *testing.T) {
	var c *Cell
	for minute := range int64(300) {
		now := 1_000_000_000 + minute*60_000
		for i := range 5 {
			e := Edit{Changes: []FieldChange{adds(fmt.Sprint(minute, i), 1)}}
			if i == 0 {
				e.Expires, e.Expiry = true, now+30_000
			}
			c = editedBy(t, c, 0, now+int64(i), e)
		}
		c = c.WithoutDead(now + 5)
	}
	if c.NumFields() > 20 {
		t.Errorf("%d fields are left", c.NumFields())
	}
}

// A delete with a context removes exactly the increments that its writer had seen, also at a
// replica that lacks them.
func TestDeleteOfSeenCounts(t *testing.T) {
	c := editedBy(t, nil, 0, 1, Edit{Changes: []FieldChange{adds("old", 7), {Name: []byte("f"), Value: []byte("x")}}})
	w := Write{Tombstone: true, CounterFields: c.CounterFields()}
	seen := c.Context()
	w.Context = &seen
	later := editedBy(t, c, 0, 2, Edit{Changes: []FieldChange{adds("new", 5), adds("old", 1), {Name: []byte("g"), Value: []byte("y")}}})
	for _, at := range []*Cell{later, nil} {
		_, deletion, _, err := at.Put(Mint{Actor: actorOf(1), Time: 4, Now: 4}, w)
		if err != nil {
			t.Fatal(err)
		}
		next := mergeAny(later, deletion.Cell())
		v, _ := next.View(5)
		got := map[string]string{}
		for name, value := range v.All() {
			got[string(name)] = string(value)
		}
		if len(got) != 3 || got["g"] != "y" || got["new"] != "5" || got["old"] != "1" {
			t.Errorf("of g=y, new=5 and old=1, which the delete had not seen, there is %v", got)
		}
	}
}

// A whole hash and a split one become equal when a string replaces them.
func TestReplacedWholeAndSplit(t *testing.T) {
	first := editedBy(t, nil, 0, 1, Edit{Changes: []FieldChange{{Name: []byte("f"), Value: []byte("x")}}})
	seen, field := first.Context(), first.FieldContext(Hash, []byte("f"))
	c := editedBy(t, first, 1, 2, Edit{Changes: []FieldChange{{Name: []byte("f"), Value: []byte("y"), Context: &field}}})
	_, delta, _, err := c.Put(Mint{Actor: actorOf(2), Time: 3, Now: 3}, Write{Value: []byte("s"), Context: &seen})
	if err != nil {
		t.Fatal(err)
	}
	head, _ := first.Split(2)
	if whole, cut := mergeAny(first, delta.Cell()), mergeAny(head.Cell(), delta.Cell()); !bytes.Equal(whole.Bytes(), cut.Bytes()) {
		t.Errorf("whole it becomes\n%x, cut\n%x", whole.Bytes(), cut.Bytes())
	}
}

// After two sides of a network partition have begun different generations of a hash, the next
// write to any field unifies them. Otherwise the hash could never be split again.
func TestConcurrentGenerationsAreUnified(t *testing.T) {
	c := editedBy(t, nil, 0, 1_000, Edit{Changes: []FieldChange{adds("n", 1)}, Expires: true, Expiry: 60_000})
	one := []FieldChange{{Name: []byte("f"), Value: []byte("x")}}
	c = mergeAny(editedBy(t, c, 0, 61_000, Edit{Changes: one}), editedBy(t, c, 1, 62_000, Edit{Changes: one}))
	if c.CanSplit() {
		t.Fatal("there is one life: nothing was tested")
	}
	if c = editedBy(t, c, 2, 62_001, Edit{Changes: []FieldChange{{Name: []byte("g"), Value: []byte("y")}}}); !c.CanSplit() {
		t.Error("the lives are still apart")
	}
}

// A delete at a replica that has a field, but not its increments, removes these too if its
// writer had seen them.
func TestDeleteOfCountsElsewhere(t *testing.T) {
	base := editedBy(t, nil, 0, 1, Edit{Changes: []FieldChange{{Name: []byte("n"), Value: []byte("5")}, {Name: []byte("f"), Value: []byte("x")}}})
	more := editedBy(t, base, 1, 2, Edit{Changes: []FieldChange{adds("n", 3)}})
	seen := more.Context()
	w := Write{Tombstone: true, Context: &seen, CounterFields: more.CounterFields()}
	for name, at := range map[string]*Cell{"nil": nil, "base": base, "more": more} {
		next, deletion, _, err := at.Put(Mint{Actor: actorOf(2), Time: hlc.TimestampAt(4), Now: 4}, w)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []*Cell{mergeAny(next, more), mergeAny(more, deletion.Cell())} {
			if v, ok := c.View(5); ok {
				b, _ := v.Get([]byte("n"))
				t.Errorf("at %s: deleted, there are %d fields again: n=%s", name, v.Len(), b)
			}
		}
	}
}

// A backdated delete, as that of a RENAME, does not make expired fields visible again.
func TestOldDeleteAfterTheEnd(t *testing.T) {
	c := editedBy(t, nil, 0, 1_000, Edit{Changes: []FieldChange{{Name: []byte("f"), Value: []byte("x")}}, Expires: true, Expiry: 60_000})
	seen := c.Context()
	c = editedBy(t, c, 0, 2_000, Edit{Changes: []FieldChange{{Name: []byte("g"), Value: []byte("y")}}})
	if _, ok := c.View(60_001); ok {
		t.Fatal("alive")
	}
	next, _, _, err := c.Put(Mint{Actor: actorOf(0), Time: seen.Past.Latest() + 1, Now: 60_001}, Write{Tombstone: true, Context: &seen, CounterFields: c.CounterFields()})
	if err != nil {
		t.Fatal(err)
	}
	if v, ok := next.View(60_002); ok {
		t.Errorf("expired, it has %d fields again, until %d", v.Len(), v.Expiry())
	}
}

// A delete keeps an expiry that its writer had not seen.
func TestDeleteKeepsUnseenEnd(t *testing.T) {
	c := editedBy(t, nil, 0, 1_000, Edit{Changes: []FieldChange{{Name: []byte("f"), Value: []byte("x")}}})
	seen := c.Context()
	c = editedBy(t, c, 0, 2_000, Edit{Changes: []FieldChange{{Name: []byte("g"), Value: []byte("y")}}, Expires: true, Expiry: 60_000})
	next, _, _, err := c.Put(Mint{Actor: actorOf(0), Time: seen.Past.Latest() + 1, Now: 3_000}, Write{Tombstone: true, Context: &seen})
	if err != nil {
		t.Fatal(err)
	}
	if v, ok := next.View(3_001); !ok || v.Expiry() != 60_000 {
		t.Errorf("%v: it has %d fields, until %d", ok, v.Len(), v.Expiry())
	}
}

// Setting a field with an old context, after its key was deleted, does not bring back the
// increments.
func TestOldContextAfterDelete(t *testing.T) {
	none := (*Cell)(nil).FieldContext(Hash, []byte("n"))
	c := editedBy(t, nil, 0, 1, Edit{Changes: []FieldChange{adds("n", 2)}})
	c = editedBy(t, c, 0, 2, Edit{Replace: true})
	if v, ok := c.View(2); ok {
		t.Fatal(v)
	}
	c = editedBy(t, c, 0, 3, Edit{Changes: []FieldChange{{Name: []byte("n"), Value: []byte("100"), Context: &none}}})
	if got := valueAt(c, "n", 4); got != "100" {
		t.Errorf("it was set to 100 after the key was deleted, and is %s", got)
	}
}

// What one side writes long after an expiry that it does not know of survives, whatever the
// other side does.
func TestWritesAfterAnUnknownEnd(t *testing.T) {
	edit := func(c *Cell, i int, now int64, e Edit) *Cell {
		e.Kind = Hash
		next, _, _, err := c.Edit(Mint{Actor: actorOf(i), Time: hlc.TimestampAt(now), Now: now}, e)
		if err != nil {
			t.Fatal(err)
		}
		return next
	}
	set := func(name string) Edit { return Edit{Changes: []FieldChange{{Name: []byte(name), Value: []byte("x")}}} }
	base := edit(nil, 0, 1000, set("old"))
	one := edit(base, 1, 2000, Edit{Expires: true, Expiry: 3000}) // only this side knows of the expiry
	const later = 100_000
	show := func(name string, all *Cell, want string) {
		v, _ := all.View(later + 5000)
		if _, ok := v.Get([]byte(want)); !ok {
			t.Errorf("%s: %q is lost", name, want)
		}
	}
	other := edit(base, 2, later, set("b"))
	show("alone", mergeAny(one, other), "b")
	show("A: HSET on the side that knows", mergeAny(edit(one, 1, later+100, set("a")), other), "b")
	both := mergeAny(one, other) // shows b
	gone := edit(both, 1, later+1000, Edit{Changes: []FieldChange{{Name: []byte("b")}}})
	show("B: HDEL of the last field", mergeAny(gone, edit(other, 2, later+900, set("c"))), "c")
	show("B: later than the HDEL", mergeAny(gone, edit(other, 2, later+1100, set("c"))), "c")
}
