package sentinel

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/fidelity"
)

// pipeListener accepts in-memory connections that all come from one IP address.
type pipeListener struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
}

type pipeEnd struct{ net.Conn }

func (pipeEnd) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 168, 0, 1), Port: 1} }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return pipeEnd{c}, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	close(l.closed)
	return nil
}

// fixture is the Sentinel of n1, in a cluster of three, with the password "secret".
type fixture struct {
	*Server
	ln *pipeListener
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{ln: &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}, Server: New(Options{
		Names: []string{"mymaster", "jobs"}, Version: "7.0.15", MaxConns: 100, Logger: slog.New(slog.DiscardHandler),
		Tell: func(context.Context, []string) {}, AwaitView: func(context.Context) {},
		CheckPassword: func(_ context.Context, _, _ string, password []byte) error {
			if string(password) != "secret" {
				return command.Fault("WRONGPASS")
			}
			return nil
		},
	})}
	f.setReady(1, 2, 3)
	var served sync.WaitGroup
	t.Cleanup(served.Wait)
	served.Go(func() {
		if err := f.Serve(t.Context(), f.ln, false); err != nil {
			t.Error(err)
		}
	})
	return f
}

func (f *fixture) setReady(numbers ...int) {
	f.Update(View{Self: node(1), Peers: nodes(2, 3), Ready: nodes(numbers...)})
}

type client struct {
	net.Conn
	in *bufio.Reader
}

func (f *fixture) connect() client {
	near, far := net.Pipe()
	f.ln.conns <- far
	return client{near, bufio.NewReader(near)}
}

// receive returns what the server sends before it goes quiet, one reply a line.
func (c client) receive() (text string) {
	for {
		c.SetReadDeadline(time.Now().Add(time.Millisecond))
		switch reply, err := fidelity.ReadReply(c.in); {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return text
		case err != nil:
			return text + "(closed)\n"
		default:
			var words []string
			for line := range strings.SplitSeq(strings.TrimSpace(string(reply)), "\r\n") {
				if !strings.HasPrefix(line, "$") || line == "$-1" {
					words = append(words, line)
				}
			}
			text += strings.Join(words, " ") + "\n"
		}
	}
}

// TestTranscripts runs the files in testdata. "connect" replaces the connection, "send" sends its
// lines, "ready" sets the ready nodes, and "wait" lets time pass. Each shows what the client gets.
func TestTranscripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/golden", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			c := f.connect()
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) (got string) {
				switch d.Cmd {
				case "connect":
					c = f.connect()
				case "send":
					for line := range strings.Lines(d.Input) {
						fmt.Fprintf(c, "%s\r\n", strings.TrimSpace(line))
						got += c.receive()
					}
					return got
				case "ready":
					var numbers []int
					for _, arg := range d.CmdArgs {
						numbers = append(numbers, int(arg.Key[1]-'0'))
					}
					f.setReady(numbers...)
				case "wait":
					pause, err := time.ParseDuration(d.CmdArgs[0].Key)
					if err != nil {
						t.Fatal(err)
					}
					time.Sleep(pause)
				default:
					t.Fatalf("unknown command %s", d.Cmd)
				}
				return c.receive()
			})
		})
	})
}

func TestNamesSpreadAndAreLimited(t *testing.T) {
	t.Parallel()
	options := Options{Names: []string{"own"}, Logger: slog.New(slog.DiscardHandler)}
	told, restarted := New(options), New(options)
	var asked *Server
	options.Tell = func(_ context.Context, nodes []string) {
		if slices.Equal(nodes, []string{"n2"}) {
			told.Hear("n1", asked.AppendNews(nil))
		}
	}
	asked, v := New(options), &View{Self: node(1), Ready: nodes(1, 2)}
	for _, name := range []string{"", "two words", strings.Repeat("x", maxNameBytes+1)} {
		asked.noteName(t.Context(), v, name)
	}
	for i := range 2 * maxNames {
		asked.noteName(t.Context(), v, fmt.Sprint(i))
	}
	restarted.Hear("n1", append(asked.AppendNews(nil), 99, 1, 'x', newsName, 200)) // of a later release, and cut off
	for _, s := range []*Server{asked, told, restarted} {
		if got := s.eventNames(); len(got) != 1+maxNames || got[0] != "own" || got[1] != "0" {
			t.Errorf("events are sent under %q", got)
		}
	}
}

