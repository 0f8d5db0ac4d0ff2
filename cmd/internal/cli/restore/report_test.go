package restore

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// restoreRecords restores a file of some records, and returns what the command prints.
func restoreRecords(t *testing.T, o options, records string) (string, error) {
	file := filepath.Join(t.TempDir(), "dump.rdb")
	if err := os.WriteFile(file, []byte("REDIS0009"+records+"\xff"+strings.Repeat("\x00", 8)), 0o600); err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	o.nodeIsNamed = true
	err := run(t.Context(), o, file, &stderr)
	return stderr.String(), err
}

func TestModuleDataAreNamed(t *testing.T) {
	t.Parallel()
	for _, dryRun := range []bool{true, false} {
		o := options{node: connect.Flags{Node: startOtherServer(t)}, dryRun: dryRun}
		out, err := restoreRecords(t, o, "\xf7\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x02\x07\x00")
		if err != nil || !strings.Contains(out, "left out: data of a Redis module (ReJSON-RL)") {
			t.Errorf("%v\n%s", err, out)
		}
	}
}

// One writer meets a final error while the key of the other is in flight. The slots of a and b give them
// different writers.
func TestStoppedRestoreCountsKeysInFlight(t *testing.T) {
	t.Parallel()
	for want, answer := range map[string]func(redcon.Conn){
		`\n +restored +1 key`:         func(c redcon.Conn) { c.WriteString("OK") },
		`\n +perhaps restored +1 key`: func(c redcon.Conn) { c.Close() },
	} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var server sync.WaitGroup
		inFlight := make(chan struct{})
		arrived := sync.OnceFunc(func() { close(inFlight) })
		server.Go(func() {
			redcon.Serve(ln, func(conn redcon.Conn, cmd redcon.Command) {
				switch name := commandName(cmd.Args); {
				case name == "ping":
					conn.WriteString("OK")
				case name != "restore":
					conn.WriteError("ERR unknown command")
				case string(cmd.Args[1]) == "a":
					<-inFlight
					conn.WriteError("OOM the cluster is full")
				default:
					arrived()
					time.Sleep(100 * time.Millisecond) // a slow server
					answer(conn)
				}
			}, nil, nil)
		})
		out, err := restoreRecords(t, options{node: connect.Flags{Node: ln.Addr().String()}}, "\x00\x01a\x01v\x00\x01b\x01v")
		if err == nil || !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("want %s, got %v\n%s", want, err, out)
		}
		ln.Close()
		server.Wait()
	}
}
