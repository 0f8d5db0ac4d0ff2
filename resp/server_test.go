package resp

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/storage/testenv"
)

// pipeListener accepts the connections that its method dial makes.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 6379} }

// from is a connection with a remote address.
type from struct {
	net.Conn
	addr net.Addr
}

func (c from) RemoteAddr() net.Addr { return c.addr }

func (l *pipeListener) dial(ip string) net.Conn {
	ours, theirs := net.Pipe()
	l.conns <- from{theirs, &net.TCPAddr{IP: net.ParseIP(ip), Port: 50000}}
	return ours
}

// readReply reads one reply.
func readReply(r *bufio.Reader) (string, error) {
	var got []byte
	for {
		line, err := r.ReadBytes('\n')
		got = append(got, line...)
		if err != nil {
			return string(got), err
		}
		if n, err := replyLen(got); err == nil && n == len(got) {
			return string(got), nil
		}
	}
}

// begin serves a new cluster of one node, until stop is called.
func begin(t *testing.T, opts Options) (l *pipeListener, n *fakeNode, stop func() error) {
	n = newFake(t, 1, opts).nodes[0]
	l = newPipeListener()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.server.Serve(ctx, l, topology.PlainView) }()
	return l, n, func() error {
		cancel()
		return <-ended
	}
}

func TestShutdownAnswersWhatWasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, Options{})
		n.fault = func(string, []byte) error { time.Sleep(time.Second); return nil }
		busy, idle := l.dial("127.0.0.1"), l.dial("127.0.0.1")
		fmt.Fprint(busy, "SET k v\r\n")
		synctest.Wait()
		began := time.Now()
		answer := make(chan string, 1)
		go func() {
			b, _ := io.ReadAll(busy)
			answer <- string(b)
		}()
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		if got := <-answer; got != "+OK\r\n" {
			t.Errorf("the busy client got %q", got)
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("the end took %v, the command needs a second", took)
		}
		if b, err := io.ReadAll(idle); len(b) != 0 || err != nil {
			t.Errorf("the idle client got %q, %v", b, err)
		}
		if c := n.server.Stats(); c.Clients != 0 || c.Connections != 2 {
			t.Errorf("%+v", c)
		}
	})
}

func TestShutdownCutsWhoDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _, stop := begin(t, Options{Drain: 3 * time.Second})
		c := l.dial("127.0.0.1")
		fmt.Fprint(c, "PING\r\n") // whose reply nobody reads
		synctest.Wait()
		began := time.Now()
		if err := stop(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("the end took %v", took)
		}
	})
}

func TestClientLimit(t *testing.T) {
	set := Options{Settings: with(func(s *dispatch.Settings) { s.MaxClients = 2 })}
	t.Run("as set", func(t *testing.T) { testClientLimit(t, set) })
	files := Options{Settings: with(func(s *dispatch.Settings) { s.MaxClients = 100 }), MaxClients: 2}
	t.Run("too few files", func(t *testing.T) { testClientLimit(t, files) })
}

func testClientLimit(t *testing.T, o Options) {
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, o)
		first := l.dial("127.0.0.1")
		l.dial("127.0.0.1")
		if b, _ := io.ReadAll(l.dial("127.0.0.1")); string(b) != "-ERR max number of clients reached\r\n" {
			t.Errorf("the third client got %q", b)
		}
		first.Close()
		synctest.Wait()
		c := l.dial("127.0.0.1")
		fmt.Fprint(c, "PING\r\n")
		if got, err := readReply(bufio.NewReader(c)); got != "+PONG\r\n" {
			t.Errorf("after one left: %q, %v", got, err)
		}
		if c := n.server.Stats(); c.Rejected != 1 || c.Clients != 2 {
			t.Errorf("%+v", c)
		}
		stop()
	})
}

