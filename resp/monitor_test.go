package resp

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestMonitorFromItsReplyOn: a client that has the reply to MONITOR sees every later command.
func TestMonitorFromItsReplyOn(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "ours.sock"))
	if err != nil {
		t.Fatal(err)
	}
	s := newFake(t, 1, Options{Now: time.Now}).nodes[0].server
	serveUntilEnd(t, s, ln, PlainView)
	dial := func() *talker {
		c, err := net.Dial("unix", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return newTalker(t, c)
	}
	monitor, other := dial(), dial()
	s.Monitors.mu.Lock() // the client cannot become a monitor yet
	monitor.Write([]byte("MONITOR\r\n"))
	monitor.SetDeadline(time.Now().Add(50 * time.Millisecond))
	early, _ := monitor.r.Peek(1)
	s.Monitors.mu.Unlock()
	if len(early) > 0 {
		t.Error("it has its reply, and would miss what is asked now")
	}
	monitor.SetDeadline(time.Now().Add(10 * time.Second))
	if got := monitor.hear(); got != "+OK\r\n" {
		t.Fatalf("MONITOR answers %q", got)
	}
	other.say("ECHO x")
	if got := monitor.hear(); !strings.Contains(got, `"ECHO" "x"`) {
		t.Errorf("it shows %q", got)
	}
}