// A subscriber hears of every loss, however soon the node is back.
func TestNoLossIsSkipped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		c := f.connect()
		fmt.Fprint(c, "SUBSCRIBE +switch-master\r\n")
		c.receive()
		for range 10 {
			f.setReady(1, 3)
			f.setReady(1, 2, 3)
		}
		if got := c.receive(); strings.Count(got, "mymaster 10.0.0.2 6379 10.0.0.1 6379") != 10 {
			t.Errorf("got %s", got)
		}
	})
}

func TestSlowClientsAreClosed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		begun, dripping := time.Now(), f.connect()
		for _, err := io.WriteString(dripping, "*1\r\n$1000\r\n"); err == nil; _, err = io.WriteString(dripping, "x") {
			time.Sleep(time.Second)
		}
		if took := time.Since(begun); took > idleTimeout+time.Second {
			t.Errorf("a client that sent one byte a second stayed for %v", took)
		}

		deaf := f.connect()
		io.WriteString(deaf, "PING\r\n")
		if time.Sleep(2 * writeTimeout); f.Stats().Pending != 0 {
			t.Error("a client that does not read is still connected")
		}
	})
}

func TestSubscriptionsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newFixture(t).connect()
		for i := range maxSubscriptions + 1 {
			fmt.Fprintf(c, "SUBSCRIBE c%d\r\n", i)
			if got := c.receive(); strings.HasPrefix(got, "-ERR") != (i == maxSubscriptions) {
				t.Errorf("subscription %d: %s", i+1, got)
			}
		}
	})
}

func TestLongCommandEndsTheConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newFixture(t).connect()
		go io.WriteString(c, strings.Repeat("PING\r\n", smallBuffer)+fmt.Sprintf("*2\r\n$4\r\nPING\r\n$%d\r\n", maxCommand)+strings.Repeat("x", maxCommand))
		got, _ := io.ReadAll(c.in)
		if rest, ok := strings.CutPrefix(string(got), strings.Repeat("+PONG\r\n", smallBuffer)); !ok || rest != "-"+string(errLongCommand)+"\r\n" {
			t.Errorf("the replies end with %q", got[max(0, len(got)-100):])
		}
	})
}

// Lettuce subscribes to 13 channels at once, which is more than a port with logins takes from a stranger.
func TestLongCommandsAreServed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, long := newFixture(t), strings.Repeat("x", 100_000)
		for range maxLargeBuffers + 1 { // each gives its permit back
			c := f.connect()
			fmt.Fprint(c, "*101\r\n$9\r\nSUBSCRIBE\r\n")
			for i := range 100 {
				fmt.Fprintf(c, "$2\r\n%02d\r\n", i)
			}
			if got := c.receive(); !strings.HasSuffix(got, "subscribe 99 :100\n") {
				t.Fatalf("SUBSCRIBE: %s", got)
			}
			fmt.Fprintf(c, "*2\r\n$4\r\nPING\r\n$%d\r\n%s\r\n", len(long), long)
			if time.Sleep(time.Millisecond); c.receive() != "*2 pong "+long+"\n" {
				t.Fatal("a long PING is not answered")
			}
			time.Sleep(2 * idleTimeout)
			fmt.Fprintf(c, "SUBSCRIBE %s\r\n", long[:maxSubscribedBytes])
			if got := c.receive(); got != "-"+string(errSubscriptions)+"\n" {
				t.Fatalf("a long channel: %.100s", got)
			}
		}
	})
}

func TestUnfinishedLongCommandsAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for i := range maxLargeBuffers + 1 {
			c := f.connect()
			fmt.Fprint(c, "SUBSCRIBE a\r\n")
			c.receive()
			if _, err := fmt.Fprint(c, strings.Repeat("x", 4*smallBuffer)); (err == nil) != (i < maxLargeBuffers) {
				t.Errorf("client %d: %v", i, err)
			}
		}
		if time.Sleep(idleTimeout); len(f.largeBuffers) > 0 {
			t.Error("silent clients keep their buffers")
		}
	})
}
