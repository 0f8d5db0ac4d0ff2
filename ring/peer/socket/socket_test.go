//go:build unix

package socket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// connect returns both ends of a TCP connection.
func connect(t *testing.T) (here, there *net.TCPConn) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if there, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { there.Close() })
	if here, err = ln.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { here.Close() })
	return here, there
}

// await waits until cond holds.
func await(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("still waiting for %s", what)
		}
	}
}

func TestTryWriteStopsAtAFullSocket(t *testing.T) {
	t.Parallel()
	here, there := connect(t)
	here.SetWriteDeadline(time.Unix(1, 0))
	chunk := make([]byte, 100_000)
	random, w := rand.NewChaCha8([32]byte{}), NewWriter(here)
	var written []byte
	for n := 1; n > 0; written = append(written, chunk[:n]...) {
		random.Read(chunk)
		var err error
		if n, err = w.TryWrite(chunk); err != nil {
			t.Fatal(err)
		}
	}
	here.CloseWrite()
	got, err := io.ReadAll(NewReader(there))
	if err != nil || len(got) == 0 || !bytes.Equal(got, written) {
		t.Errorf("read %d bytes, %v; want the %d that were written", len(got), err, len(written))
	}
}

func TestReadEndsWithTheConnection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end  func(here, there *net.TCPConn)
		want error
	}{
		"deadline":     {func(here, _ *net.TCPConn) { here.SetReadDeadline(time.Now()) }, os.ErrDeadlineExceeded},
		"closed here":  {func(here, _ *net.TCPConn) { here.Close() }, net.ErrClosed},
		"closed there": {func(_, there *net.TCPConn) { there.Close() }, io.EOF},
		"reset":        {func(_, there *net.TCPConn) { there.SetLinger(0); there.Close() }, syscall.ECONNRESET},
	} {
		here, there := connect(t)
		go c.end(here, there)
		if n, err := NewReader(here).Read(make([]byte, 1)); n != 0 || !errors.Is(err, c.want) {
			t.Errorf("%s: read %d bytes, %v; want %v", name, n, err, c.want)
		}
	}
}

func TestTryWriteFailsOnAClosedConnection(t *testing.T) {
	t.Parallel()
	here, there := connect(t)
	w := NewWriter(here)
	there.Close()
	await(t, "an error", func() bool { _, err := w.TryWrite([]byte("x")); return err != nil })
	here.Close()
	if _, err := w.TryWrite([]byte("x")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestPeekSeesInputBeforeItsEnd(t *testing.T) {
	t.Parallel()
	here, there := connect(t)
	if hasInput, hungUp := Peek(here); hasInput || hungUp {
		t.Errorf("idle: has input %v, hung up %v", hasInput, hungUp)
	}
	there.Write([]byte("x"))
	there.Close()
	await(t, "input", func() bool { hasInput, hungUp := Peek(here); return hasInput && !hungUp })
	if n, err := NewReader(here).Read(make([]byte, 2)); n != 1 {
		t.Fatalf("read %d bytes, %v", n, err)
	}
	await(t, "the end", func() bool { hasInput, hungUp := Peek(here); return !hasInput && hungUp })
}

func TestWithoutAFileDescriptor(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	w := NewWriter(here)
	if n, err := w.TryWrite([]byte("x")); n != 0 || err != nil || w.Usable() {
		t.Errorf("wrote %d bytes, %v; usable: %v", n, err, w.Usable())
	}
	go func() {
		there.Write([]byte("hello"))
		there.Close()
	}()
	if got, err := io.ReadAll(NewReader(here)); string(got) != "hello" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
}

// Bytes and a FIN that have arrived together raise only one edge at the poller.
func TestStreamSeesTheEndBehindBytes(t *testing.T) {
	t.Parallel()
	for range 200 {
		here, there := connect(t)
		here.SetReadDeadline(time.Now().Add(time.Minute))
		go func() {
			Cork(there)
			there.Write([]byte("PING"))
			there.CloseWrite()
		}()
		buf, got := make([]byte, 100), 0
		err := NewReader(here).Stream(func() []byte { return buf }, func(n int) Next {
			got += n
			return AwaitInput
		})
		if got != 4 || err != io.EOF {
			t.Fatalf("read %d bytes, then %v", got, err)
		}
		here.Close()
		there.Close()
	}
}

// No bytes are overlooked, whether they arrive during the read, the handler or the wait.
func TestStreamMissesNoInput(t *testing.T) {
	t.Parallel()
	const rounds = 2000
	here, there := connect(t)
	here.SetReadDeadline(time.Now().Add(time.Minute))
	go func() {
		for range rounds {
			there.Write([]byte("abc"))
			there.Write([]byte("d"))
			there.Read(make([]byte, 1))
		}
	}()
	buf, got := make([]byte, 2), 0
	err := NewReader(here).Stream(func() []byte { return buf }, func(n int) Next {
		if got += n; got == 4*rounds {
			return Stop
		} else if got%4 == 0 {
			here.Write([]byte("+"))
		}
		return AwaitInput
	})
	if err != nil {
		t.Errorf("after %d bytes: %v", got, err)
	}
}

func TestCloseDoesNotWaitForTheHandler(t *testing.T) {
	t.Parallel()
	here, there := connect(t)
	there.Write([]byte("x"))
	r, buf := NewReader(here), make([]byte, 100)
	err := r.Stream(func() []byte { return buf }, func(int) Next {
		r.Close()
		if _, err := there.Read(buf); err != io.EOF {
			t.Errorf("the other end reads %v", err)
		}
		return AwaitInput
	})
	if !errors.Is(err, net.ErrClosed) || !errors.Is(here.Close(), net.ErrClosed) {
		t.Errorf("Stream has returned %v, or left the connection open", err)
	}
}
