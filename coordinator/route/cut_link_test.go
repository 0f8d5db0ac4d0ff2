package route

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// links are direct connections that remember their last call, and end it with err.
type links struct {
	Peers
	up      map[string]bool
	pongDue string // from the last peer that was suspected until its pong
	err     error
	to      string
	kind    uint8
	body    []byte
}

func (l *links) Up(name string) bool          { return l.up[name] }
func (l *links) SuspectUntilPong(name string) { l.pongDue = name }
func (l *links) MayBePaused(name string) bool { return !l.up[name] }

func (l *links) Call(to string, _ peer.Class, kind uint8, body []byte, _ time.Time, done func(peer.Reply)) {
	l.to, l.kind, l.body = to, kind, body
	done(peer.Reply{Err: l.err})
}

// routerWithRelay returns n1, which reaches n2 only through n3.
func routerWithRelay() (*Router, *links) {
	l := &links{up: map[string]bool{"n3": true, "n4": true}}
	rt := New(Options{Self: "n1"}, nil, l, nil)
	rt.SetRelay("n2", "n3")
	return rt, l
}

func callN2(rt *Router) (err error) {
	rt.Peers().Call("n2", peer.Foreground, peer.KindTxn, []byte("body"), time.Time{}, func(r peer.Reply) { err = r.Err })
	return err
}

func TestRelayIsUsedWhileNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rt, l := routerWithRelay()
		dropAfter := func(d time.Duration) func() {
			return func() { time.Sleep(d); rt.DropIdleRelays() }
		}
		for _, step := range []struct {
			name    string
			do      func()
			nextHop string
			up      bool
		}{
			{"the relay is new", func() {}, "n3", false},
			{"its delay is over", func() { time.Sleep(relayDelay) }, "n3", true},
			{"it is not idle", rt.DropIdleRelays, "n3", true},
			{"it fails", func() { l.up["n3"] = false }, "n2", false},
			{"another replaces it", func() { rt.SetRelay("n2", "n4") }, "n4", true},
			{"the link is back", func() { l.up["n2"] = true }, "n4", true},
			{"the relay is held", dropAfter(relayHold - 1), "n4", true},
			{"the link flaps", func() { l.up["n2"] = false; rt.DropIdleRelays(); l.up["n2"] = true }, "n4", true},
			{"the relay is held anew", dropAfter(relayHold - 1), "n4", true},
			{"the link has proved stable", dropAfter(1), "n2", true},
			{"the peer pauses", func() { l.up["n2"] = false }, "n2", false},
			{"a prober hears it wake first", func() { rt.SetRelay("n2", "n4"); rt.DropIdleRelays() }, "n4", false},
			{"a pause holds no relay", func() { l.up["n2"] = true }, "n2", true},
			{"that relay is idle", rt.DropIdleRelays, "n2", true},
			{"the link fails again", func() { l.up["n2"] = false }, "n2", false},
		} {
			step.do()
			err := callN2(rt)
			up, paused := rt.Peers().Up("n2"), rt.Peers().MayBePaused("n2")
			if err != nil || l.to != step.nextHop || up != step.up || paused == up {
				t.Errorf("%s: a call goes to %s (%v); up %t, paused %t", step.name, l.to, err, up, paused)
			}
			if relays := rt.Relays(); (len(relays) == 0) != (step.nextHop == "n2") {
				t.Errorf("%s: the relays are %v", step.name, relays)
			}
		}
	})
}

func TestRelayedPeerHasToAnswerAPing(t *testing.T) {
	rt, l := routerWithRelay()
	if rt.SetRelay("n4", ""); l.pongDue != "n2" {
		t.Errorf("a pong is due from %q", l.pongDue)
	}
}

// Reads and copies prove no cut link: they also go through their origin when an owner is merely late.
func TestRelayingPeerHasToAnswerAPing(t *testing.T) {
	history, err := ring.NewHistory(
		ring.Event{ID: 1, Time: 1, Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: 16}},
		ring.Event{ID: 2, Time: 2, Kind: ring.Join, Name: "n2", Actor: 100, Weight: 1},
	)
	if err != nil {
		t.Fatal(err)
	}
	members, err := ring.Replay(history)
	if err != nil {
		t.Fatal(err)
	}
	for kind, want := range map[uint8]string{peer.KindTxn: "n2", peer.KindExec: "n2", peer.KindRead: "", peer.KindApply: ""} {
		l := &links{}
		rt := New(Options{Self: "n1"}, nil, l, &detectors{view: View{Ring: members}})
		relayed := wire.Relayed{From: "n2", Kind: kind}
		if _, ok := rt.OpenRelayed(relayed.Encode(), &failure{}); !ok || l.pongDue != want {
			t.Errorf("kind %d: accepted: %t, and a pong is due from %q", kind, ok, l.pongDue)
		}
	}
}

// A caller may repeat only what has certainly not arrived, so a relay must keep the two kinds of failure apart.
func TestRelayedCallFailsLikeADirectOne(t *testing.T) {
	refusal := &peer.RemoteError{Code: peer.CodeRevoked}
	for answer, want := range map[error]error{
		&peer.RemoteError{Code: peer.CodeNotRelayed}: peer.ErrUnreachable,
		&peer.RemoteError{Code: peer.CodeNoAnswer}:   peer.ErrLost,
		refusal: refusal,
	} {
		rt, l := routerWithRelay()
		l.err = answer
		err := callN2(rt)
		if !errors.Is(err, want) || peer.NotSent(err) != (want == peer.ErrUnreachable) {
			t.Errorf("code %d becomes %v, want %v", peer.CodeOf(answer), err, want)
		}
		p, ok := wire.DecodeRelayRequest(l.body)
		if l.kind != peer.KindRelay || !ok || p.To != "n2" || p.Kind != peer.KindTxn || string(p.Body) != "body" || p.Left != MaxTimeLeft {
			t.Errorf("the relay gets kind %d: %+v", l.kind, p)
		}
	}
}

func TestHeldRelayEndsWhenItCannotRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rt, l := routerWithRelay()
		time.Sleep(relayDelay)
		rt.DropIdleRelays()
		l.err = &peer.RemoteError{Code: peer.CodeNotRelayed}
		if _ = callN2(rt); rt.RelayTo("n2") != "n3" {
			t.Error("a cut link has lost its relay without a verdict")
		}
		l.up["n2"] = true
		if _ = callN2(rt); l.to != "n3" || rt.RelayTo("n2") != "" {
			t.Errorf("a call has gone to %s, and the next one has the relay %q", l.to, rt.RelayTo("n2"))
		}
	})
}
