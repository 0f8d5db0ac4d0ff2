package resp

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/tlsconn"
	"github.com/dynaring/dynaring/resp/topology"
)

// withPassword returns the options of a server whose password is "secret".
func withPassword(maxClients int64) Options {
	return Options{Settings: with(func(s *dispatch.Settings) { s.Password, s.MaxClients = "secret", maxClients })}
}

// wantReply sends an inline command, and checks how its reply begins.
func wantReply(t *testing.T, c net.Conn, command, want string) {
	t.Helper()
	fmt.Fprint(c, command+"\r\n")
	if got, err := readReply(bufio.NewReader(c)); !strings.HasPrefix(got, want) {
		t.Errorf("%.20s: %q, %v, want %q", command, got, err, want)
	}
}

// Nothing that a stranger sends extends the time for logging in.
func TestLoginTimeout(t *testing.T) {
	t.Parallel()
	for _, repeated := range []string{"", "x", "\r\n", "PING\r\n", "RESET\r\n", "HELLO 3\r\n", "AUTH wrong\r\n"} {
		synctest.Test(t, func(t *testing.T) {
			l, n, stop := begin(t, withPassword(10))
			defer stop()
			c, begun := l.dial("192.0.2.1"), time.Now()
			go func() {
				for err := error(nil); err == nil; _, err = io.WriteString(c, repeated) {
					time.Sleep(700 * time.Millisecond)
				}
			}()
			io.Copy(io.Discard, c)
			if took := time.Since(begun); took != loginTimeout {
				t.Errorf("%q: closed after %v", repeated, took)
			}
			time.Sleep(time.Second)
			if s := n.server.PreauthStats(); s.TimedOut != 1 || s.Pending != 0 || n.server.Stats().Clients != 0 {
				t.Errorf("%q: %+v, %+v", repeated, s, n.server.Stats())
			}
		})
	}
}

func TestNoLoginTimeoutForClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, _, stop := begin(t, withPassword(10))
		defer stop()
		pooled := l.dial("192.0.2.1")
		wantReply(t, pooled, "AUTH secret", "+OK")
		wantReply(t, pooled, "RESET", "+RESET")

		open, _, stopOpen := begin(t, Options{})
		defer stopOpen()
		silent := open.dial("127.0.0.1")

		time.Sleep(10 * loginTimeout)
		wantReply(t, pooled, "HELLO 2 AUTH default secret", "*14")
		wantReply(t, silent, "PING", "+PONG")
	})
}

func TestOnlyClientsCountTowardsTheClientLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, withPassword(2))
		defer stop()
		var conns []net.Conn
		for range 10 {
			conns = append(conns, l.dial("192.0.2.1"))
		}
		wantReply(t, conns[9], "AUTH secret", "+OK")
		wantReply(t, conns[8], "AUTH secret", "+OK")
		fmt.Fprint(conns[7], "AUTH secret\r\nSET k v\r\n")
		for name, c := range map[string]net.Conn{"a late login": conns[7], "a new connection": l.dial("192.0.2.1")} {
			if got, _ := io.ReadAll(c); string(got) != "-ERR max number of clients reached\r\n" {
				t.Errorf("%s got %q", name, got)
			}
		}
		conns[8].Close()
		synctest.Wait()
		wantReply(t, conns[0], "AUTH secret", "+OK")
		wantReply(t, conns[0], "GET k", "$-1")
		if got := n.server.Stats().Rejected; got != 2 {
			t.Errorf("%d were rejected", got)
		}
	})
}

// Strangers only get the file descriptors that clients do not use, and give them up for clients.
func TestStrangersYieldFileDescriptors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const files = 100
		o := withPassword(files)
		o.MaxClients = files
		l, n, stop := begin(t, o)
		defer stop()
		for range files - 1 {
			client := l.dial("192.0.2.1")
			for range 10 {
				l.dial("192.0.2.2")
			}
			wantReply(t, client, "AUTH secret", "+OK")
			synctest.Wait()
			if open := n.server.Stats().Clients; open > files+minPending {
				t.Fatalf("%d connections are open", open)
			}
		}
	})
}

func TestFewStrangersMayHoldMuchInput(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, withPassword(10))
		defer stop()
		idle := l.dial("192.0.2.1")
		for range 3 * maxBulky {
			io.WriteString(l.dial("192.0.2.1"), strings.Repeat("x", 4*bulkyBytes))
		}
		synctest.Wait()
		if s := n.server.PreauthStats(); s.Pending != maxBulky+1 || s.Evicted != 2*maxBulky {
			t.Errorf("%+v", s)
		}
		wantReply(t, idle, "AUTH secret", "+OK")
	})
}

// A client may send a long pipeline behind its AUTH, without waiting for the reply.
func TestPipelineBehindLoginIsNotBulky(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, withPassword(1000))
		defer stop()
		for range 2 * maxBulky {
			io.WriteString(l.dial("192.0.2.1"), "AUTH secret\r\n"+strings.Repeat("PING\r\n", bulkyBytes))
		}
		synctest.Wait()
		if got := n.server.Stats().Clients; got != 2*maxBulky {
			t.Errorf("%d clients are left", got)
		}
	})
}

func TestStrangerThatDoesNotReadIsClosed(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"PING", "RESET", "HELLO", "NOSUCH x", "HELLO 3 " + strings.Repeat("x", 1000)} {
		synctest.Test(t, func(t *testing.T) {
			l, n, stop := begin(t, withPassword(10))
			defer stop()
			c, begun := l.dial("192.0.2.1"), time.Now()
			for err := error(nil); err == nil; _, err = io.WriteString(c, command+"\r\n") {
				if unread := n.server.Counters.Unread.Load(); unread > 2*maxPendingBacklog {
					t.Fatalf("%.20s: %d bytes of replies wait", command, unread)
				}
			}
			if took := time.Since(begun); took >= loginTimeout {
				t.Errorf("%.20s: closed only after %v", command, took)
			}
		})
	}
}

func TestFewerStrangersOnASmallMachine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const fit = minAffordable + 100
		l, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) {
			s.Password, s.TotalOutputLimit = "secret", fit*pendingMemory
		})})
		defer stop()
		for range fit + 100 {
			l.dial("192.0.2.1")
		}
		synctest.Wait()
		if s := n.server.PreauthStats(); s.Pending != fit || s.Evicted != 100 {
			t.Errorf("%+v", s)
		}
	})
}

// A stalled handshake ends early, and takes no client's place, also where no password is needed.
func TestStalledHandshake(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		plain, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.MaxClients = 1 })})
		defer stop()
		l := newPipeListener()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go n.server.Serve(ctx, tlsconn.NewListener(l, func() *tls.Config { return new(tls.Config) }, n.server.Log), topology.PlainView)
		c, begun := l.dial("127.0.0.1"), time.Now()
		io.WriteString(c, "\x16\x03\x01\x02\x00\x01")
		wantReply(t, plain.dial("127.0.0.1"), "PING", "+PONG")
		io.Copy(io.Discard, c)
		synctest.Wait()
		if took, s := time.Since(begun), n.server.PreauthStats(); took != handshakeTimeout || s.TimedOut != 1 || s.Pending != 0 {
			t.Errorf("closed after %v: %+v", took, s)
		}
	})
}
