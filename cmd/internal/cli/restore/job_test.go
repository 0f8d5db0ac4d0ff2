package restore

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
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

func emptyBackup(t *testing.T) (file string) {
	file = filepath.Join(t.TempDir(), "empty.rdb")
	if err := os.WriteFile(file, []byte("REDIS0003\xff"), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestAnotherProductMustBeNamed(t *testing.T) {
	t.Parallel()
	file := emptyBackup(t)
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

// The answer to a signal does not wait for the server. The test is not parallel, as the signal would end other runs too.
func TestSignalIsAcknowledged(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	output, stderr := io.Pipe()
	ended, file := make(chan error, 1), emptyBackup(t)
	go func() {
		ended <- run(t.Context(), options{node: connect.Flags{Node: silent.Addr().String()}, nodeIsNamed: true}, file, stderr)
		stderr.Close()
	}()
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	acknowledged := false
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "stopping, as asked") {
			acknowledged = errors.Join(silent.Close(), conn.Close()) == nil
		}
	}
	if err := <-ended; !errors.Is(err, errInterrupted) || !acknowledged {
		t.Errorf("acknowledged: %v, and then: %v", acknowledged, err)
	}
}
