package version

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// withoutRemoved returns the history without the increments that any removal or value has seen.
func (h countHistory) withoutRemoved() countHistory {
	left := maps.Clone(h)
	for _, e := range h {
		maps.DeleteFunc(left, func(id effectID, _ *countEffect) bool { return id.adds && e.seen[id] })
	}
	return left
}

// runWorld is the field "n" of a hash at three owners, whose messages come at any time, twice or never.
type runWorld struct {
	*twiceWorld
	owners  [3]countCopy
	network []countCopy
	stable  *Stable // of the sweep under way
	heads   []*Cell // that the sweep has read after it
}

func (w *runWorld) cells() []*Cell {
	return []*Cell{w.owners[0].cell, w.owners[1].cell, w.owners[2].cell}
}

func (w *runWorld) edit(i int, m Mint, e Edit, effects ...countEffect) {
	r := &w.owners[i]
	e.Kind = Hash
	next, delta, dot, err := r.cell.Edit(m, e)
	if err != nil || delta.Cell() == nil {
		return
	}
	history := r.history.with(nil)
	for _, effect := range effects {
		effect.dot = dot
		history.note(effect)
	}
	w.log = append(w.log, fmt.Sprintf("%v: %+v", dot, e))
	*r, w.network = countCopy{next, history}, append(w.network, countCopy{delta.Cell(), history})
}

func (w *runWorld) write(i int) {
	m, history := w.mint(i), w.owners[i].history
	e := Edit{Changes: []FieldChange{{Name: []byte("n")}, {Name: []byte("other"), Value: []byte("x")}}}
	effects := []countEffect{{time: m.Time, seen: history.seen()}}
	switch do := w.one("write", 8); do {
	case 0, 1, 2:
		e.Replace, effects[0].removes = do == 0, true
	case 3:
		e.Changes[0].Value, effects[0].amount = []byte("1000"), 1000
	default:
		effects[0].time = 0 // the initial 0 loses against any value
		if _, exists := history.withoutRemoved().number(0); exists {
			effects = nil
		}
		e.Changes[0].Add, e.Changes[0].By = true, int64(do)
		effects = append(effects, countEffect{effectID: effectID{adds: true}, amount: int64(do)})
	}
	w.edit(i, m, e, effects...)
}

// sweep takes the next step of a sweep, as package tombstone does.
func (w *runWorld) sweep(i int) {
	switch {
	case w.stable == nil:
		w.stable = new(CommonHistory(w.cells()))
	case w.heads == nil:
		w.heads = w.cells()
	case !slices.ContainsFunc(w.heads, func(c *Cell) bool { return !w.owners[i].cell.HasDotsOf(c) }):
		w.edit(i, w.mint(i), Edit{Sweep: w.stable, Changes: []FieldChange{{Name: []byte("n")}}})
		w.stable, w.heads = nil, nil
	}
}

// A counter shows its newest value, plus the increments that neither a value's writer nor a removal
// had seen, however its tombstones are swept (invariant: exactly-once increments).
func TestRuns(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := &runWorld{twiceWorld: &twiceWorld{T: t, now: 1}, network: []countCopy{{}}}
		for range rapid.IntRange(20, 60).Draw(t, "steps") {
			i := w.one("at", 3)
			switch r := &w.owners[i]; w.one("do", 6) {
			case 0, 1:
				w.write(i)
			case 2:
				*r = r.merge(w.network[w.one("message", len(w.network))])
			case 3:
				w.network = append(w.network, *r)
				for to := range w.owners {
					w.owners[to] = w.owners[to].merge(*r)
				}
			default:
				w.sweep(i)
			}
			for _, r := range w.owners {
				want := ""
				if n, exists := r.history.withoutRemoved().number(0); exists {
					want = strconv.FormatInt(n, 10)
				}
				if got := valueAt(r.cell, "n", 1); got != want {
					w.fail("the counter is %q, not %q: %+v", got, want, r.cell.Fields)
				}
			}
		}
	})
}

// sweepAll sweeps a hash of which there is no other copy.
func sweepAll(t *testing.T, c *Cell, now int64) *Cell {
	e := Edit{Sweep: new(CommonHistory([]*Cell{c}))}
	for _, f := range c.fields() {
		e.Changes = append(e.Changes, FieldChange{Name: f.Name[1:]})
	}
	return editedBy(t, c, 0, now, e)
}

// However a counter is removed, its own actor leaves nothing, and another one only what a sweep takes.
// A string keeps that until it is quiet: it gets no further fields.
func TestRemovedRunsLeaveNothing(t *testing.T) {
	t.Parallel()
	counted := editedBy(t, nil, 0, 1, Edit{Changes: []FieldChange{adds("n", 1), adds("m", 1)}})
	for remover := range 2 {
		m := Mint{Actor: actorOf(remover), Time: hlc.TimestampAt(2), Now: 2}
		put := func(w Write) *Cell {
			next, _, _, _ := counted.Put(m, w)
			return next
		}
		for how, c := range map[string]*Cell{
			"HDEL": editedBy(t, counted, remover, 2, Edit{Changes: []FieldChange{{Name: []byte("n")}}}),
			"DEL":  put(Write{Tombstone: true}),
			"SET":  put(Write{Value: []byte("x")}),
			"DDEL": put(Write{Tombstone: true, Context: new(counted.Context())}),
		} {
			n := new(newField(Hash, []byte("n")))
			if left := c.LookupField(n); (left != nil) != (remover == 1) {
				t.Errorf("%s by actor %d leaves %+v", how, remover, left)
			}
			if swept := sweepAll(t, c, 3); swept.LookupField(n) != nil && how != "SET" || len(swept.Siblings(3)) != len(c.Siblings(3)) || swept.End() != c.End() || swept.Kind() != c.Kind() {
				t.Errorf("%s by actor %d is swept to %+v", how, remover, swept)
			}
		}
	}
}

// The tombstone of an older contribution stays, even where that has been collected: another owner may
// still have it.
func TestSweepSparesOldCounters(t *testing.T) {
	t.Parallel()
	c, _, _, _ := (*Cell)(nil).editInFormat5(mintAt(0, 1), Edit{Kind: Hash, Changes: []FieldChange{adds("n", 5), adds("m", 1)}})
	removal := Edit{Changes: []FieldChange{{Name: []byte("n")}}}
	other := editedBy(t, c, 0, 2, removal)
	c = sweepAll(t, other.WithoutDead(3), 3)
	c = editedBy(t, c, 0, 4, Edit{Changes: []FieldChange{adds("n", 1)}})
	c = sweepAll(t, editedBy(t, c, 0, 5, removal), 6)
	if got := valueAt(mergeAny(c, other), "n", 7); got != "" {
		t.Errorf("the counter is back, with %s", got)
	}
}

// A hash that is filled again and again keeps no field of its earlier lifetimes.
func TestExpiredFieldsAreForgotten(t *testing.T) {
	t.Parallel()
	for _, isFinal := range []bool{true, false} {
		var c *Cell
		for minute := range int64(50) {
			now, name := (1+minute)*60_000, fmt.Sprint(minute)
			c = editedBy(t, c, 0, now, Edit{
				Changes: []FieldChange{adds(name, 1), {Name: []byte("f" + name), Value: []byte("x")}},
				Expires: true, Expiry: now + 30_000, ExpiryIsFinal: isFinal,
			})
			if !isFinal {
				c = sweepAll(t, c, now)
			}
			if c.storedFields() != 2 || valueAt(c, name, now) != "1" {
				t.Fatalf("final %v, minute %d: %+v", isFinal, minute, c.Fields)
			}
		}
	}
}
