package resp

import (
	"bytes"
	"context"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/storage/testenv"
)

func unixDial(socket string) fidelity.Dial {
	return func() (net.Conn, error) { return net.Dial("unix", socket) }
}

// TestProtocolLikeRedis compares the replies to input that is wrong, or only just correct.
// After each input it sends a PING, to see whether the server has closed the connection.
func TestProtocolLikeRedis(t *testing.T) {
	open := []string{
		"*-5\r\n", "*0\r\n", "*1\r\n$-1\r\n", "*1\r\n$536870913\r\n", "*1\r\nPING\r\n", "*abc\r\n", "*2147483648\r\n",
		"*1\r\n$4\r\nPINGxx*1\r\n$4\r\nPING\r\n", "\"a\r\n", "PING \"a b\"\r\n", "PING 'a'x\r\n", " \r\n\r\nPING\n",
		"*1\r\n\r\n", "*01\r\n$4\r\nPING\r\n", "*1\r\n$04\r\nPING\r\n", "*1\rx$4\rxPINGxx", "$4\r\nPING\r\n",
		"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$9223372036854775807\r\n", "*1\r\n$9223372036854775807\r\n", "*1\r\n$0\r\n\r\n",
		"\r\n*\r\n", "get a\\x41 b\r\n", "*+1\r\n$4\r\nPING\r\n", "PING\rPING\r\n", "*1\r\n$4\nPING\r\n",
		`ping "\x41\n\b\q\a\r\t\x4"` + "\r\n", `ping 'a\'b\n'` + "\r\n", `ping a"b c"` + "\r\n", `ping "a"b` + "\r\n",
		"ping\vx\v\"y\"\r\n", "*1\r\n+4\r\n", "*1\r\n\r\r\n", "*1\r\n\n\r\n", "*-0\r\n", "*-1\r\n", "*\r\n", "*1\r\n$\r\n",
		"PING\r\n*1\r\nx\r\n", "PING\r\nPING\r\n\"\r\n", "QUIT\r\n", "*1\r\n$4\r\nQUIT\r\n*1\r\nx", "PING 'it\\'s' \"\\\"\"\r\n",
		"*1\r\n$" + strings.Repeat("1", 100) + "\r\n", "ECHO " + strings.Repeat("a ", 20) + "\r\n", "x " + strings.Repeat("a ", 20000) + "\r\n",
		"ECHO " + strings.Repeat("b", 60000) + "\r\n",
	}
	unauth := []string{
		"*11\r\n", "*10\r\n$4\r\nPING\r\n", "*1\r\n$16385\r\n", "*1\r\n$16384\r\n", "AUTH secret\r\n*1\r\n$16385\r\n" + strings.Repeat("x", 16387),
		"AUTH secret\r\n*11\r\n" + strings.Repeat("$1\r\na\r\n", 11),
	}
	// These lines have no end: Redis checks the length only if it finds no line end. So its
	// answer to a long line that does end depends on how the line was cut into pieces.
	endless := []string{"*" + strings.Repeat("1", 65*1024), "*1\r\n$" + strings.Repeat("1", 65*1024), strings.Repeat("a", 65*1024)}
	for _, mode := range []struct {
		password string
		inputs   []string
	}{{"", open}, {"secret", append(unauth, open...)}} {
		real, ours := startRedis(t, mode.password), startOurs(t, Options{Settings: with(func(s *dispatch.Settings) { s.Password = mode.password })})
		for _, in := range mode.inputs {
			compare(t, real, ours, []byte(in+"PING\r\n"))
		}
		for _, in := range endless {
			compare(t, real, ours, []byte(in))
		}
	}
}

// startRedis starts a redis-server for the test and returns its socket.
func startRedis(t *testing.T, password string) string {
	return fidelity.Start(t, testenv.Redis7, fidelity.Needs{Password: password})
}

// startOurs serves a new node on a socket, and returns the socket.
func startOurs(t *testing.T, opts Options) string {
	opts.Now = time.Now
	n := newFake(t, 1, opts).nodes[0]
	n.wall = true
	socket := filepath.Join(testenv.SocketDir(t), "ours.sock")
	ln, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	serveUntilEnd(t, n.server, ln, topology.PlainView)
	return socket
}

// serveUntilEnd serves a listener until the test ends.
func serveUntilEnd(t *testing.T, s *Server, ln net.Listener, view topology.View) {
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx, ln, view) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
}

// talk sends bytes on a new connection, and returns everything that the server answers.
func talk(t *testing.T, socket string, in []byte) []byte {
	t.Helper()
	c, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(10 * time.Second))
	go func() {
		c.Write(in) // if this fails, the server has closed: the answer shows it
		c.(*net.UnixConn).CloseWrite()
	}()
	out, err := io.ReadAll(c)
	if err != nil && len(out) == 0 {
		t.Fatalf("%q: %v", in[:min(len(in), 80)], err)
	}
	return out
}

func compare(t *testing.T, real, ours string, in []byte) {
	t.Helper()
	want, got := mask(talk(t, real, in)), mask(talk(t, ours, in))
	if !bytes.Equal(want, got) {
		t.Errorf("%s\nredis: %s\nours:  %s", fidelity.Clip(in), fidelity.Clip(want), fidelity.Clip(got))
	}
}

// clientIDs matches the connection's id in a reply to HELLO.
var clientIDs = regexp.MustCompile(`\$2\r\nid\r\n:\d+\r\n`)

func mask(out []byte) []byte { return clientIDs.ReplaceAll(out, []byte("$$2\r\nid\r\n:1\r\n")) }
