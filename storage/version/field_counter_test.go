package version

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Increments add up, whatever else happens to their field at the same time, and none counts twice.
func TestConcurrentIncrements(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var log []string
		check := func(c countCopy) {
			v, _ := c.cell.View(1)
			value, ok := v.Get([]byte("n"))
			want, exists := c.history.number(0)
			if got, _ := strconv.ParseInt(string(value), 10, 64); ok != exists || got != want {
				t.Fatalf("%s\nthe number is %q, %v, and should be %d, %v", strings.Join(log, "\n"), value, ok, want, exists)
			}
		}
		var cells []*Cell
		reads := []countRead{{}}
		var replicas [3]countCopy
		for n := range rapid.IntRange(1, 20).Draw(t, "steps") {
			i := rapid.IntRange(0, 2).Draw(t, "at")
			r := &replicas[i]
			do := rapid.IntRange(0, 9).Draw(t, "do")
			if do > 5 {
				*r = r.merge(replicas[rapid.IntRange(0, 2).Draw(t, "from")])
				check(*r)
				continue
			}
			at := hlc.Timestamp(n + 1)
			sets := countEffect{time: at, seen: r.history.seen()}
			e := Edit{Kind: Hash, Changes: []FieldChange{{Name: []byte("n")}, {Name: []byte("other"), Value: []byte("x")}}}
			by, exists := int64(0), false
			switch do {
			case 0:
				sets.removes = true
			case 1:
				sets.amount = 100
				e.Changes[0].Value = []byte("100")
			case 2:
				e.Replace, sets.removes = true, true
			default:
				by = int64(do)
				_, exists = r.history.number(0)
				e.Changes[0].Add, e.Changes[0].By = true, by
			}
			if do < 2 && rapid.Bool().Draw(t, "with a context") {
				from := reads[rapid.IntRange(0, len(reads)-1).Draw(t, "context")]
				e.Changes[0].Context, sets.seen = &from.field, from.history.seen()
			}
			next, delta, dot, err := r.cell.editInFormat5(Mint{Actor: actorOf(i), Time: at, Now: 1}, e)
			if err != nil {
				t.Fatal(err)
			}
			made := countHistory{}
			if sets.dot = dot; !exists {
				made.note(sets)
			}
			if by > 0 {
				made.note(countEffect{effectID: effectID{dot, true}, amount: by})
			}
			log = append(log, fmt.Sprintf("%v: sets %v to %d, adds %d, gone %v", dot, !exists, sets.amount, by, sets.removes))
			cells = append(cells, delta.Cell(), next)
			*r = countCopy{next, r.history.with(made)}
			check(*r)
			reads = append(reads, countRead{field: next.FieldContext(Hash, []byte("n")), history: r.history})
		}
		var all countCopy
		for _, r := range replicas {
			all = all.merge(r)
		}
		check(all)

		var whole *Cell
		stored := splitCell{}
		for range cells {
			d := cells[rapid.IntRange(0, len(cells)-1).Draw(t, "cell")]
			whole = mergeAny(whole, d).State()
			if stored.merge(d); !bytes.Equal(stored.whole().Bytes(), whole.Bytes()) || stored.head.Digest() != whole.Digest() {
				t.Fatalf("%s\ncut it is\n%+v, whole\n%+v", strings.Join(log, "\n"), stored.whole().Collection, whole.Collection)
			}
		}
	})
}

// A replica receives the removal of a counter, then a new counter, and then the first counter's
// increments. These do not count.
func TestIncrementsArriveAfterTheirEnd(t *testing.T) {
	edit := func(c *Cell, actor int, at hlc.Timestamp, n FieldChange) (next, delta *Cell) {
		n.Name = []byte("n")
		next, delta, _, err := asCells(c.editInFormat5(Mint{Actor: actorOf(actor), Time: at, Now: 1}, Edit{Kind: Hash, Changes: []FieldChange{n, {Name: []byte("other"), Value: []byte("x")}}}))
		if err != nil {
			t.Fatal(err)
		}
		return next, delta
	}
	_, added := edit(nil, 0, 1, FieldChange{Add: true, By: 5})
	_, removed := edit(added, 1, 2, FieldChange{})
	third, _ := edit(removed, 2, 3, FieldChange{Value: []byte("1")})
	v, _ := mergeAny(third, added).View(4)
	if n, _ := v.Get([]byte("n")); string(n) != "1" {
		t.Errorf("the number is %s", n)
	}
}

// Owners collect at different moments, and one may not at all. A removed counter stays removed when
// their cells meet, and is gone after two rounds (invariant: no resurrection).
func TestRemovedCounterIsCollectedByOneOwner(t *testing.T) {
	var c *Cell
	for i, n := range []FieldChange{{Add: true, By: 5}, {}} {
		n.Name = []byte("n")
		var err error
		c, _, _, err = c.editInFormat5(Mint{Actor: actorOf(i), Time: hlc.Timestamp(i + 1), Now: 1}, Edit{Kind: Hash, Changes: []FieldChange{n, {Name: []byte("other"), Value: []byte("x")}}})
		if err != nil {
			t.Fatal(err)
		}
	}
	for round := range 2 {
		v, _ := mergeAny(c.WithoutDead(3), c).View(3)
		if n, ok := v.Get([]byte("n")); ok {
			t.Errorf("round %d: the counter is back, with %s", round, n)
		}
		c = c.WithoutDead(3)
	}
	if c.HasDead(3) || c.NumFields() != 1 {
		t.Errorf("%d fields are left", c.NumFields())
	}
}

// editCounters increments or removes the fields from to to-1 of a hash, and returns the hash and the delta.
func editCounters(t *testing.T, c *Cell, from, to int, add bool) (next, delta *Cell) {
	t.Helper()
	e := Edit{Kind: Hash}
	for i := from; i < to; i++ {
		e.Changes = append(e.Changes, FieldChange{Name: fmt.Appendf(nil, "%01000d", i), Add: add, By: 1})
	}
	next, delta, _, err := asCells(c.editInFormat5(Mint{Actor: actorOf(0), Time: 1, Now: 1}, e))
	if err != nil {
		t.Fatal(err)
	}
	return next, delta
}

// Emptying and refilling a hash costs the same however many counters it has had.
func TestRefillNamesOnlyItsFields(t *testing.T) {
	var c, delta *Cell
	for i := range 100 {
		for _, add := range []bool{true, false} {
			c, delta = editCounters(t, c, i, i+1, add)
			if _, exists := c.View(1); exists != add || delta.NumFields() != 1 {
				t.Fatalf("visitor %d, add %v: the hash exists: %v, and the delta has %d fields", i, add, exists, delta.NumFields())
			}
		}
	}
}

func TestFewRemovedCountersAreNotWorthCollecting(t *testing.T) {
	for _, c := range []struct {
		fields, removed int
		want            bool
	}{{100, 1, true}, {1800, 200, false}, {1800, 201, true}, {1800, 1800, true}} {
		hash, _ := editCounters(t, nil, 0, c.fields, true)
		hash, _ = editCounters(t, hash, 0, c.removed, false)
		if head, _ := hash.Split(2); head.IsWorthCollecting(1) != c.want {
			t.Errorf("%d of %d fields are removed: want %v", c.removed, c.fields, c.want)
		}
	}
}
