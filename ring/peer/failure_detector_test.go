package peer

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// A peer that has become silent is down before the calls on it time out, and up again with
// the first byte that it sends.
func TestSilenceIsSuspectedBeforeTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, nil)
		for range 3 {
			<-start(t, a, "b", "x", 500)
		}
		thaw := n.freeze()
		late := start(t, a, "b", "x", 2000)
		for range 9 { // further calls do not put it off
			time.Sleep(SuspectAfter / 10)
			if !a.Up("b") {
				t.Fatal("down too early")
			}
			start(t, a, "b", "y", 2000)
		}
		time.Sleep(SuspectAfter/10 + 2*sweepEvery)
		if a.Up("b") {
			t.Error("up, although it is silent")
		}
		thaw()
		if o := <-late; o.err != nil {
			t.Errorf("%+v", o)
		}
		synctest.Wait()
		if !a.Up("b") || dialledStats(t, a, "b", Foreground).Dials != 0 {
			t.Error("not up again on the same connection")
		}
	})
}

// If a call timed out too soon to tell whether the peer is down, the peer is pinged.
func TestShortTimeoutPingsBeforeSuspecting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, func(*Request) {})
		for range 20 {
			if o := <-start(t, a, "b", "x", 20); o.err != ErrTimeout {
				t.Fatalf("%+v", o)
			}
			if !a.Up("b") {
				t.Fatal("a peer that answers pings is down")
			}
		}
		n.freeze()
		if o := <-start(t, a, "b", "x", 20); o.err != ErrTimeout {
			t.Fatalf("%+v", o)
		}
		if !a.Up("b") {
			t.Fatal("down after 20ms")
		}
		time.Sleep(SuspectAfter + 2*sweepEvery) // without any further call
		if a.Up("b") {
			t.Error("up, although it does not answer the ping")
		}
	})
}

// A peer that is slow to answer a request is not silent: it answers pings.
func TestSlowIsNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		held := make(chan *Request, 100)
		a, _ := n.pair(t, nil, func(r *Request) { held <- r })
		got := start(t, a, "b", "x", 10_000)
		for range 100 {
			time.Sleep(90 * time.Millisecond)
			if !a.Up("b") {
				t.Fatal("a peer that answers pings is down")
			}
		}
		(<-held).Reply([]byte("y"))
		if o := <-got; o.err != nil {
			t.Errorf("%+v", o)
		}
		if s := dialledStats(t, a, "b", Foreground); s.FramesOut > 110 {
			t.Errorf("pinged too often: %+v", s)
		}
	})
}

// However late the sweeper runs, a peer is suspected only after the full silence limit, and
// only after the sweeper has checked often enough in that time. It is suspected at most a few
// checks later.
func TestSilenceCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := New(Options{Self: Identity{Name: "a"}}, nil)
		l := newLink(nil, Identity{}, Foreground, &p.opt, func() int64 { return 1 })
		l.lastHeard.Store(0)
		now, last := int64(10), int64(0)
		l.firstAsked.Store(now)
		counted, looks := int64(0), 0
		for !l.suspect.Load() {
			now += rapid.Int64Range(1, int64(time.Second)).Draw(t, "later")
			if rapid.IntRange(0, 9).Draw(t, "heard") == 0 {
				l.lastHeard.Store(now)
				l.checkSilence(now, int64(maxSweepStep), true, false)
				now++
				l.firstAsked.Store(now)
				counted, looks = 0, 0
				last = now
				continue
			}
			tick := min(now-last, int64(maxSweepStep))
			last = now
			counted += min(tick, now-l.firstAsked.Load())
			looks++
			l.checkSilence(now, tick, true, false)
			if looks > int(SuspectAfter/time.Millisecond) {
				return
			}
			if down := l.suspect.Load(); down != (counted >= l.silence.limit()) {
				t.Fatalf("down: %v, after %v in %d looks", down, time.Duration(counted), looks)
			}
		}
		if looks < int(SuspectAfter/maxSweepStep) {
			t.Fatalf("down after %d looks", looks)
		}
		l.recordArrival(1)
		if l.suspect.Load() {
			t.Fatal("heard, and down")
		}
	})
}

