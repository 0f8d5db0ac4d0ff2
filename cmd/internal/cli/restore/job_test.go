package restore

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// startOtherServer runs a fake server that knows none of dynaring's commands.
func startOtherServer(t *testing.T) (addr string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	t.Cleanup(func() { ln.Close(); server.Wait() })
	server.Go(func() {
		redcon.Serve(ln, func(conn redcon.Conn, cmd redcon.Command) {
			if name := commandName(cmd.Args); name == "ping" || name == "select" {
				conn.WriteString("OK")
			} else {
				conn.WriteError("ERR unknown command")
			}
		}, nil, nil)
	})
	return ln.Addr().String()
}

func TestAnotherProductMustBeNamed(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "empty.rdb")
	if err := os.WriteFile(file, []byte("REDIS0003\xff"), 0o600); err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	o := options{node: connect.Flags{Node: startOtherServer(t)}}
	if err := run(t.Context(), o, file, &stderr); err == nil || !strings.Contains(err.Error(), "is not dynaring") {
		t.Errorf("without -a: %v", err)
	}
	o.nodeIsNamed = true
	if err := run(t.Context(), o, file, &stderr); err != nil || !strings.Contains(stderr.String(), "NOT dynaring, at "+o.node.Node) {
		t.Errorf("with -a: %v\n%s", err, &stderr)
	}
}

func TestSignalIsAcknowledged(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	var stderr strings.Builder
	o := options{node: connect.Flags{Node: startOtherServer(t)}, nodeIsNamed: true}
	if err := run(ctx, o, os.DevNull, &stderr); !errors.Is(err, errInterrupted) || !strings.Contains(stderr.String(), "Stopping after") {
		t.Errorf("%v\n%s", err, &stderr)
	}
}
