package resp

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Clients of a node that waits get one error for each command, however large it is. Afterwards the same
// listener serves.
func TestServeUnavailable(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for range 2 {
		ctx, end := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			ServeUnavailable(ctx, ln, "LOADING wait")
			close(ended)
		}()
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		large := strings.Repeat("x", 1<<20)
		go fmt.Fprintf(c, "PING\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n*1\r\n$0\r\n\r\nGET k\r\n*x\r\n", len(large), large)
		r := bufio.NewReader(c)
		for _, want := range []string{"-LOADING wait", "-LOADING wait", "-LOADING wait", "-LOADING wait", "-ERR Protocol error: invalid multibulk length"} {
			if got, err := r.ReadString('\n'); got != want+"\r\n" {
				t.Fatalf("%q, %v, want %q", got, err, want)
			}
		}
		c.Close()
		end()
		<-ended
	}
	c, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if served, err := ln.Accept(); err != nil {
		t.Errorf("the listener does not go on: %v", err)
	} else {
		served.Close()
	}
}

// Idle connections do not keep a client from being told why the node does not serve.
func TestServeUnavailableEvictsIdleConnections(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	ctx, end := context.WithCancel(t.Context())
	var server sync.WaitGroup
	defer server.Wait()
	defer end()
	server.Go(func() { ServeUnavailable(ctx, ln, "LOADING wait") })
	var last net.Conn
	for range 2 * maxUnavailableClients {
		if last, err = net.Dial("tcp", ln.Addr().String()); err != nil {
			t.Fatal(err)
		}
		defer last.Close()
	}
	last.SetDeadline(time.Now().Add(time.Minute))
	wantReply(t, last, "PING", "-LOADING wait")
}

// interruptibleListener ends at its first deadline.
type interruptibleListener struct{ *pipeListener }

func (l interruptibleListener) SetDeadline(time.Time) error { return l.Close() }

func TestServeUnavailableAnswersAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ln := interruptibleListener{newPipeListener()}
		ctx, end := context.WithCancel(t.Context())
		var server sync.WaitGroup
		defer server.Wait()
		defer end()
		server.Go(func() { ServeUnavailable(ctx, ln, "LOADING wait") })
		began, c := time.Now(), ln.dial("127.0.0.1")
		defer c.Close()
		if wantReply(t, c, "SET k v", "-LOADING wait"); time.Since(began) > 0 {
			t.Errorf("the reply took %v", time.Since(began))
		}
	})
}
