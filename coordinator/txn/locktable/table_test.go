package locktable

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// client is the test's model of a transaction.
type client struct {
	id      ID
	slots   []uint16
	granted bool
	expires time.Time
}

func (a *client) conflicts(b *client) bool {
	return slices.ContainsFunc(a.slots, func(s uint16) bool { return slices.Contains(b.slots, s) })
}

// No two transactions hold the lock on one slot, waiters are served in order, and no
// transaction waits for a free slot.
func TestTable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var d Table
		var all []*client // in order of arrival
		now := time.Unix(0, 0)
		for n := range rapid.IntRange(1, 60).Draw(t, "steps") {
			slots := rapid.SliceOfN(rapid.Uint16Range(0, 4), 0, 3).Draw(t, "slots")
			until := now.Add(time.Duration(rapid.IntRange(1, 5).Draw(t, "time")))
			ask := func(a *client, continues bool) State {
				return d.Acquire(a.id, "", slots, continues, until, func() {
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
					t.Fatal("an unknown transaction continues")
				}
				all = append(all, a)
				a.granted = ask(a, false) == Granted
			case 1: // it renews its TTL, and may add slots
				more := &client{slots: slices.DeleteFunc(slices.Clone(slots), func(s uint16) bool { return slices.Contains(a.slots, s) })}
				taken := slices.ContainsFunc(all, func(o *client) bool { return o.conflicts(more) })
				state := ask(a, true)
				if want := map[bool]State{true: Granted, false: Waiting}[a.granted]; state != want && !(a.granted && taken && state == Conflict) {
					t.Fatalf("granted: %v, the added slots are in use: %v, answer %v", a.granted, taken, state)
				}
				if state == Granted {
					a.slots = append(a.slots, slots...)
				}
				if state != Conflict {
					a.expires = until
				}
			case 2:
				all = slices.DeleteFunc(all, func(o *client) bool { return o == a })
				if d.Release(a.id) != a.granted || d.Release(a.id) {
					t.Fatal("Release misreports whether the locks were held")
				}
			case 3:
				now = now.Add(1)
				for _, id := range d.Expired(now) {
					at := slices.IndexFunc(all, func(o *client) bool { return o.id == id })
					if now.Before(all[at].expires) {
						t.Fatal("its TTL has not expired")
					}
					all = slices.Delete(all, at, at+1)
					d.Release(id)
				}
				if slices.ContainsFunc(all, func(o *client) bool { return !now.Before(o.expires) }) {
					t.Fatal("an expired TTL was not reported")
				}
			}
			for i, a := range all {
				next := !slices.ContainsFunc(all[:i], a.conflicts)
				if a.granted != next && !(a.granted && len(a.slots) == 0) {
					t.Fatalf("%d of %d is granted: %v, is next: %v", i, len(all), a.granted, next)
				}
			}
		}
	})
}
