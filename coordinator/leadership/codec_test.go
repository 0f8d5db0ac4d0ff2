package leadership

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring"
)

// listOf draws nil for an empty list, as the decoders return it.
func listOf[T any](element *rapid.Generator[T]) *rapid.Generator[[]T] {
	return rapid.Map(rapid.SliceOfN(element, 0, 5), func(list []T) []T { return append([]T(nil), list...) })
}

func drawSlots(t *rapid.T) Slots {
	return SlotsOf(listOf(rapid.Uint16Max(ring.Slots-1)).Draw(t, "slots"))
}

func drawMessage(t *rapid.T) Message {
	return Message{
		Kind:        Kind(rapid.IntRange(0, int(numKinds)-1).Draw(t, "kind")),
		Stamp:       rapid.Make[Stamp]().Draw(t, "stamp"),
		Slots:       drawSlots(t),
		Since:       rapid.Int64().Draw(t, "since"),
		Subject:     rapid.String().Draw(t, "subject"),
		Ring:        rapid.Uint64().Draw(t, "ring"),
		Of:          rapid.Make[Epoch]().Draw(t, "of"),
		Absent:      listOf(rapid.String()).Draw(t, "absent"),
		Revocations: listOf(rapid.Make[NodeEpoch]()).Draw(t, "revocations"),
	}
}

func drawAnswer(t *rapid.T) Answer {
	return Answer{
		OK:          rapid.Bool().Draw(t, "ok"),
		Stamp:       rapid.Make[Stamp]().Draw(t, "stamp"),
		Reaches:     rapid.Bool().Draw(t, "reaches"),
		Slots:       drawSlots(t),
		Revocations: listOf(rapid.Make[NodeEpoch]()).Draw(t, "revocations"),
		Contenders:  listOf(rapid.Make[NodeEpoch]()).Draw(t, "contenders"),
		Processes:   listOf(rapid.Make[Process]()).Draw(t, "processes"),
		Handovers:   rapid.Uint64().Draw(t, "handovers"),
	}
}

func TestMessageRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { checkEncoding(t, drawMessage(t), DecodeMessage) })
}

func TestAnswerRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { checkEncoding(t, drawAnswer(t), DecodeAnswer) })
}

type encodable interface{ Encode() []byte }

// checkEncoding requires that a value comes back, and that neither fewer nor more bytes are accepted.
func checkEncoding[T encodable](t rapid.TB, want T, decode func([]byte) (T, bool)) {
	checkRoundTrip(t, want, decode)
	b := want.Encode()
	for size := range len(b) {
		if _, ok := decode(b[:size]); ok {
			t.Fatalf("%d of the %d bytes of %+v are accepted", size, len(b), want)
		}
	}
	if _, ok := decode(append(b, 0)); ok {
		t.Fatalf("a byte after %+v is accepted", want)
	}
}

func checkRoundTrip[T encodable](t rapid.TB, want T, decode func([]byte) (T, bool)) {
	b := want.Encode()
	got, ok := decode(b)
	clear(b) // The connection reuses its buffer.
	if !ok || !reflect.DeepEqual(got, want) {
		t.Fatalf("%+v comes back as %+v, %v", want, got, ok)
	}
}

// The driver indexes its gate by the slots of a message, and the machine trusts its kind.
func TestDecodersCheckRanges(t *testing.T) {
	t.Parallel()
	for _, m := range []Message{{Kind: numKinds}, {Slots: Slots{ring.Slots}}} {
		if _, ok := DecodeMessage(m.Encode()); ok {
			t.Errorf("kind %d with slots %v is accepted", m.Kind, m.Slots)
		}
	}
	if _, ok := DecodeAnswer(Answer{Slots: Slots{ring.Slots}}.Encode()); ok {
		t.Error("an answer with a slot beyond the last is accepted")
	}
}

// FuzzDecode requires that no input panics, and that what is accepted can be passed on unchanged.
func FuzzDecode(f *testing.F) {
	stamp, epochs := Stamp{Start: 1 << 60, Epoch: 300, Revoked: 2}, []NodeEpoch{{"A", 1}, {"B", 300}}
	f.Add(Message{Kind: KindRequest, Stamp: stamp, Slots: Slots{0, ring.Slots - 1}, Since: -1}.Encode())
	f.Add(Message{Kind: KindProber, Stamp: stamp, Subject: "A"}.Encode())
	f.Add(Message{Kind: KindBarrier, Stamp: stamp, Absent: []string{"A"}, Revocations: epochs}.Encode())
	f.Add(Message{Kind: KindConfirm, Stamp: stamp, Slots: Slots{7}, Of: 299}.Encode())
	f.Add(Answer{OK: true, Stamp: stamp, Handovers: 5, Contenders: epochs}.Encode())
	f.Add(Answer{OK: true, Stamp: stamp, Slots: Slots{7, 8}, Revocations: epochs, Processes: []Process{{epochs[0], 1 << 60}}}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, ok := DecodeMessage(b); ok {
			checkRoundTrip(t, m, DecodeMessage)
		}
		if a, ok := DecodeAnswer(b); ok {
			checkRoundTrip(t, a, DecodeAnswer)
		}
	})
}
