package resp

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/resp/topology"
)

// TestLastCommandIsAnswered: a command that a client sends while the node stops is answered, and the
// connection ends right after the reply.
func TestLastCommandIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _, stop := begin(t, Options{})
		c := l.dial("127.0.0.1")
		stopped := make(chan error)
		go func() { stopped <- stop() }()
		time.Sleep(activeWindow / 2)
		began := time.Now()
		go fmt.Fprint(c, "SET k v\r\n")
		if got, err := io.ReadAll(c); string(got) != "+OK\r\n" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("the connection was left open for %v", took)
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	})
}

// TestRedirectBeforeStop: commands of the cluster view's clients that have begun are completed.
// Then the clients are redirected to other nodes, until they send nothing more.
func TestRedirectBeforeStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFake(t, 3, Options{}).nodes[0]
		l := newPipeListener()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- n.server.Serve(ctx, l, topology.ClusterView) }()
		slow, c := l.dial("127.0.0.1"), l.dial("127.0.0.1")

		n.fault = func(string, []byte) error { time.Sleep(time.Second); return nil }
		fmt.Fprint(slow, "SET k5 v\r\n")
		answer := make(chan string, 1)
		go func() {
			got, _ := readReply(bufio.NewReader(slow))
			answer <- got
		}()
		synctest.Wait()
		began := time.Now()
		n.down = true
		n.server.StartRedirecting()
		if took := time.Since(began).Round(time.Second / 10); took != time.Second {
			t.Errorf("it parted after %v, a command needed a second", took)
		}
		if got := <-answer; got != "+OK\r\n" {
			t.Errorf("what had begun was answered %q", got)
		}

		cancel()
		began = time.Now()
		r := bufio.NewReader(c)
		for range 2 {
			go fmt.Fprint(c, "GET k5\r\nPING\r\n")
			for _, want := range []string{"-MOVED 12582 10.0.0.1:9001\r\n", "+PONG\r\n"} {
				if got, err := readReply(r); got != want {
					t.Errorf("%q, %v, want %q", got, err, want)
				}
			}
			time.Sleep(redirectQuiet / 2)
		}
		if rest, err := io.ReadAll(r); len(rest) > 0 || err != nil {
			t.Errorf("%q, %v", rest, err)
		}
		if took := time.Since(began); took < redirectQuiet*3/2 || took > maxRedirectWait {
			t.Errorf("the connection ended after %v", took)
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// A node that redirects its clients does not answer keyspace commands, because it no longer
// knows the keys.
func TestNoKeyspaceCommandsWhileRedirecting(t *testing.T) {
	for _, command := range []string{"DBSIZE", "KEYS *", "SCAN 0", "FLUSHALL", "RANDOMKEY", "PUBLISH c m"} {
		synctest.Test(t, func(t *testing.T) {
			n := newFake(t, 3, Options{}).nodes[0]
			l := newPipeListener()
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() { ended <- n.server.Serve(ctx, l, topology.ClusterView) }()
			n.down = true
			n.server.StartRedirecting()
			c := l.dial("127.0.0.1")
			go fmt.Fprint(c, strings.Join([]string{"PING", command, "PING", ""}, "\r\n"))
			if got, err := io.ReadAll(c); string(got) != "+PONG\r\n" || err != nil {
				t.Errorf("%s: %q, %v", command, got, err)
			}
			stop()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}
