package node

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/nodetest"
	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/storage"
)

// launcher opens nodes on disks in memory. With a log they recover from a panic; without, it ends the test.
func launcher(log *slog.Logger) nodetest.Launcher[*Node] {
	return func(ctx context.Context, cfg config.Config) (*Node, error) {
		return New(ctx, cfg, Deps{FS: vfs.NewMem(), CrashOnPanic: log == nil}, log)
	}
}

// runServing runs a node with the default settings until the test ends, and returns it when it serves clients.
func runServing(t *testing.T) (*Node, fidelity.Dial) {
	return launcher(nil).Serve(t, nodetest.Config())
}

// By the time the connection of a client that sent SHUTDOWN closes, another node can open the
// directory.
func TestShutdownEndsLast(t *testing.T) {
	t.Parallel()
	n, dial := runServing(t)
	var conns [2]net.Conn
	for i := range conns {
		c, err := dial()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(time.Minute))
		io.WriteString(c, "PING\r\n")
		if _, err := io.ReadFull(c, make([]byte, len("+PONG\r\n"))); err != nil {
			t.Fatal(err)
		}
		conns[i] = c
	}
	io.WriteString(conns[0], "SHUTDOWN\r\n") // the other connection is busy, and so delays the stop for a moment
	if rest, err := io.ReadAll(conns[0]); len(rest) > 0 || err != nil {
		t.Fatalf("SHUTDOWN answers %q, %v", rest, err)
	}
	next, err := storage.Open(storage.Options{Dir: n.cfg.DataDir, FS: n.deps.FS})
	if err != nil {
		t.Fatal(err)
	}
	if err := next.Close(); err != nil {
		t.Error(err)
	}
}

// Both ports for clients answer.
func TestBothPortsAnswer(t *testing.T) {
	n := launcher(nil).Run(t, nodetest.Config())
	for name, ln := range map[string]net.Listener{"plain": n.ports.Plain[0], "cluster": n.ports.Cluster[0]} {
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(name, err)
		}
		c.SetDeadline(time.Now().Add(10 * time.Second))
		if _, err := c.Write([]byte("PING\r\n")); err != nil {
			t.Error(name, err)
		}
		reply := make([]byte, 16)
		if k, err := c.Read(reply); err != nil || string(reply[:k]) != "+PONG\r\n" {
			t.Errorf("%s: %q, %v", name, reply[:k], err)
		}
		c.Close()
	}
}

// A node reports its own status, and exposes it in its metrics.
func TestStatus(t *testing.T) {
	n, _ := runServing(t)
	s := n.status.Local()
	got, err := status.DecodeRecord(s.Encode())
	if err != nil || got.Node != "n1" || got.Unsynced != 0 || got.Pending != 0 || len(got.Peers) != 0 || got.BackgroundShare <= 0 {
		t.Errorf("status %+v, %v", got, err)
	}
	resp, err := http.Get("http://" + n.ports.HTTP.Addr().String() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"dynaring_unstepped 0", "dynaring_background_share ", "dynaring_exchange_slots_total 0"} {
		if !strings.Contains(string(body), want) {
			t.Errorf("the metrics do not have %q", want)
		}
	}
}

// A stopping node is not ready, so that it gets no new clients. It is still healthy, so that no
// supervisor restarts it.
func TestStoppingIsNotReady(t *testing.T) {
	n := launcher(nil).Run(t, nodetest.Config())
	ask := func(path string) (int, string) {
		t.Helper()
		reply, err := http.Get("http://" + n.ports.HTTP.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer reply.Body.Close()
		body, err := io.ReadAll(reply.Body)
		if err != nil {
			t.Fatal(err)
		}
		return reply.StatusCode, string(body)
	}
	for n.health.Condition().Err() != nil {
		time.Sleep(time.Millisecond)
	}
	if code, body := ask("/ready"); code != http.StatusOK || !strings.Contains(body, `"status":"ok"`) {
		t.Errorf("while it serves: %d %s", code, body)
	}
	n.phase.Stopping.Store(true)
	if code, body := ask("/ready"); code != http.StatusServiceUnavailable || !strings.Contains(body, `"status":"stopping"`) {
		t.Errorf("while it stops: %d %s", code, body)
	}
	if code, _ := ask("/health"); code != http.StatusOK {
		t.Errorf("while it stops its health is %d", code)
	}
}
