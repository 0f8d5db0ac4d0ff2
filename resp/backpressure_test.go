package resp

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
)

// Limits of package output.
const (
	writeChunk   = 256 << 10
	minShare     = 1 << 20
	stallTimeout = time.Minute
	unreadLimit  = "maxmemory-clients"
)

// dialTCP serves a node on a TCP port, and returns how to connect to it.
func dialTCP(t *testing.T, n *fakeNode) func() *talker {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serveUntilEnd(t, n.server, ln, topology.PlainView)
	return func() *talker {
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(time.Minute))
		return newTalker(t, c)
	}
}

// TestSendAllThenRead: a client may send a whole pipeline before it reads the first reply, as
// many libraries do. It gets every reply, whole and in order.
func TestSendAllThenRead(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{Settings: with(func(s *dispatch.Settings) { s.TotalOutputLimit = 256 << 20 })}).nodes[0]
	c := dialTCP(t, n)()
	text := strings.Repeat("0123456789abcdef", 100_000/16)
	sizes := make([]int, 1000)
	for i := range sizes {
		sizes[i] = rand.IntN(len(text)) >> rand.IntN(12)
		if _, err := fmt.Fprintf(c, "*2\r\n$4\r\nECHO\r\n$%d\r\n%s\r\n", sizes[i], text[:sizes[i]]); err != nil {
			t.Fatalf("after %d commands: %v", i, err)
		}
	}
	for i, size := range sizes {
		if got, want := c.hear(), fmt.Sprintf("$%d\r\n%s\r\n", size, text[:size]); got != want {
			t.Fatalf("reply %d has %d bytes, want %d: %.80q", i, len(got), len(want), got)
		}
	}
	if got := c.say("PING"); got[0] != "+PONG\r\n" {
		t.Errorf("afterwards: %q", got)
	}
	if unread := n.server.Stats().Unread; unread != 0 {
		t.Errorf("%d bytes still count as unread", unread)
	}
}

// TestLargeTransaction: the reply to EXEC is sent while it is made, so it never has to be in memory
// as a whole.
func TestLargeTransaction(t *testing.T) {
	t.Parallel()
	const size, asked, limit = 1 << 20, 60, 8 << 20
	n := newFake(t, 1, Options{Settings: with(func(s *dispatch.Settings) { s.TotalOutputLimit = limit })}).nodes[0]
	n.do(n.client(), words("SET big "+strings.Repeat("v", size)))
	c := dialTCP(t, n)()
	fmt.Fprint(c, "WATCH none\r\nMULTI\r\n"+strings.Repeat("GET big\r\nINCR n\r\n", asked)+"EXEC\r\nPING\r\n")
	want := "+OK\r\n+OK\r\n" + strings.Repeat("+QUEUED\r\n", 2*asked) + fmt.Sprintf("*%d\r\n", 2*asked)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c.r, got); err != nil || string(got) != want {
		t.Fatalf("%q, %v", got, err)
	}
	for i := range asked {
		if unread := n.server.Stats().Unread; unread > limit+2*size {
			t.Fatalf("%d bytes wait", unread)
		}
		if value, count := c.hear(), c.hear(); len(value) != size+12 || count != fmt.Sprintf(":%d\r\n", i+1) {
			t.Fatalf("the replies are %.80q and %q", value, count)
		}
	}
	if got := c.hear(); got != "+PONG\r\n" {
		t.Errorf("after it: %.80q", got)
	}
	fmt.Fprint(c, "CLIENT REPLY OFF\r\nMULTI\r\nGET big\r\nGET big\r\nEXEC\r\n")
	if got := c.say("CLIENT REPLY ON"); got[0] != "+OK\r\n" {
		t.Errorf("after a transaction whose reply is not wanted: %.80q", got)
	}
}

