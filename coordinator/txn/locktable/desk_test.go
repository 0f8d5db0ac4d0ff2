package locktable

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// asker is a transaction as the test knows it.
type asker struct {
	id    ID
	slots []uint16
	has   bool
	until time.Time
}

func (a *asker) shares(b *asker) bool {
	return slices.ContainsFunc(a.slots, func(s uint16) bool { return slices.Contains(b.slots, s) })
}

// No two transactions have the turn on one slot. Nobody is passed over, and nobody waits for nothing.
func TestDesk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var d Table
		var all []*asker // in the order in which they came
		now := time.Unix(0, 0)
		for n := range rapid.IntRange(1, 60).Draw(t, "steps") {
			slots := rapid.SliceOfN(rapid.Uint16Range(0, 4), 0, 3).Draw(t, "slots")
			until := now.Add(time.Duration(rapid.IntRange(1, 5).Draw(t, "time")))
			ask := func(a *asker, goesOn bool) State {
				return d.Ask(a.id, slots, goesOn, until, func() {
					if a.has {
						t.Fatal("called twice")
					}
					a.has = true
				})
			}
			what := rapid.IntRange(0, 3).Draw(t, "what")
			if len(all) == 0 {
				what = 0
			}
			var a *asker
			if what > 0 {
				a = rapid.SampledFrom(all).Draw(t, "who")
			}
			switch what {
			case 0:
				a = &asker{id: ID{byte(n + 1)}, slots: slots, until: until}
				if ask(a, true) != Lost {
					t.Fatal("nobody knows it, but it goes on")
				}
				all = append(all, a)
				a.has = ask(a, false) == Granted
			case 1: // it asks again, perhaps for more
				more := &asker{slots: slices.DeleteFunc(slices.Clone(slots), func(s uint16) bool { return slices.Contains(a.slots, s) })}
				taken := slices.ContainsFunc(all, func(o *asker) bool { return o.shares(more) })
				state := ask(a, true)
				if want := map[bool]State{true: Granted, false: Waits}[a.has]; state != want && !(a.has && taken && state == Taken) {
					t.Fatalf("it has a turn: %v, others have what it wants: %v, answer %v", a.has, taken, state)
				}
				if state == Granted {
					a.slots = append(a.slots, slots...)
				}
				if state != Taken {
					a.until = until
				}
			case 2:
				all = slices.DeleteFunc(all, func(o *asker) bool { return o == a })
				if d.End(a.id) != a.has || d.End(a.id) {
					t.Fatal("nobody else can say whether it had the turn")
				}
			case 3:
				now = now.Add(1)
				for _, id := range d.Over(now) {
					at := slices.IndexFunc(all, func(o *asker) bool { return o.id == id })
					if now.Before(all[at].until) {
						t.Fatal("its time is not over")
					}
					all = slices.Delete(all, at, at+1)
					d.End(id)
				}
				if slices.ContainsFunc(all, func(o *asker) bool { return !now.Before(o.until) }) {
					t.Fatal("its time is over")
				}
			}
			for i, a := range all {
				next := !slices.ContainsFunc(all[:i], a.shares)
				if a.has != next && !(a.has && len(a.slots) == 0) {
					t.Fatalf("%d of %d has the turn: %v, is next: %v", i, len(all), a.has, next)
				}
			}
		}
	})
}
