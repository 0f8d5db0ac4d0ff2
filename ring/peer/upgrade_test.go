package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// settings are TLS settings that a test changes while the node runs.
type settings struct{ now atomic.Pointer[TLS] }

func newSettings(t TLS) *settings {
	s := &settings{}
	s.set(t)
	return s
}

func (s *settings) set(t TLS) { s.now.Store(&t) }
func (s *settings) get() TLS  { return *s.now.Load() }

// certified returns the configuration of a node whose certificate is signed by signer.
func certified(t *testing.T, signer, trusted *authority) *tls.Config {
	return mutual(signer.sign(t), trusted.pool)().Config
}

// Every pair of settings either connects in the safest way that both allow, or says why not.
func TestTransitionSettings(t *testing.T) {
	t.Parallel()
	all, other := newAuthority(t, "all"), newAuthority(t, "other")
	good, foreign := certified(t, all, all), certified(t, other, all)
	plain, required, optional, flawed := TLS{}, TLS{Config: good}, TLS{good, true}, TLS{foreign, true}
	for name, c := range map[string]struct {
		dialler, acceptor TLS
		plain             bool
		refusal           string
	}{
		"transition to plain":      {dialler: optional, acceptor: plain, plain: true},
		"plain to transition":      {dialler: plain, acceptor: optional, plain: true},
		"transition to transition": {dialler: optional, acceptor: optional},
		"transition to TLS":        {dialler: optional, acceptor: required},
		"TLS to transition":        {dialler: required, acceptor: optional},
		"TLS to plain":             {dialler: required, acceptor: plain, refusal: "--peer-tls-transition"},
		"plain to TLS":             {dialler: plain, acceptor: required, refusal: "--peer-tls-transition"},
		"flawed dialler":           {dialler: flawed, acceptor: optional, refusal: "b refuses the certificate of a"},
		"flawed acceptor":          {dialler: optional, acceptor: flawed, refusal: "a refuses the certificate of b"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := overTCP(t, func(a, b *Options) { a.TLS, b.TLS = newSettings(c.dialler).get, newSettings(c.acceptor).get })
			var s Stats
			eventually(func() bool { s = dialledStats(t, a, "b", Foreground); return s.Connected || s.Incompatible != "" })
			if s.EverConnected != (c.refusal == "") || s.Plain != c.plain || !strings.Contains(s.Incompatible, c.refusal) {
				t.Errorf("%+v", s)
			}
		})
	}
}

// wiretap records what a dialler writes and reads.
type wiretap struct {
	mu   sync.Mutex
	seen []byte
}

type tappedConn struct {
	net.Conn
	tap *wiretap
}

func (w *wiretap) dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	return tappedConn{conn, w}, err
}

func (w *wiretap) record(b []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen = append(w.seen, b...)
}

func (w *wiretap) saw(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return bytes.Contains(w.seen, []byte(text))
}

func (c tappedConn) Write(b []byte) (int, error) {
	c.tap.record(b)
	return c.Conn.Write(b)
}

func (c tappedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.tap.record(b[:n])
	return n, err
}

// A link moves to TLS while calls are in flight: none fails, and none overtakes another.
func TestUpgradeLosesNothing(t *testing.T) {
	t.Parallel()
	all := newAuthority(t, "all")
	optional := TLS{certified(t, all, all), true}
	var tap wiretap
	late := newSettings(TLS{})
	a := overTCP(t, func(a, b *Options) { a.TLS, a.Dial, b.TLS = newSettings(optional).get, tap.dial, late.get })
	waitUp(t, a, "b")
	before := dialledStats(t, a, "b", Foreground)
	late.set(optional)

	window := make(chan struct{}, 16) // calls in flight
	var next atomic.Int64
	for i, afterwards := 0, 0; afterwards < 1000 && !t.Failed(); i++ {
		window <- struct{}{}
		a.Call("b", Foreground, 1, []byte("call "+strconv.Itoa(i)), time.Time{}, func(r Reply) {
			if want := "call " + strconv.FormatInt(next.Add(1)-1, 10); r.Err != nil || string(r.Body) != want {
				t.Errorf("%q, %v, want %q", r.Body, r.Err, want)
			}
			<-window
		})
		if !dialledStats(t, a, "b", Foreground).Plain {
			afterwards++
		}
	}
	if o := <-start(t, a, "b", "confidential", int(waitTimeout/time.Millisecond)); o.err != nil {
		t.Error(o.err)
	}
	if !tap.saw("call 0") || tap.saw("confidential") {
		t.Errorf("readable before the upgrade: %v, after it: %v", tap.saw("call 0"), tap.saw("confidential"))
	}
	if after := dialledStats(t, a, "b", Foreground); after.Dials != before.Dials {
		t.Errorf("it has reconnected: %+v", after)
	}
}