// On an overloaded machine, a peer is sometimes silent for long. The failure detector adapts,
// and suspects the peer later. After a long time without such silence, the usual limit applies
// again.
func TestSuspicionAdaptsToPingDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, nil)
		silent := func(d time.Duration) (down bool) {
			thaw := n.freeze()
			got := start(t, a, "b", "x", 2000)
			time.Sleep(d)
			down = !a.Up("b")
			thaw()
			if o := <-got; o.err != nil {
				t.Errorf("%+v", o)
			}
			time.Sleep(10 * sweepEvery)
			return down
		}
		<-start(t, a, "b", "x", 500)
		if silent(250*time.Millisecond) || silent(450*time.Millisecond) || silent(700*time.Millisecond) {
			t.Error("down, although it is often silent")
		}
		if !silent(900 * time.Millisecond) {
			t.Error("up after most of a second, within which writes have to avoid it")
		}
		for range 3000 {
			<-start(t, a, "b", "x", 500)
			time.Sleep(sweepEvery)
		}
		if !silent(SuspectAfter + 100*time.Millisecond) {
			t.Error("up, although it has long been quick")
		}
	})
}

// An outage says nothing about how slowly a peer answers pings: the next one is noticed as soon
// as the first.
func TestOutageDoesNotDelaySuspicion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, nil)
		for outage := range 2 {
			thaw := n.freeze()
			start(t, a, "b", "x", 500)
			time.Sleep(SuspectAfter + 2*sweepEvery)
			if a.Up("b") {
				t.Errorf("up in outage %d", outage)
			}
			time.Sleep(outageAfter)
			thaw()
			time.Sleep(10 * sweepEvery)
			if o := <-start(t, a, "b", "x", 500); o.err != nil {
				t.Fatalf("%+v", o)
			}
		}
	})
}

// A partition often takes several peers. When one is suspected, the others are checked, so that
// no request has to wait for each of them in turn.
func TestSuspicionProbesIdlePeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.node(t, "a", nil)
		for _, name := range []string{"b", "c", "d"} {
			n.node(t, name, nil)
		}
		a.SetPeers(map[string]string{"b": "b", "c": "c"})
		time.Sleep(backoffMax)
		n.freeze()
		a.SetPeers(map[string]string{"b": "b", "c": "c", "d": "d"})
		time.Sleep(2 * pingAfter)

		start(t, a, "b", "x", 500)
		time.Sleep(2 * (SuspectAfter + 2*sweepEvery))
		if b, c, d := a.Up("b"), a.Up("c"), a.Up("d"); b || c || !d {
			t.Errorf("b and c are cut off, but up are: b %v, c %v, d %v", b, c, d)
		}
	})
}

// Bytes that have arrived but were not read yet show that the peer is alive.
func TestUnread(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	here, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	there, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	l := newLink(here, Identity{}, Foreground, &Options{}, func() int64 { return 1 })
	if l.hasUnread() {
		t.Error("something is unread, and nothing was sent")
	}
	if _, err := there.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if !eventually(l.hasUnread) {
		t.Fatal("what was sent never arrives")
	}
	if n, err := here.Read(make([]byte, 9)); n != 1 || err != nil {
		t.Errorf("%d bytes are left, %v", n, err)
	}
	if there.Close(); l.hasUnread() {
		t.Error("the end of a connection is something to read")
	}
}

// While the bytes queued before a ping are still being sent, there can be no answer to the
// ping yet.
func TestPingBehindABacklog(t *testing.T) {
	p := New(Options{Self: Identity{Name: "a"}}, nil)
	l := newLink(nil, Identity{}, Foreground, &p.opt, func() int64 { return 1 })
	l.lastHeard.Store(0)
	l.firstAsked.Store(1)
	now := int64(1)
	look := func(wrote bool) {
		now += int64(sweepEvery)
		if wrote {
			l.lastWrote.Store(now)
		}
		l.checkSilence(now, int64(sweepEvery), true, false)
	}
	for range 100 {
		look(true)
	}
	if l.suspect.Load() || !l.silence.pinged {
		t.Fatal("down, though it takes what is sent")
	}
	for range SuspectAfter / sweepEvery {
		look(false)
	}
	if !l.suspect.Load() {
		t.Fatal("up, though it takes nothing")
	}
}