func TestProtectedMode(t *testing.T) {
	for _, c := range []struct {
		set    dispatch.Settings
		ip     string
		denied bool
	}{
		{dispatch.Settings{}, "192.0.2.1", true},
		{dispatch.Settings{}, "2001:db8::1", true},
		{dispatch.Settings{}, "127.0.0.2", false},
		{dispatch.Settings{}, "::1", false},
		{dispatch.Settings{}, "::ffff:127.0.0.1", false},
		{dispatch.Settings{Password: "x"}, "192.0.2.1", false},
		{dispatch.Settings{Unprotected: true}, "192.0.2.1", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, _, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.Password, s.Unprotected = c.set.Password, c.set.Unprotected })})
			conn := l.dial(c.ip)
			go fmt.Fprint(conn, "PING\r\n")
			got, _ := readReply(bufio.NewReader(conn))
			if denied := strings.HasPrefix(got, "-DENIED Redis is running in protected mode"); denied != c.denied {
				t.Errorf("%s with %+v: %q", c.ip, c.set, got)
			}
			conn.Close()
			stop()
		})
	}
}

// A pipeline needs only one call to the backend, even if it is large.
func TestPipelineIsOneBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n, stop := begin(t, Options{})
		c := l.dial("127.0.0.1")
		r := bufio.NewReader(c)
		for round := range 40 { // more than redcon's buffer holds
			var in bytes.Buffer
			for i := range 16 {
				fmt.Fprintf(&in, "*3\r\n$3\r\nSET\r\n$4\r\nk%03d\r\n$200\r\n%s\r\n", i, strings.Repeat("x", 200))
			}
			c.Write(in.Bytes())
			for range 16 {
				if got, err := readReply(r); got != "+OK\r\n" {
					t.Fatalf("%q, %v", got, err)
				}
			}
			if n.calls.writes > round+2 { // the first pipeline does not fit into the first read
				t.Fatalf("%d calls for %d pipelines", n.calls.writes, round+1)
			}
		}
		c.Close()
		stop()
	})
}

// If an argument is beyond the limit, its command fails, but the connection goes on.
func TestTooLargeValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _, stop := begin(t, Options{Settings: with(func(s *dispatch.Settings) { s.MaxValue = 1000 })})
		c := l.dial("127.0.0.1")
		go fmt.Fprintf(c, "SET a 1\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$100000\r\n%s\r\nGET a\r\n", strings.Repeat("x", 100000))
		r := bufio.NewReader(c)
		for _, want := range []string{
			"+OK\r\n",
			"-ERR argument of 100000 bytes is larger than the limit of 1000 bytes (--max-value)\r\n",
			"$1\r\n1\r\n",
		} {
			if got, err := readReply(r); got != want {
				t.Fatalf("%q, %v; want %q", got, err, want)
			}
		}
		c.Close()
		stop()
	})
}

// Clients can write and read large values, even if the replies do not fit into a reply buffer.
func TestLargeValues(t *testing.T) {
	socket := startOurs(t, Options{})
	c, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	value := strings.Repeat("0123456789abcdef", 5<<20/16)
	go func() {
		fmt.Fprintf(c, "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$%d\r\n%s\r\n", len(value), value)
		fmt.Fprint(c, strings.Repeat("GET a\r\n", 10)+"MGET a a\r\nPING\r\n")
	}()
	bulk := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	want := "+OK\r\n" + strings.Repeat(bulk, 10) + "*2\r\n" + bulk + bulk + "+PONG\r\n"
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Fatalf("the replies are wrong, or cut: %v", err)
	}
}

