package admin

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/resp/topology"
)

// Parameters that a client can see the effect of do have that effect.
func TestParametersAct(t *testing.T) {
	level := new(slog.LevelVar)
	s := serve(t, topology.PlainView, Options{Process: Process{Level: level}})
	ask := func(in string) string { return s.say(in) }
	if out := ask("CONFIG SET loglevel warning"); out != "+OK\r\n" || level.Level() != slog.LevelWarn {
		t.Errorf("%q, the level is %v", out, level.Level())
	}
	if out := ask("CONFIG SET proto-max-bulk-len 1mb"); out != "+OK\r\n" {
		t.Errorf("%q", out)
	}
	for size, want := range map[int]string{1 << 20: "$1048576\r\n", 1<<20 + 1: "-ERR "} {
		in := fmt.Sprintf("*2\r\n$4\r\nECHO\r\n$%d\r\n%s", size, strings.Repeat("x", size))
		if out := ask(in); !strings.HasPrefix(out, want) {
			t.Errorf("%d bytes: %.100q", size, out)
		}
	}
	if out := ask("CONFIG SET maxclients 1"); out != "+OK\r\n" {
		t.Errorf("%q", out)
	}
	c, err := net.Dial("unix", s.socket)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	read := func(n int) string {
		buf := make([]byte, n)
		c.SetReadDeadline(time.Now().Add(10 * time.Second))
		k, err := io.ReadFull(c, buf)
		if err != nil && !errors.Is(err, io.EOF) {
			t.Errorf("%q, %v", buf[:k], err)
		}
		return string(buf[:k])
	}
	eventually(t, func() bool { // wait until the client before has left
		if _, err := c.Write([]byte("PING\r\n")); err == nil && read(7) == "+PONG\r\n" {
			return true
		}
		c.Close()
		c, _ = net.Dial("unix", s.socket)
		return false
	})
	if out := ask("PING"); out != "-ERR max number of clients reached\r\n" {
		t.Errorf("%q", out)
	}
	c.Write([]byte("CONFIG SET timeout 1\r\n"))
	if out := read(5); out != "+OK\r\n" {
		t.Errorf("%q", out)
	}
	if out := read(1); out != "" {
		t.Errorf("%q, not the end", out)
	}
}

func eventually(t *testing.T, done func() bool) {
	t.Helper()
	for range 200 {
		if done() {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Fatal("it does not come to pass")
}

// CONFIG REWRITE gets the parameters that CONFIG SET has set, by their newest names.
func TestConfigRewrite(t *testing.T) {
	var got []Parameter
	var fails error
	s := serve(t, topology.PlainView, Options{
		Parameters: []Parameter{{"hz", "20"}},
		Process:    Process{Rewrite: func(p []Parameter) error { got = p; return fails }},
	})
	s.expect("CONFIG SET slave-priority 5 maxmemory 1mb", "+OK\r\n")
	s.say("CONFIG SET timeout x")
	s.expect("CONFIG REWRITE", "+OK\r\n")
	want := []Parameter{{"hz", "20"}, {"maxmemory", "1048576"}, {"replica-priority", "5"}}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	fails = errors.New("the disk is full")
	s.expect("CONFIG REWRITE", "-ERR Rewriting config file: the disk is full\r\n")
	if _, err := New(Options{Now: time.Now, Parameters: []Parameter{{"hz", "x"}}}); err == nil || !strings.Contains(err.Error(), "hz x") {
		t.Errorf("%v", err)
	}
}