// A frozen peer is silent, and its timeouts stay counted after its connection was given up.
func TestFrozenPeerIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.pair(t, nil, nil)
		if dialledStats(t, a, "b", Foreground).Silent {
			t.Error("silent, although it answers")
		}
		n.freeze()
		<-start(t, a, "b", "x", 2*int(SuspectAfter/time.Millisecond))
		if s := dialledStats(t, a, "b", Foreground); !s.Silent || s.AllTimeouts != 1 || a.Left("b") {
			t.Errorf("frozen: %+v", s)
		}
		time.Sleep(2 * deadAfter)
		if s := dialledStats(t, a, "b", Foreground); s.Dials == 0 || s.Timeouts != 0 || s.AllTimeouts != 1 {
			t.Errorf("on a later connection: %+v", s)
		}
	})
}

// A peer counts as having left from its goodbye until it reconnects.
func TestGoodbyeMarksPeerAsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a, _ := n.node(t, "a", nil)
		a.SetPeers(map[string]string{"b": "b"})
		for range 2 {
			_, stop := n.node(t, "b", nil)
			time.Sleep(2 * backoffMax)
			if !a.Up("b") || a.Left("b") {
				t.Fatalf("running: up %v, left %v", a.Up("b"), a.Left("b"))
			}
			stop()
			time.Sleep(2 * backoffMax)
			if s := dialledStats(t, a, "b", Foreground); !a.Left("b") || s.Silent {
				t.Errorf("stopped: left %v, %+v", a.Left("b"), s)
			}
		}
	})
}

// A peer that no longer hears this node is suspected although it says that it is busy, and stays so when it answers an old
// request. Only a pong shows that it hears again.
func TestDeafPeerIsSuspected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		held := make(chan *Request, 1)
		a, _ := n.pair(t, nil, func(r *Request) { held <- r })
		got := start(t, a, "b", "x", 10_000)
		r := <-held
		sayBusy := func(length time.Duration) {
			for began := time.Now(); time.Since(began) < length; time.Sleep(pingAfter / 2) {
				r.Delayed(Busy)
			}
		}
		if sayBusy(2 * time.Second); !a.Up("b") {
			t.Error("a busy peer that hears is suspected")
		}
		gate := r.link.conn.(*conn).freeze()
		if sayBusy(2 * time.Second); a.Up("b") {
			t.Error("a deaf peer is not suspected")
		}
		r.Reply(nil)
		if o := <-got; o.err != nil || a.Up("b") {
			t.Errorf("after its late answer (%v), it is up: %v", o.err, a.Up("b"))
		}
		close(gate)
		if time.Sleep(pingAfter); !a.Up("b") {
			t.Error("it hears again, and is still suspected")
		}
	})
}

// In a suspicion's first second, the answer to an old request ends it, unless a pong is demanded.
func TestSuspectUntilPong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		held := make(chan *Request, 2)
		a, _ := newNetwork().pair(t, nil, func(r *Request) { held <- r })
		first, second := start(t, a, "b", "x", 10_000), start(t, a, "b", "y", 10_000)
		x, y := <-held, <-held
		gate := x.link.conn.(*conn).freeze()
		for a.Up("b") {
			time.Sleep(sweepEvery)
		}
		x.Reply(nil)
		if <-first; !a.Up("b") {
			t.Error("an answer has not ended a new suspicion")
		}
		a.SuspectUntilPong("b")
		y.Reply(nil)
		if <-second; a.Up("b") {
			t.Error("it is up without a pong")
		}
		close(gate)
		time.Sleep(pingAfter)
		if a.SuspectUntilPong("b"); !a.Up("b") {
			t.Error("it is suspected after its pong")
		}
	})
}

// Answers to old requests can keep a deaf peer from being suspected at all. Its pong is due all the same.
func TestPongIsDueBeforeAnySuspicion(t *testing.T) {
	for _, isDeaf := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			held := make(chan *Request, 1)
			a, _ := newNetwork().pair(t, nil, func(r *Request) { held <- r })
			got := start(t, a, "b", "x", 10_000)
			r := <-held
			if isDeaf {
				defer close(r.link.conn.(*conn).freeze())
			}
			time.Sleep((pingAfter + SuspectAfter) / 2)
			r.Reply(nil)
			if <-got; !a.Up("b") {
				t.Fatal("it is suspected already")
			}
			if a.SuspectUntilPong("b"); a.Up("b") == isDeaf {
				t.Errorf("deaf: %t, and up: %t", isDeaf, a.Up("b"))
			}
		})
	}
}
