package admin

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/resp/topology"
)

// SHUTDOWN stops the process, and closes the connection without a reply. SAVE, BGSAVE and
// BGREWRITEAOF sync the disk, and report a failure.
func TestShutdownAndSave(t *testing.T) {
	stops, syncs := 0, 0
	var fails error
	s := serve(t, topology.PlainView, Options{Process: Process{
		Stop: func() { stops++ }, Sync: func() error { syncs++; return fails },
	}})
	s.now.Add(time.Minute.Milliseconds())
	s.expect(
		"SAVE", "+OK\r\n", "BGSAVE", "+Background saving started\r\n", "BGSAVE schedule", "+Background saving started\r\n",
		"BGREWRITEAOF", "+Background append only file rewriting started\r\n", "LASTSAVE", ":1700000060\r\n",
	)
	if syncs != 4 {
		t.Errorf("%d syncs", syncs)
	}
	s.now.Add(time.Minute.Milliseconds())
	fails = errors.New("open /var/lib/secret: permission denied")
	s.expect("SAVE", "-ERR this node could not carry out the command: see its log\r\n", "LASTSAVE", ":1700000060\r\n")
	if got := s.say("INFO persistence"); !strings.Contains(got, "rdb_last_bgsave_status:err\r\n") {
		t.Errorf("%s", got)
	}
	s.server.CloseHeldSockets() // else the connections stay open
	for _, line := range []string{"SHUTDOWN", "SHUTDOWN NOSAVE", "shutdown save now force"} {
		if got := s.say("PING", line, "PING"); got != "+PONG\r\n" {
			t.Errorf("%s: %q", line, got)
		}
	}
	if stops != 3 {
		t.Errorf("%d stops", stops)
	}
}
