package resp

import (
	"net"
	"strings"
	"testing"
	"time"
)

// TestMonitorFromItsReplyOn: a client that has the reply to MONITOR sees every later command.
func TestMonitorFromItsReplyOn(t *testing.T) {
	t.Parallel()
	l, n, stop := begin(t, Options{Now: time.Now})
	defer stop()
	ours, theirs := net.Pipe()
	l.conns <- beforeWrite{theirs, func() {
		if !n.server.Monitors.Active() {
			t.Error("the client gets its reply before it is a monitor, and would miss what is asked now")
		}
	}}
	monitor, other := newTalker(t, ours), newTalker(t, l.dial("127.0.0.1"))
	monitor.SetDeadline(time.Now().Add(10 * time.Second))
	monitor.Write([]byte("MONITOR\r\n"))
	if got := monitor.hear(); got != "+OK\r\n" {
		t.Fatalf("MONITOR answers %q", got)
	}
	other.say("ECHO x")
	if got := monitor.hear(); !strings.Contains(got, `"ECHO" "x"`) {
		t.Errorf("it shows %q", got)
	}
}

// beforeWrite is a connection that calls check before each write.
type beforeWrite struct {
	net.Conn
	check func()
}

func (c beforeWrite) Write(p []byte) (int, error) {
	c.check()
	return c.Conn.Write(p)
}