// TestStopWaitsForReaders: a node that stops sends what waits for a client, if that reads it.
func TestStopWaitsForReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, asked = 100 << 10, 100
		l, n, stop := begin(t, Options{})
		n.do(n.client(), words("SET big "+strings.Repeat("v", size)))
		c := newTalker(t, l.dial("127.0.0.1"))
		fmt.Fprint(c, strings.Repeat("GET big\r\n", asked))
		synctest.Wait()
		ended := make(chan error, 1)
		go func() { ended <- stop() }()
		time.Sleep(time.Second)
		if got, err := io.Copy(io.Discard, c.r); err != nil || got != asked*(size+11) {
			t.Errorf("it got %d bytes, %v", got, err)
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// TestHalfClosed: a client that says that it sends nothing more still gets all replies, however
// long it takes to read them.
func TestHalfClosed(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	const size, asked = 1 << 20, 20
	n.do(n.client(), words("SET big "+strings.Repeat("v", size)))
	c := dialTCP(t, n)()
	fmt.Fprint(c, strings.Repeat("GET big\r\n", asked))
	c.Conn.(*net.TCPConn).CloseWrite()
	time.Sleep(50 * time.Millisecond)
	if got, err := io.Copy(io.Discard, c.r); err != nil || got != asked*(size+12) {
		t.Errorf("it got %d bytes, %v", got, err)
	}
}

// TestTotalOutputIsBounded: clients that never read take only the memory that the settings allow,
// and leave some for others. A client that has read nothing for a minute is evicted; one that
// reads slowly is not, and gets everything.
func TestTotalOutputIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, size, asked = 20 << 20, 100 << 10, 1000
		var log bytes.Buffer
		l, n, stop := begin(t, Options{
			Settings: with(func(s *dispatch.Settings) { s.TotalOutputLimit = limit }), Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		n.do(n.client(), words("SET big "+strings.Repeat("v", size)))
		ask := func() *talker {
			c := newTalker(t, l.dial("127.0.0.1"))
			go fmt.Fprint(c, strings.Repeat("GET big\r\n", asked))
			time.Sleep(time.Second)
			return c
		}
		slow := ask()
		if got := n.server.Stats().Unread; got < limit*3/4 || got > limit*9/10 {
			t.Errorf("one client has %d bytes", got)
		}
		for others := range 5 {
			ask()
			if got := n.server.Stats().Unread; got > int64(limit+others*(minShare+2*size)) {
				t.Errorf("%d bytes wait, the limit is %d", got, limit)
			}
		}
		other := newTalker(t, l.dial("127.0.0.1"))
		if got := other.say("PING", "GET big"); len(got[1]) != size+11 {
			t.Errorf("others get %.20q", got)
		}
		for range asked {
			if got := slow.hear(); len(got) != size+11 {
				t.Fatalf("the slow reader got %.80q", got)
			}
			time.Sleep(stallTimeout / 50)
		}
		if got := n.server.Stats(); got.Unread != 0 || got.Clients != 2 {
			t.Errorf("after %d minutes: %+v", asked/50, got)
		}
		if got := strings.Count(log.String(), `too slowly`); got != 5 || !strings.Contains(log.String(), unreadLimit) {
			t.Errorf("logged: %s", log.String())
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// TestNormalLimit: client-output-buffer-limit normal cuts off a client that does not read.
func TestNormalLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		l, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.NormalLimit = output.Limit{Hard: limit} })})
		c := l.dial("127.0.0.1")
		value := strings.Repeat("v", limit/100)
		go func() {
			for range 1000 {
				fmt.Fprintf(c, "ECHO %s\r\n", value)
			}
		}()
		time.Sleep(time.Second)
		if got := n.server.Stats(); got.Clients != 0 || got.Commands > 120 || got.Unread != 0 {
			t.Errorf("%+v", got)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// TestIdleTimeout: the parameter timeout ends clients that are silent, but not those that only
// listen, or that still read what they have asked for.
func TestIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const idle = 10 * time.Second
		l, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.IdleTimeout = idle })})
		dial := func(command string) *talker {
			c := newTalker(t, l.dial("127.0.0.1"))
			c.say(command)
			return c
		}
		const size = 10 * writeChunk
		n.do(n.client(), words("SET big "+strings.Repeat("v", size)))
		silent, monitor, subscriber, reader := dial("PING"), dial("MONITOR"), dial("SUBSCRIBE x"), dial("PING")
		fmt.Fprint(reader, "GET big\r\n")
		go io.Copy(io.Discard, monitor.r)
		part := make([]byte, size/20)
		for range 20 {
			time.Sleep(idle / 5)
			io.ReadFull(reader.r, part)
		}
		if _, err := silent.r.ReadByte(); err != io.EOF {
			t.Errorf("the silent one: %v", err)
		}
		if got := n.server.Stats().Clients; got != 3 {
			t.Errorf("%d clients are left, want the monitor, the subscriber and the reader", got)
		}
		monitor.Close()
		subscriber.Close()
		reader.Close()
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// TestNoTotalOutputLimit: without a total limit of output, no client gets backpressure.
func TestNoTotalOutputLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, asked = 100 << 10, 100
		l, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.TotalOutputLimit = math.MaxInt64 })})
		n.do(n.client(), words("SET big "+strings.Repeat("v", size)))
		c := l.dial("127.0.0.1")
		fmt.Fprint(c, strings.Repeat("GET big\r\n", asked))
		time.Sleep(time.Second)
		if got := n.server.Stats().Unread; got != asked*(size+11) {
			t.Errorf("%d bytes wait", got)
		}
		c.Close()
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// TestFastReader: a client that reads fast leaves the buffer of a large reply free for the next one.
func TestFastReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ss := newFake(t, 1, Options{}).nodes[0].client()
		client, server := net.Pipe()
		ss.Socket, ss.Closer = server, server
		ss.Out.Attach(server)
		go io.Copy(io.Discard, client)
		reply := make([]byte, 10<<20)
		if free, err := ss.Out.Send(reply); err != nil || cap(free) != cap(reply) {
			t.Errorf("%d bytes are free, %v", cap(free), err)
		}
		ss.Out.Drain()
		server.Close()
	})
}

// CLIENT NO-EVICT keeps a subscriber that maxmemory-clients would cut off.
func TestNoEvict(t *testing.T) {
	t.Parallel()
	for mode, want := range map[string]int64{"on": 0, "off": 1} {
		synctest.Test(t, func(t *testing.T) {
			l, n, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.TotalOutputLimit = minShare })})
			defer stop()
			newTalker(t, l.dial("127.0.0.1")).say("CLIENT NO-EVICT "+mode, "SUBSCRIBE x")
			synctest.Wait()
			for range 8 {
				n.do(n.client(), words("PUBLISH x "+strings.Repeat("v", minShare/2)))
			}
			if got := n.server.Counters.CutOff.Load(); got != want {
				t.Errorf("NO-EVICT %s: %d clients are cut off", mode, got)
			}
		})
	}
}