// A refused certificate leaves a plain link as it is, and is reported until it is replaced.
func TestUpgradeReportsRefusedCertificate(t *testing.T) {
	t.Parallel()
	all, other := newAuthority(t, "all"), newAuthority(t, "other")
	optional := TLS{certified(t, all, all), true}
	late := newSettings(TLS{})
	a := overTCP(t, func(a, b *Options) { a.TLS, b.TLS = newSettings(optional).get, late.get })
	waitUp(t, a, "b")
	late.set(TLS{certified(t, other, all), true})
	var s Stats
	eventually(func() bool { s = dialledStats(t, a, "b", Foreground); return s.UpgradeError != "" })
	if !s.Plain || !strings.HasPrefix(s.UpgradeError, "a refuses the certificate of b") {
		t.Fatalf("%+v", s)
	}
	late.set(optional)
	if !eventually(func() bool { s = dialledStats(t, a, "b", Foreground); return s.Connected && !s.Plain }) || s.UpgradeError != "" {
		t.Errorf("%+v", s)
	}
}

// Once TLS is required, plain links end in both directions, and no new ones are made.
func TestRequiringTLSEndsPlainLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newAuthority(t, "all")
		own := newSettings(TLS{})
		a, b := newNetwork().pair(t, nil, nil, func(o *Options) {
			if o.Self.Name == "a" {
				o.TLS = own.get
			}
		})
		own.set(TLS{Config: certified(t, all, all)})
		time.Sleep((plainRounds + 1) * keepAliveEvery)
		for range 10 {
			synctest.Wait()
			if s := append(a.Stats(), b.Stats()...); slices.ContainsFunc(s, func(s Stats) bool { return s.Connected }) {
				t.Fatalf("%+v", s)
			}
			time.Sleep(backoffMax)
		}
	})
}

// A frameUpgrade that no TLS connection follows ends the link, and what came behind it is not run.
func TestUpgradeWithoutConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		n.node(t, "b", func(r *Request) {
			t.Errorf("served %q", r.Body)
			r.Reply(nil)
		})
		c := n.raw(t, "b", "a", Foreground)
		frames := appendFrame(appendFrame(nil, frame{typ: frameUpgrade}), frame{typ: frameRequest, id: 1, body: []byte("injected")})
		addChecksums(frames)
		if _, err := c.Write(frames); err != nil {
			t.Fatal(err)
		}
		time.Sleep(connectTimeout)
		closedByNow(t, c)
	})
}

// ProbeTLS predicts whether other settings would work, and leaves the connections alone.
func TestProbeTLS(t *testing.T) {
	t.Parallel()
	all := newAuthority(t, "all")
	config := certified(t, all, all)
	a := overTCP(t, nil)
	waitUp(t, a, "b")
	before := dialledStats(t, a, "b", Foreground)
	if err := errors.Join(a.ProbeTLS(t.Context(), TLS{}), a.ProbeTLS(t.Context(), TLS{config, true})); err != nil {
		t.Error(err)
	}
	if err := a.ProbeTLS(t.Context(), TLS{Config: config}); err == nil || !strings.Contains(err.Error(), "would lose b: a uses TLS, and b does not") {
		t.Errorf("requiring TLS: %v", err)
	}
	if after := dialledStats(t, a, "b", Foreground); !after.Connected || after.Dials != before.Dials {
		t.Errorf("%+v", after)
	}
}
