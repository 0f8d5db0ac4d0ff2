package preauth

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// socket is a connection that only has an address, and can be closed.
type socket struct {
	net.Conn
	addr   net.Addr
	closed atomic.Bool
}

func from(ip string) *socket {
	return &socket{addr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(ip), 50000))}
}

func (s *socket) RemoteAddr() net.Addr { return s.addr }

func (s *socket) Close() error {
	s.closed.Store(true)
	return nil
}

func TestTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{Timeout: time.Second, Max: 10})
		slow, quick := from("192.0.2.1"), from("192.0.2.1")
		slowTicket, quickTicket := l.Admit(slow), l.Admit(quick)
		time.Sleep(time.Second - 1)
		if slow.closed.Load() || !quickTicket.Release() {
			t.Fatal("closed before the timeout")
		}
		time.Sleep(time.Hour)
		if !slow.closed.Load() || slowTicket.Release() {
			t.Error("the connection has outlived its timeout")
		}
		if quick.closed.Load() || !quickTicket.Release() {
			t.Error("a released connection was closed")
		}
		if got := l.Stats(); got != (Stats{TimedOut: 1}) {
			t.Errorf("%+v", got)
		}
	})
}

// At the limit, the victim is always the oldest connection of a source that has most.
func TestEvictionAgreesWithModel(t *testing.T) {
	t.Parallel()
	type pending struct {
		*socket
		ticket *Ticket
	}
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			limit := rapid.IntRange(1, 8).Draw(t, "limit")
			l := New(Options{Timeout: time.Hour, Max: limit})
			var model []pending // the oldest first
			victim := func() int {
				counts, best := map[string]int{}, 0
				for _, p := range model {
					counts[p.addr.String()]++
				}
				for i, p := range model {
					if counts[p.addr.String()] > counts[model[best].addr.String()] {
						best = i
					}
				}
				return best
			}
			t.Repeat(map[string]func(*rapid.T){
				"admit": func(t *rapid.T) {
					time.Sleep(time.Millisecond)
					s := from(fmt.Sprint("192.0.2.", rapid.IntRange(1, 5).Draw(t, "source")))
					ticket := l.Admit(s)
					if len(model) == limit {
						i := victim()
						if !model[i].closed.Load() || model[i].ticket.Release() {
							t.Fatalf("connection %d was not evicted", i)
						}
						model = slices.Delete(model, i, i+1)
					}
					model = append(model, pending{s, ticket})
				},
				"release": func(t *rapid.T) {
					if len(model) == 0 {
						t.Skip()
					}
					i := rapid.IntRange(0, len(model)-1).Draw(t, "which")
					if !model[i].ticket.Release() {
						t.Fatalf("connection %d was evicted", i)
					}
					model = slices.Delete(model, i, i+1)
				},
				"": func(t *rapid.T) {
					if got := l.Stats().Pending; got != int64(len(model)) {
						t.Fatalf("%d are pending, want %d", got, len(model))
					}
				},
			})
		})
	})
}

// Connections that authenticate within the grace period are not evicted, however many come.
func TestBurstWaitsForRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 256
		l := New(Options{Timeout: time.Minute, Max: limit})
		for range 20 * limit {
			ticket := l.Admit(from("192.0.2.1"))
			time.AfterFunc(gracePeriod(limit)*9/10, func() { ticket.Release() })
		}
		time.Sleep(time.Hour)
		if got := l.Stats(); got != (Stats{}) {
			t.Errorf("%+v", got)
		}
	})
}

// A client behind a full backlog of idle connections is admitted after about a second, and the
// flood costs one line of the log.
func TestFloodMovesUp(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{16, 256, 4096} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			l := New(Options{Timeout: time.Minute, Max: limit, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			begun := time.Now()
			for range limit + backlog {
				l.Admit(from("192.0.2.1"))
			}
			if took := time.Since(begun); took > 1100*time.Millisecond {
				t.Errorf("limit %d: the backlog took %v", limit, took)
			}
			if got := l.Stats(); got != (Stats{Pending: int64(limit), Evicted: backlog}) {
				t.Errorf("limit %d: %+v", limit, got)
			}
			if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "from=192.0.2.1") {
				t.Errorf("limit %d: the log is %q", limit, &log)
			}
		})
	}
}

func TestAvailableLowersTheLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		available := 100
		l := New(Options{Timeout: time.Minute, Max: 10, Available: func() int { return available }})
		for _, c := range []struct{ available, want int }{{100, 10}, {4, 4}, {-1, 1}} {
			available = c.available
			for range 20 {
				l.Admit(from("192.0.2.1"))
			}
			if got := l.Stats().Pending; got != int64(c.want) {
				t.Errorf("%d available: %d are pending, want %d", c.available, got, c.want)
			}
		}
	})
}

func TestSourceOf(t *testing.T) {
	t.Parallel()
	for addr, want := range map[net.Addr]string{
		from("192.0.2.1").addr:                "192.0.2.1",
		from("::ffff:192.0.2.1").addr:         "192.0.2.1",
		from("2001:db8:0:1:a:b:c:d").addr:     "2001:db8:0:1::/64",
		from("fe80::1%eth0").addr:             "fe80::/64",
		&net.UnixAddr{Net: "unix", Name: "@"}: "unix",
	} {
		if got := SourceOf(addr.String()); got != want {
			t.Errorf("%v: %q, want %q", addr, got, want)
		}
	}
}
