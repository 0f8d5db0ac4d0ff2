package commitpoint

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

var someBytes = rapid.SliceOfN(rapid.Byte(), 0, 200)

func drawProcesses(t *rapid.T) (all Processes) {
	for _, p := range rapid.SliceOfN(rapid.Make[Process](), 0, 5).Draw(t, "processes") {
		all = all.With(p)
	}
	return all
}

func drawID(t *rapid.T) RequestID {
	return RequestID{rapid.String().Draw(t, "origin"), rapid.Make[hlc.Timestamp]().Draw(t, "time"), rapid.Uint64().Draw(t, "nonce")}
}

// drawStamp returns a stamp without receipts.
func drawStamp(t *rapid.T) Stamp {
	return Stamp{
		Progress: rapid.Make[Progress]().Draw(t, "progress"), Seq: rapid.Make[Seq]().Draw(t, "seq"),
		Epoch: rapid.Make[leadership.Epoch]().Draw(t, "epoch"), W: rapid.Byte().Draw(t, "w"), IsLinked: rapid.Bool().Draw(t, "linked"),
		Reporter: rapid.Make[Process]().Draw(t, "reporter"), After: rapid.Make[[]Seq]().Draw(t, "after"), Processes: drawProcesses(t),
	}
}

// isSame makes no difference between an empty slice and nil.
func isSame(a, b any) bool { return fmt.Sprintf("%+v", a) == fmt.Sprintf("%+v", b) }

func TestStampRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s, want := drawStamp(t), []any{}
		for range rapid.IntRange(0, 3).Draw(t, "receipts") {
			id, outcome := drawID(t), someBytes.Draw(t, "outcome")
			s.Receipts, want = s.Receipts.With(id, outcome), append(want, id, outcome)
		}
		decoded, ok := DecodeStamp(s.Append([]byte{7})[1:])
		if !ok || !isSame(decoded, s) {
			t.Fatalf("%+v has become %+v, %t", s, decoded, ok)
		}
		var got []any
		for r := range decoded.Receipts.all() {
			got = append(got, RequestID{string(r.origin), r.time, r.nonce}, r.outcome)
		}
		if !isSame(got, want) {
			t.Fatalf("the receipts %v have become %v", want, got)
		}
		for range decoded.Receipts.all() {
			break // an iterator that goes on panics
		}
	})
}

// Only a cut between two receipts leaves a stamp that can be read. The frame's length rules that out.
func TestTruncatedStampIsRefused(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := drawStamp(t)
		withoutReceipt := len(s.Append(nil))
		s.Receipts = s.Receipts.With(drawID(t), someBytes.Draw(t, "outcome"))
		encoded := s.Append(nil)
		for n := range encoded {
			if _, ok := DecodeStamp(encoded[:n]); ok != (n == withoutReceipt) {
				t.Fatalf("%d of %d bytes are accepted: %t", n, len(encoded), ok)
			}
		}
	})
}

func TestRequestRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		r := Request{drawID(t), rapid.Make[leadership.Epoch]().Draw(t, "epoch"), drawProcesses(t)}
		encoded := r.Append(nil)
		d := codec.Read(encoded)
		if got := ReadRequest(&d); !d.Done() || !isSame(got, r) || got.IsZero() != (r.Epoch == 0) {
			t.Fatalf("%+v has become %+v", r, got)
		}
		for n := range encoded {
			d := codec.Read(encoded[:n])
			if ReadRequest(&d); d.Done() {
				t.Fatalf("%d of %d bytes are accepted", n, len(encoded))
			}
		}
	})
}

func TestFindingRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		f := Finding{someBytes.Draw(t, "outcomes"), rapid.Bool().Draw(t, "complete")}
		if got, ok := DecodeFinding(f.Encode()); !ok || !isSame(got, f) {
			t.Fatalf("%+v has become %+v, %t", f, got, ok)
		}
	})
	if _, ok := DecodeFinding(nil); ok {
		t.Error("the answer of a node that needs more time is a finding")
	}
}

func TestProcessesAreASet(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		some := rapid.Custom(func(t *rapid.T) [2]int {
			return [2]int(rapid.SliceOfN(rapid.IntRange(0, 2), 2, 2).Draw(t, "node, start"))
		})
		processOf := func(of [2]int) Process { return ProcessOf(fmt.Sprint("n", of[0]), uint64(of[1])) }
		members, one := rapid.SliceOfN(some, 0, 5).Draw(t, "members"), some.Draw(t, "one")
		var set Processes
		for _, m := range members {
			set = set.With(processOf(m))
		}
		if set.Has(processOf(one)) != slices.Contains(members, one) || set.Has(0) {
			t.Fatalf("%v has %v: %t", members, one, set.Has(processOf(one)))
		}
	})
}

// Two copies must not share a record, which the end of the first would delete.
func TestRecordIDs(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		some := rapid.Custom(func(t *rapid.T) Stamp {
			leader := ProcessOf("A", rapid.Uint64Range(1, 2).Draw(t, "start"))
			return Stamp{Progress: Progress{Leader: leader}, Seq: 1 << rapid.IntRange(0, 47).Draw(t, "bit")}
		})
		a, b, slot := some.Draw(t, "a"), some.Draw(t, "b"), rapid.Uint16Range(0, storage.Slots-1).Draw(t, "slot")
		id := a.RecordID(slot)
		if (id == b.RecordID(slot)) != isSame(a, b) || uint16(id[0])<<8|uint16(id[1]) != slot {
			t.Fatalf("the IDs are %x and %x", id, b.RecordID(slot))
		}
	})
}

// Whatever can be read as a stamp is encoded again without loss, and a member survives it.
func FuzzDecodeStamp(f *testing.F) {
	self := ProcessOf("B", 1)
	request := Request{RequestID{"C", 1, 2}, 1, Processes{}.With(self)}
	seed := Stamp{Seq: 1, Epoch: 1, W: 2, Processes: request.Processes, Receipts: Receipts{}.With(request.ID, []byte("+OK"))}
	f.Add(seed.Append(nil))
	seed.After = []Seq{300}
	f.Add(seed.Append(nil))
	f.Add(request.Append(nil))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		d := codec.Read(encoded)
		ReadRequest(&d)
		s, ok := DecodeStamp(encoded)
		if !ok {
			return
		}
		if again, ok := DecodeStamp(s.Append(nil)); !ok || !bytes.Equal(again.Append(nil), s.Append(nil)) {
			t.Fatalf("%+v has become %+v, %t", s, again, ok)
		}
		m := NewMember(self)
		m.Receive(Copy{Leader: "A"}, &s, 0)
		m.Find("A", &request)
	})
}
