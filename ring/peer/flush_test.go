//go:build unix

package peer

import (
	"bytes"
	"net"
	"sync"
	"testing"
)

// linkWithoutFlusher returns a dialled link over TCP whose goroutines do not run, and the other
// end of its connection.
func linkWithoutFlusher(t *testing.T) (*link, net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	here, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { here.Close() })
	there, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { there.Close() })
	opt := Options{}.withDefaults()
	l := newLink(here, Identity{}, Foreground, &opt, func() int64 { return 1 })
	l.version = Newest
	return l, there
}

func mustCall(t *testing.T, l *link, body []byte) {
	t.Helper()
	if err := l.call(1, body, 0, 1, 2, func(Reply) {}); err != nil {
		t.Fatal(err)
	}
}

// The only call in flight is written by its caller. Further ones are left to the flusher, which
// coalesces them.
func TestOnlyALoneCallIsWrittenInline(t *testing.T) {
	t.Parallel()
	l, there := linkWithoutFlusher(t)
	if mustCall(t, l, []byte("first")); len(l.wake) > 0 {
		t.Error("a lone call has woken the flusher")
	}
	if mustCall(t, l, []byte("second")); len(l.wake) == 0 {
		t.Error("the second call has not woken the flusher")
	}
	l.conn.Close()
	if got, _ := readAll(there, l.opt.MaxFrame); len(got) != 1 || string(got[0].body) != "first" {
		t.Errorf("the other end has got %v", got)
	}
}

// A caller does not wait for a peer that does not read. The flusher writes the rest of the
// caller's frame, and then what was queued behind it.
func TestFlusherFinishesAnInlineWrite(t *testing.T) {
	t.Parallel()
	l, there := linkWithoutFlusher(t)
	body := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, maxInlineBody) }
	sent := 0
	for ; len(l.wake) == 0; sent++ {
		l.mu.calls.removeAll() // so that the next call is alone
		mustCall(t, l, body(sent))
	}
	mustCall(t, l, body(sent))
	sent++
	l.drain()
	var flusher sync.WaitGroup
	flusher.Go(l.flush)
	got, _ := readAll(there, l.opt.MaxFrame)
	flusher.Wait()
	if len(got) != sent {
		t.Fatalf("%d of %d frames have arrived; the link ended with: %v", len(got), sent, l.failure())
	}
	for i, f := range got {
		if !bytes.Equal(f.body, body(i)) {
			t.Errorf("frame %d has another body", i)
		}
	}
}
