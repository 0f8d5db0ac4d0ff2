package fencing

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// Every message and record survives an encoding round trip.
func TestEncodings(t *testing.T) {
	start := rapid.Custom(func(t *rapid.T) Start { return Start(rapid.Uint64Min(1).Draw(t, "start")) })
	starts := rapid.Custom(func(t *rapid.T) History { return rapid.SliceOfN(start, 1, MaxOwn).Draw(t, "starts") })
	rapid.Check(t, func(t *rapid.T) {
		addr := rapid.String().Draw(t, "addr")
		r := Record{addr, starts.Draw(t, "past")}
		if got, err := DecodeRecord(r.Encode()); err != nil || !reflect.DeepEqual(got, r) {
			t.Fatalf("%+v is read as %+v, %v", r, got, err)
		}
		c := Claim{start.Draw(t, "start"), start.Draw(t, "after"), addr, rapid.Bool().Draw(t, "only"), rapid.Bool().Draw(t, "insist")}
		if got, err := DecodeClaim(c.Encode()); err != nil || got != c {
			t.Fatalf("%+v is read as %+v, %v", c, got, err)
		}
		a := Answer{rapid.Bool().Draw(t, "refused"), rapid.Bool().Draw(t, "passed"), c.Start, c.After, addr, starts.Draw(t, "own")}
		if got, err := DecodeAnswer(a.Encode()); err != nil || !reflect.DeepEqual(got, a) {
			t.Fatalf("%+v is read as %+v, %v", a, got, err)
		}
		b := Registry{rapid.Uint64().Draw(t, "actor"): {c.Start, c.After, addr}, 7: {c.After, 0, ""}}
		if got, err := DecodeRegistry(b.Encode()); err != nil || !reflect.DeepEqual(got, b) {
			t.Fatalf("%+v is read as %+v, %v", b, got, err)
		}
	})
}

// A directory keeps its last starts.
func TestHistoryIsBounded(t *testing.T) {
	var p History
	for i := range 2 * maxStarts {
		p = p.With(Start(i + 1))
	}
	if len(p) != maxStarts || p.Current() != 2*maxStarts || p.Previous() != 2*maxStarts-1 || p[0] != maxStarts+1 {
		t.Fatalf("%d starts, from %d to %d", len(p), p[0], p.Current())
	}
}

// No input makes a decoder panic, and what is decoded matches the input.
func FuzzDecode(f *testing.F) {
	f.Add(Record{"127.0.0.1:6379", History{1, 2}}.Encode())
	f.Add(Claim{Start: 1, After: 2, Addr: "a", DryRun: true}.Encode())
	f.Add(Answer{Refused: true, LastSeen: 3, Addr: "b", Own: History{4}}.Encode())
	f.Add(Registry{1: {2, 1, "c"}}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := DecodeRecord(b); err == nil {
			if again, err := DecodeRecord(r.Encode()); err != nil || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v is read as %+v, %v", r, again, err)
			}
		}
		if c, err := DecodeClaim(b); err == nil {
			if again, err := DecodeClaim(c.Encode()); err != nil || again != c {
				t.Errorf("%+v is read as %+v, %v", c, again, err)
			}
		}
		if a, err := DecodeAnswer(b); err == nil && len(a.Own) <= MaxOwn {
			if again, err := DecodeAnswer(a.Encode()); err != nil || !reflect.DeepEqual(again, a) {
				t.Errorf("%+v is read as %+v, %v", a, again, err)
			}
		}
		if k, err := DecodeRegistry(b); err == nil {
			if again, err := DecodeRegistry(k.Encode()); err != nil || !reflect.DeepEqual(again, k) {
				t.Errorf("%+v is read as %+v, %v", k, again, err)
			}
		}
	})
}

// A member whose disk is full cannot record its start, and so has none yet. Later it is not
// mistaken for a stale copy.
func TestMemberWithoutStart(t *testing.T) {
	nobody := func(Holder) bool { return false }
	a, b := Registry(nil).CheckPeer(7, nil, "addr", nobody)
	if a.Refused {
		t.Fatalf("refused: %+v", a)
	}
	p := History{}.With(1).With(2) // the first start was killed before it contacted any member
	if a, _ = b.AnswerClaim(7, Claim{Start: p.Current(), After: p.Previous(), Addr: "addr"}, nobody); p.Judge(a) != Accepted {
		t.Errorf("its claim is judged %v: %+v", p.Judge(a), a)
	}
}
