package locktable

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// client is a transaction as the test knows it.
type client struct {
	id      ID
	slots   []uint16
	granted bool
	expires time.Time
}

func (a *client) conflicts(b *client) bool {
	return slices.ContainsFunc(a.slots, func(s uint16) bool { return slices.Contains(b.slots, s) })
}

// No two transactions have the turn on one slot. Nobody is passed over, and nobody waits for nothing.
func TestTable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var d Table
		var all []*client // in the order in which they came
		now := time.Unix(0, 0)
		for n := range rapid.IntRange(1, 60).Draw(t, "steps") {
			slots := rapid.SliceOfN(rapid.Uint16Range(0, 4), 0, 3).Draw(t, "slots")
			until := now.Add(time.Duration(rapid.IntRange(1, 5).Draw(t, "time")))
			ask := func(a *client, goesOn bool) State {
				return d.Ask(a.id, slots, goesOn, until, func() {
					if a.granted {
						t.Fatal("called twice")
					}
					a.granted = true
				})
			}
			what := rapid.IntRange(0, 3).Draw(t, "what")
			if len(all) == 0 {
				what = 0
			}
			var a *client
			if what > 0 {
				a = rapid.SampledFrom(all).Draw(t, "who")
			}
			switch what {
			case 0:
				a = &client{id: ID{byte(n + 1)}, slots: slots, expires: until}
				if ask(a, true) != Lost {
					t.Fatal("nobody knows it, but it goes on")
				}
				all = append(all, a)
				a.granted = ask(a, false) == Granted
			case 1: // it asks again, perhaps for more
				more := &client{slots: slices.DeleteFunc(slices.Clone(slots), func(s uint16) bool { return slices.Contains(a.slots, s) })}
				taken := slices.ContainsFunc(all, func(o *client) bool { return o.conflicts(more) })
				state := ask(a, true)
				if want := map[bool]State{true: Granted, false: Waits}[a.granted]; state != want && !(a.granted && taken && state == Taken) {
					t.Fatalf("it has a turn: %v, others have what it wants: %v, answer %v", a.granted, taken, state)
				}
				if state == Granted {
					a.slots = append(a.slots, slots...)
				}
				if state != Taken {
					a.expires = until
				}
			case 2:
				all = slices.DeleteFunc(all, func(o *client) bool { return o == a })
				if d.End(a.id) != a.granted || d.End(a.id) {
					t.Fatal("nobody else can say whether it had the turn")
				}
			case 3:
				now = now.Add(1)
				for _, id := range d.Over(now) {
					at := slices.IndexFunc(all, func(o *client) bool { return o.id == id })
					if now.Before(all[at].expires) {
						t.Fatal("its time is not over")
					}
					all = slices.Delete(all, at, at+1)
					d.End(id)
				}
				if slices.ContainsFunc(all, func(o *client) bool { return !now.Before(o.expires) }) {
					t.Fatal("its time is over")
				}
			}
			for i, a := range all {
				next := !slices.ContainsFunc(all[:i], a.conflicts)
				if a.granted != next && !(a.granted && len(a.slots) == 0) {
					t.Fatalf("%d of %d has the turn: %v, is next: %v", i, len(all), a.granted, next)
				}
			}
		}
	})
}