// Many clients work at the same time, on their own keys and on a shared counter.
func TestManyClients(t *testing.T) {
	c := newFake(t, 3, Options{})
	const clients, rounds = 8, 50
	var done sync.WaitGroup
	for i := range clients {
		n := c.nodes[i%len(c.nodes)]
		socket := filepath.Join(testenv.SocketDir(t), "s")
		ln, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		serveUntilEnd(t, n.server, ln, topology.PlainView)
		done.Go(func() {
			for round := range rounds {
				in := fmt.Sprintf("SET own%d %d\nINCR shared\nGET own%d\nMSET x%d 1 y%d 2\nMGET x%d y%d\n", i, round, i, i, i, i, i)
				got := splitReplies(talk(t, socket, []byte(in)))
				want := fmt.Sprintf("$%d\r\n%d\r\n", len(fmt.Sprint(round)), round)
				if len(got) != 5 || string(got[2]) != want || string(got[4]) != "*2\r\n$1\r\n1\r\n$1\r\n2\r\n" {
					t.Errorf("client %d: %q", i, got)
					return
				}
			}
		})
	}
	done.Wait()
	n := c.nodes[0]
	if got := n.do(n.client(), words("GET shared")); string(got) != fmt.Sprintf("$3\r\n%d\r\n", clients*rounds) {
		t.Errorf("the counter is %q", got)
	}
}

// A node runs commands that another node forwards, without asking the ring. If it may not
// coordinate a command, it returns ErrNotOwner for that command.
func TestExecute(t *testing.T) {
	c := newFake(t, 3, Options{})
	n := c.nodes[1]
	n.owner = func(uint16, command.Class) string { panic("a forwarded command must not be routed") }
	n.fault = func(op string, key []byte) error {
		if string(key) == "moved" {
			return route.ErrNotOwner
		}
		return nil
	}
	x := &forward.Exec{Proto: 3, Quorum: route.Quorum{R: 1, W: 3}}
	for _, line := range []string{
		"SET a 1", "GET a", "GET none", "SET moved 1", "INCR a", "MGET a", "DEL a", "SET a", "FLUSHALL", "GET moved", "nonsense",
	} {
		x.Commands = append(x.Commands, forward.Command{Args: words(line)})
	}
	coordinator.NewRunner(n, n.server.Env()).Execute(t.Context(), quorum.Request{}, x)
	const unknown = "-ERR the node that runs this command does not know it as a key command: do all nodes run the same release?\r\n"
	want := []string{
		"+OK\r\n", "$1\r\n1\r\n", "_\r\n", "", ":2\r\n", "*1\r\n$1\r\n2\r\n", ":1\r\n",
		unknown, unknown, "", unknown,
	}
	for i, cmd := range x.Commands {
		switch {
		case want[i] == "" && cmd.Err != route.ErrNotOwner, want[i] != "" && cmd.Err != nil:
			t.Errorf("%s: %v", cmd.Args, cmd.Err)
		case want[i] != "" && string(cmd.Reply) != want[i]:
			t.Errorf("%s: %q, want %q", cmd.Args, cmd.Reply, want[i])
		}
	}
	if n.calls.r != 1 || n.calls.w != 3 {
		t.Errorf("R=%d W=%d, want the session's", n.calls.r, n.calls.w)
	}
}

func TestQuorumsReachTheBackend(t *testing.T) {
	n := newFake(t, 1, Options{}).nodes[0]
	ss := n.client()
	check := func(line string, r, w int) {
		t.Helper()
		n.calls.r, n.calls.w = -1, -1
		n.do(ss, words(line))
		if n.calls.r != r || n.calls.w != w {
			t.Errorf("%s: R=%d W=%d, want %d %d", line, n.calls.r, n.calls.w, r, w)
		}
	}
	check("GET a", 0, -1)
	check("SET a 1", -1, 0)
	check("DGET a R 3", 3, -1)
	check("DPUT a 1 W 1", -1, 1)
	check("DQUORUM R 1 W 3", -1, -1)
	check("GET a", 1, -1)
	check("INCR a", -1, 3)
	check("DGET a R 2", 2, -1)
}

func TestSentinelCommandNamesTheSentinelPort(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	expectReplies(t, n, n.client(),
		"sentinel masters => -ERR unknown command 'sentinel', with args beginning with: 'masters' ",
		"SENTINEL masters => --sentinel-addr")
}
