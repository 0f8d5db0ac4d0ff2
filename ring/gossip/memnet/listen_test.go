package memnet

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, low, high)
		a, b := n.Host("a", "127.0.0.1"), n.Host("b", "127.0.0.2")
		dial := func() (net.Conn, error) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			return a.Dial(ctx, "127.0.0.2:1")
		}
		if _, err := dial(); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("got %v from nobody", err)
		}
		l, err := b.Listen("127.0.0.2:1")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.Listen("127.0.0.2:1"); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("got %v for a second listener", err)
		}
		n.CutOneWay("b", "a")
		start := time.Now()
		_, err = dial()
		if ne, ok := err.(net.Error); !ok || !ne.Timeout() || time.Since(start) != 10*time.Second {
			t.Errorf("got %v through a cut after %v", err, time.Since(start))
		}
		time.AfterFunc(time.Second, func() { n.Heal() })
		c, err := dial()
		if err != nil {
			t.Fatal(err)
		}
		l.Close() // the stream was not accepted
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("got %v of a closed listener", err)
		}
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("got %v from a closed listener", err)
		}
		c.Close()
	})
}

func TestFullWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, near, far := pair(t, New(1, low, high))
		near.SetWriteDeadline(time.Now().Add(time.Second))
		if k, err := near.Write(bytes.Repeat([]byte("x"), 3*window)); k != window || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d, %v", k, err)
		}
		near.Close()
		far.Close()
	})
}

// A crash behind a cut is silent until the cut heals.
func TestCrashBehindACut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, low, high)
		_, b, near, _ := pair(t, n)
		n.Cut("a", "b")
		b.Kill(false)
		near.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := near.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v through the cut", err)
		}
		near.SetReadDeadline(time.Time{})
		time.AfterFunc(time.Second, func() { n.Heal("b", "a") })
		if _, err := near.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("got %v after the cut", err)
		}
		near.Close()
	})
}

// Packets beyond a transport's queue are dropped. A dial that waits behind a cut ends with its
// transport.
func TestTransport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, low, high)
		a, err := n.Host("a", "127.0.0.1").Gossip("127.0.0.1:7000")
		if err != nil {
			t.Fatal(err)
		}
		b, err := n.Host("b", "127.0.0.2").Gossip("127.0.0.2:7000")
		if err != nil {
			t.Fatal(err)
		}
		if ip, port, err := b.FinalAdvertiseAddr("", 0); ip.String() != "127.0.0.2" || port != 7000 || err != nil {
			t.Errorf("advertises %v %d %v", ip, port, err)
		}
		for range 2 * packetBuffer {
			if _, err := a.WriteTo([]byte("hello"), b.Addr()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		if got := len(b.PacketCh()); got != packetBuffer {
			t.Errorf("%d packets wait", got)
		}
		if p := <-b.PacketCh(); string(p.Buf) != "hello" || p.From.String() != a.Addr() {
			t.Errorf("got %q from %v", p.Buf, p.From)
		}
		n.Cut("a", "b")
		time.AfterFunc(time.Second, func() { a.Shutdown() })
		start := time.Now()
		if _, err := a.DialTimeout("127.0.0.2:7000", time.Hour); err == nil || time.Since(start) != time.Second {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
		if _, err := a.WriteTo([]byte("x"), b.Addr()); !errors.Is(err, net.ErrClosed) {
			t.Errorf("got %v from a closed transport", err)
		}
		b.Shutdown()
	})
}
