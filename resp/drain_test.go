package resp

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring/peer/socket"
	"github.com/dynaring/dynaring/storage/testenv"
)

// closed reports whether the server has closed a connection. Real clients check this too
// before they use a connection again. A read with a short deadline would not do: if the deadline
// passes before the goroutine runs, the read fails without a look at the socket.
func closed(c net.Conn) bool {
	_, hungUp := socket.Peek(c)
	return hungUp
}

// enough is how many commands are answered before the server is stopped.
const enough = 2000

// A server that stops answers every command that a client has sent, and then closes the
// connection. The clients here check whether their connection is closed before they send a
// command, and then open another one, as real clients do. They send commands one by one or
// in pairs, with and without pauses, on old and on new connections.
func TestAStopLosesNoCommand(t *testing.T) {
	t.Parallel()
	for range 5 {
		n := newFake(t, 1, Options{}).nodes[0]
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- n.server.Serve(ctx, l, topology.PlainView) }()
		var clients sync.WaitGroup
		var answered atomic.Int64
		for i := range 24 {
			clients.Go(func() {
				for {
					c, err := net.Dial("tcp", l.Addr().String())
					if err != nil {
						return // nobody listens any more
					}
					r := bufio.NewReader(c)
					for sent := 0; (i%4 != 3 || sent < 10) && !closed(c); sent++ {
						commands := 1 + i%2
						fmt.Fprint(c, strings.Repeat("SET k v\r\n", commands))
						for range commands {
							got, err := readReply(r)
							if err != nil && sent == 0 && answered.Load() >= enough {
								return // it connected while the port was closed: as if refused
							}
							if err != nil {
								t.Errorf("client %d: %q, %v after %d commands", i, got, err, sent)
								c.Close()
								return
							}
							answered.Add(1)
						}
						time.Sleep(time.Duration(i%3) * time.Millisecond)
					}
					c.Close()
				}
			})
		}
		for answered.Load() < enough {
			time.Sleep(time.Millisecond)
		}
		stop()
		clients.Wait()
		if err := <-served; err != nil && !errors.Is(err, io.EOF) {
			t.Error(err)
		}
	}
}

// Many libraries share one connection, and send commands without waiting for earlier replies.
// Such a client gets a reply for each command that a stopping server has carried out. This
// matters because it will send all others again.
func TestAStopAnswersWhatItHasDone(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for range 10 {
		n := newFake(t, 1, Options{}).nodes[0]
		serve := func(ctx context.Context) (net.Listener, chan error) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			ended := make(chan error, 1)
			go func() { ended <- n.server.Serve(ctx, l, topology.PlainView) }()
			return l, ended
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		l, ended := serve(ctx)
		other, _ := serve(t.Context())
		var clients sync.WaitGroup
		var answered [2]atomic.Int64
		for i := range answered {
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			clients.Go(func() { // sends
				for {
					if _, err := fmt.Fprintf(c, "INCR k%d\r\n", i); err != nil {
						return
					}
					for began, pause := time.Now(), time.Duration(rand.IntN(300))*time.Microsecond; time.Since(began) < pause; {
						runtime.Gosched()
					}
				}
			})
			clients.Go(func() { // receives
				defer c.Close()
				for r := bufio.NewReader(c); ; answered[i].Add(1) {
					if _, err := readReply(r); err != nil {
						return
					}
				}
			})
		}
		for answered[1].Load() < 500 {
			time.Sleep(time.Millisecond)
		}
		stop()
		clients.Wait()
		<-ended
		c, err := net.Dial("tcp", other.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		r := bufio.NewReader(c)
		for i := range answered {
			fmt.Fprintf(c, "INCRBY k%d 0\r\n", i)
			got, err := readReply(r)
			done, bad := strconv.ParseInt(strings.TrimSpace(strings.TrimPrefix(got, ":")), 10, 64)
			if err != nil || bad != nil {
				t.Fatalf("%q, %v", got, err)
			}
			if d := done - answered[i].Load(); d != 0 {
				t.Errorf("client %d: %d commands were carried out, and %d answered", i, done, answered[i].Load())
			}
		}
		c.Close()
	}
}

// If a part of a command has arrived when the server is told to stop, the server waits for the
// rest, and answers the command, as long as the client goes on sending within Options.Drain.
func TestAStopWaitsForTheRestOfACommand(t *testing.T) {
	t.Parallel()
	n := newFake(t, 1, Options{}).nodes[0]
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- n.server.Serve(ctx, l, topology.PlainView) }()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	r := bufio.NewReader(c)
	fmt.Fprint(c, "PING\r\n")
	if got, err := readReply(r); err != nil {
		t.Fatalf("%q, %v", got, err)
	}
	const parts, part = 50, 10000 // half a megabyte in half a second
	fmt.Fprintf(c, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n", parts*part)
	for i := range parts {
		if _, err := c.Write(make([]byte, part)); err != nil {
			t.Fatalf("after %d of %d parts: %v", i, parts, err)
		}
		if i == 2 {
			stop()
		}
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Fprint(c, "\r\n")
	if got, err := readReply(r); got != "+OK\r\n" {
		t.Errorf("%q, %v", got, err)
	}
	<-ended
}

// A client library does not expect its connection to end before its first command, even if a part of its handshake is refused.
func TestEndsInHandshake(t *testing.T) {
	t.Parallel()
	c := &conn{s: newFake(t, 1, Options{}).nodes[0].server}
	for last, want := range map[string]bool{
		"HELLO 3": true, "HELLO": true, "AUTH": true, "client setinfo LIB-NAME x": true, "CLIENT MAINT_NOTIFICATIONS ON": true,
		"PING": false, "SET k v": false, "NO-SUCH-COMMAND": false,
	} {
		if got := c.endsInHandshake([]proto.Request{{Args: words("HELLO 3")}, {Args: words(last)}}); got != want {
			t.Errorf("%s: %t", last, got)
		}
	}
}
