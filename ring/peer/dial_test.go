package peer

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// On each new connection, a peer is not up before Options.OnConnect has returned.
func TestOnConnectRunsBeforeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		met := make(chan string, 8)
		fail := false
		a, _ := n.node(t, "a", func(r *Request) { r.Reply(r.Body) }, func(o *Options) {
			o.OnConnect = func(_ Identity, v Version, ask func(uint8, []byte) ([]byte, error)) error {
				body, err := ask(9, []byte("who are you?"))
				met <- string(body)
				if fail {
					return errors.New("not one of us")
				}
				return err
			}
		})
		n.node(t, "b", func(r *Request) {
			if string(r.Body) != "who are you?" {
				r.Reply(nil)
				return
			}
			time.AfterFunc(time.Second, func() { r.Reply([]byte("b")) })
		})
		a.SetPeers(map[string]string{"b": "b"})
		time.Sleep(500 * time.Millisecond)
		if a.Up("b") {
			t.Error("b is up, and has not answered yet")
		}
		time.Sleep(time.Second)
		if !a.Up("b") || len(met) != 1 || <-met != "b" {
			t.Error("b is not up after it has answered")
		}
		fail = true
		n.cut()
		time.Sleep(3 * time.Second)
		if a.Up("b") || len(met) == 0 {
			t.Error("b is up, and was not what it has to be")
		}
	})
}

// A peer that has moved is reached although DNS still has its old address, whatever is there now.
func TestStaleDNS(t *testing.T) {
	for _, old := range []string{"refuses", "silent", "c"} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork()
			n.listen("silent")
			n.node(t, "c", nil)
			n.node(t, "b", nil, func(o *Options) { o.Listener = n.listen("10.0.0.9:1") })
			var cached atomic.Value
			cached.Store(old)
			a, _ := n.node(t, "a", nil, func(o *Options) {
				o.KnownIP = func(string) string { return "10.0.0.9" }
				o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					return n.dial(ctx, strings.Replace(addr, "b.example:1", cached.Load().(string), 1))
				}
			})
			a.SetPeers(map[string]string{"b": "b.example:1", "d": "d.example:1"})
			time.Sleep(connectTimeout + time.Second)
			if !a.Up("b") || !a.HasStaleName("b") {
				t.Errorf("the old address is %q: %+v", old, dialledStats(t, a, "b", Foreground))
			}
			if s := dialledStats(t, a, "d", Foreground); s.Connected || !strings.Contains(s.LastError, "d.example") {
				t.Errorf("another node has the IP address of d: %+v", s)
			}
			if old == "c" { // the name is not merely stale
				time.Sleep(maxStaleName)
			} else {
				cached.Store("10.0.0.9:1")
				time.Sleep(connectTimeout + 2*staleNamePoll)
			}
			if !a.Up("b") || a.HasStaleName("b") {
				t.Errorf("the old address was %q, and the name still counts as stale", old)
			}
		})
	}
}

// Each reason is logged once, and only if it tells the operator something new.
func TestDialLog(t *testing.T) {
	refused, secret := errors.New("connection refused"), &HandshakeError{Reason: ErrWrongSecret}
	for _, c := range []struct {
		about string
		fails []error // at 0 s, 2 s, …; the first ends a connection where lost is set
		lost  bool
		want  string
	}{
		{"started together", []error{refused, refused}, false, ""},
		{"never there", []error{refused, refused, refused, refused, refused}, false, "cannot connect"},
		{"stopped", []error{errLeft, refused, refused, refused, refused}, true, "is stopping"},
		{"lost", []error{io.EOF, refused, refused, refused, refused}, true, "lost the connection"},
		{"not let in", []error{secret, secret, secret}, false, "cannot connect"},
		{"back with another secret", []error{io.EOF, refused, secret, secret}, true, "lost the connection,cannot connect"},
	} {
		var b strings.Builder
		n := dialLog{log: slog.New(slog.NewTextHandler(&b, nil))}
		for i, err := range c.fails {
			n.recordFailure(c.lost && i == 0, err, time.Minute+time.Duration(2*i)*time.Second)
		}
		lines := strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
		for i, want := range strings.Split(c.want, ",") {
			if len(lines) != strings.Count(c.want, ",")+1 || !strings.Contains(lines[i], want) {
				t.Errorf("%s: it logs\n%s", c.about, b.String())
				break
			}
		}
	}
}
