package peer

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

func drawRange(t *rapid.T, label string) Range {
	oldest := rapid.IntRange(1, 9).Draw(t, label+" from")
	return Range{Version(oldest), Version(rapid.IntRange(oldest, 9).Draw(t, label+" to"))}
}

func TestNonceCarriesVersions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := drawRange(t, "range")
		h := hello{nonce: newNonce(r, 0)}
		if got := h.speaks(); got != r {
			t.Fatalf("got %v, want %v", got, r)
		}
		if again := newNonce(r, 0); again == h.nonce {
			t.Fatal("twice the same nonce")
		}
		bit := rapid.IntRange(0, 8*nonceLen-1).Draw(t, "bit")
		h.nonce[bit/8] ^= 1 << (bit % 8)
		if got := h.speaks(); got != firstVersion {
			t.Fatalf("a nonce that only looks like it says %v", got)
		}
	})
}

// Both ends choose the highest version that both speak, or both get the same reason why
// there is none.
func TestVersionNegotiation(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := Options{Self: Identity{Cluster: 1, Name: "a"}, Speaks: drawRange(t, "a")}
		b := Options{Self: Identity{Cluster: 1, Name: "b"}, Speaks: drawRange(t, "b")}
		best := Version(0)
		for v := a.Speaks.Oldest; v <= a.Speaks.Newest; v++ {
			if v >= b.Speaks.Oldest && v <= b.Speaks.Newest {
				best = v
			}
		}
		v, ok := a.Speaks.Common(b.Speaks)
		if back, _ := b.Speaks.Common(a.Speaks); ok != (best > 0) || ok && (v != best || back != best) {
			t.Fatalf("common is %v %v, want %v", v, ok, best)
		}
		_, dial, accept := introduce(a, b, "b")
		if ok {
			if dial != nil || accept != nil {
				t.Fatalf("%v, %v", dial, accept)
			}
			return
		}
		var toDialler, toAcceptor *HandshakeError
		if !errors.As(dial, &toDialler) || !errors.As(accept, &toAcceptor) || toDialler.Detail != toAcceptor.Detail ||
			!errors.Is(dial, ErrWrongVersion) || !errors.Is(accept, ErrWrongVersion) {
			t.Fatalf("the dialler is told %v, the acceptor %v", dial, accept)
		}
		if want := DescribeVersionMismatch("a", a.Speaks, "b", b.Speaks); toDialler.Detail != want {
			t.Fatalf("both are told %q, want %q", toDialler.Detail, want)
		}
	})
}

// The advice names the older node, and its next step.
func TestVersionMismatchNamesTheStep(t *testing.T) {
	const upgrade, finish = ": upgrade old one release at a time", ": restart old without --compatible-with"
	newer := Range{10, 11}
	for older, want := range map[Range]string{{8, 9}: upgrade, {8, 8}: upgrade, {4, 7}: upgrade, {9, 9}: finish} {
		got := DescribeVersionMismatch("old", older, "new", newer)
		if !strings.Contains(got, want) || got != DescribeVersionMismatch("new", newer, "old", older) {
			t.Errorf("beside %v: %q, want %q from both ends", older, got, want)
		}
	}
}

// A node of the first version sends no range: its hello is the same as ever.
func TestFirstVersionSendsNoRange(t *testing.T) {
	for range 100 {
		h := hello{nonce: newNonce(firstVersion, 0)}
		if h.speaks() != firstVersion {
			t.Fatal("a random nonce passes for a range")
		}
	}
}

// Caller and handler both know the other's protocol version, whichever of them dialled. They
// notice when the other is replaced.
func TestBothEndsKnowTheVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		highest := func(speaks func(Version) bool) (v Version) {
			for speaks(v + 1) {
				v++
			}
			return v
		}
		answer := func(r *Request) { r.Reply([]byte{byte(highest(r.Speaks))}) }
		speaking := func(oldest, newest Version) func(*Options) {
			return func(o *Options) { o.Speaks = Range{oldest, newest} }
		}
		a, _ := n.node(t, "a", answer, speaking(2, 3))
		a.SetPeers(map[string]string{"b": "b"})
		for _, newest := range []Version{2, 3, 4} {
			b, stop := n.node(t, "b", answer, speaking(newest-1, newest))
			b.SetPeers(map[string]string{"a": "a"})
			time.Sleep(2 * backoffMax)
			want := min(newest, 3)
			for _, end := range []struct {
				p  *Peers
				to string
			}{{a, "b"}, {b, "a"}} {
				if v := highest(func(v Version) bool { return end.p.Speaks(end.to, v) }); v != want {
					t.Errorf("who asks %s believes in version %d, want %d", end.to, v, want)
				}
				if o := <-start(t, end.p, end.to, "", 500); o.err != nil || o.body != string(rune(want)) {
					t.Errorf("%s answers %q, %v, want version %d", end.to, o.body, o.err, want)
				}
				if s := dialledStats(t, end.p, end.to, Bulk); s.Version != want {
					t.Errorf("%+v", s)
				}
			}
			stop()
			synctest.Wait()
			if !a.Speaks("b", 2) || a.Speaks("b", 3) {
				t.Error("of who is away, more or less is believed than everybody understands")
			}
		}
	})
}

// The version of a relay says nothing about the node behind it.
func TestRelayedRequestSpeaksTheOldestVersion(t *testing.T) {
	t.Parallel()
	r := Request{Relayed: true, link: &link{version: 3, opt: &Options{Speaks: Range{2, 3}}}}
	if !r.Speaks(2) || r.Speaks(3) {
		t.Error("more or less is believed than everybody understands")
	}
}
