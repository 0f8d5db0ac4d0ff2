package waitq

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

func drawKey(t *rapid.T) Key {
	return Key{rapid.Uint16Max(ring.Slots-1).Draw(t, "slot"), rapid.Byte().Draw(t, "db"), rapid.String().Draw(t, "name")}
}

func drawTicket(t *rapid.T) Ticket {
	return Ticket{hlc.Timestamp(rapid.Uint64().Draw(t, "since")), rapid.Uint64().Draw(t, "node")}
}

// Messages survive a round trip, and truncated ones are refused.
func TestWire(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m := Message{Session: rapid.Uint64().Draw(t, "session"), First: rapid.Bool().Draw(t, "first"), Changes: []Change{}}
		calls := []Wakeup{}
		for range rapid.IntRange(0, 3).Draw(t, "changes") {
			m.Changes = append(m.Changes, Change{
				Key: drawKey(t), Ticket: drawTicket(t), Left: rapid.Bool().Draw(t, "left"), Held: rapid.Bool().Draw(t, "held"),
				Seen: Fingerprint(rapid.Uint64().Draw(t, "seen")),
				Want: Want{version.Kind(rapid.Byte().Draw(t, "kind")), rapid.Bool().Draw(t, "last"), rapid.Uint32Range(0, MaxMost).Draw(t, "most"), rapid.Uint32().Draw(t, "group")},
			})
			calls = append(calls, Wakeup{Ticket: drawTicket(t), Key: drawKey(t)})
		}
		b := m.Append(nil)
		if got, err := DecodeMessage(b); err != nil || !reflect.DeepEqual(got, m) {
			t.Fatalf("%+v is understood as %+v, %v", m, got, err)
		}
		c := AppendWakeups(nil, calls)
		if got, err := DecodeWakeups(c); err != nil || !reflect.DeepEqual(got, calls) {
			t.Fatalf("%+v are understood as %+v, %v", calls, got, err)
		}
		if _, err := DecodeMessage(b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")]); err == nil {
			t.Fatal("a message without its end is understood")
		}
		if _, err := DecodeWakeups(c[:rapid.IntRange(0, len(c)-1).Draw(t, "cut")]); err == nil {
			t.Fatal("calls without their end are understood")
		}
	})
}

func TestTicketIsAWord(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		ticket := Turn{drawTicket(t), Order(rapid.IntRange(0, int(Moving)).Draw(t, "order"))}
		if got, err := ParseTurn(ticket.Arg()); err != nil || got != ticket {
			t.Fatalf("%v is read as %v, %v", ticket, got, err)
		}
	})
	if _, err := ParseTurn([]byte("0")); err == nil {
		t.Error("a client's timeout is read as a ticket")
	}
}

// No bytes from another node make a decoder panic.
func FuzzDecode(f *testing.F) {
	m := Message{Session: 1, Changes: []Change{{Key: Key{Name: "k"}}}}
	f.Add(m.Append(nil))
	f.Add(AppendWakeups(nil, []Wakeup{{Key: Key{Name: "k"}}}))
	f.Fuzz(func(_ *testing.T, b []byte) {
		DecodeMessage(b)
		DecodeWakeups(b)
	})
}
