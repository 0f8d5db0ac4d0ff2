package waitq

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// While a key has nothing, clients join and leave its queue in any order without a read of the
// key. The queue stays sorted.
func TestIdleClientsNeedNoRead(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var l LeaderSide
		key, state := Key{Name: "k"}, State{Kind: version.Stream, Len: 3, Fingerprint: 7}
		l.ApplyMessage("n1", &Message{First: true, Changes: []Change{{Key: key, Want: Want{Kind: version.List, Most: 1}}}})
		l.Wakeups(key, state)
		want := []hlc.Timestamp{0}
		for range 300 {
			since := hlc.Timestamp(rapid.IntRange(1, 1000).Draw(t, "since"))
			at, waits := slices.BinarySearch(want, since)
			c := Change{Key: key, Ticket: Ticket{Since: since}, Want: Want{Kind: version.List, Most: 1}, Left: waits}
			if since%2 == 0 {
				c.Want, c.Seen = Want{Kind: version.Stream, Group: uint32(since % 3)}, state.Fingerprint
			}
			if look, _ := l.ApplyMessage("n1", &Message{Changes: []Change{c}}); len(look) > 0 {
				t.Fatalf("%+v needs a look", c)
			}
			if waits {
				want = slices.Delete(want, at, at+1)
			} else {
				want = slices.Insert(want, at, since)
			}
		}
		if got := l.slots[0][key].waiting; !slices.EqualFunc(got, want, func(w waiter, since hlc.Timestamp) bool { return w.Since == since }) {
			t.Fatalf("the queue is %v, want %v", got, want)
		}
	})
}

// The clients of a large burst are held back only once, also if few elements are left when they are woken again.
func TestLargeBurstStaysLarge(t *testing.T) {
	t.Parallel()
	const clients, pinned = maxInSequence + 1, 3
	var l LeaderSide
	key, want := Key{Name: "k"}, Want{Kind: version.List, Most: 1}
	ticket := func(i int) Ticket { return Ticket{Since: hlc.Timestamp(i + 1)} }
	take := func(i, n int) Share { return l.Take(key, Turn{ticket(i), Popping}, want, n) }
	wakeAt := func(n int) []Wakeup {
		return l.Wakeups(key, State{Kind: version.List, Len: n, Fingerprint: Fingerprint(n)})
	}
	for i := range clients {
		l.ApplyMessage("n1", &Message{First: i == 0, Changes: []Change{{Key: key, Ticket: ticket(i), Want: want}}})
	}
	wakeAt(clients)
	for i := clients - pinned; i < clients; i++ {
		if got := take(i, clients); got.Held != HeldForTurn {
			t.Fatalf("client %d overtakes the others, and gets %+v", i, got)
		}
		l.ApplyMessage("n1", &Message{Changes: []Change{{Key: key, Ticket: ticket(i), Want: want, Held: true}}})
	}
	for i := range clients - pinned {
		take(i, clients-i)
	}
	if woken := wakeAt(pinned); len(woken) != pinned {
		t.Errorf("%d of the %d pinned clients are woken", len(woken), pinned)
	}
	if got := take(clients-1, pinned); got != (Share{Skip: pinned - 1, Most: 1}) {
		t.Errorf("the last client gets %+v", got)
	}
}
