package serve

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/identity"
)

// A node that restarts within its process keeps the settings that were reloaded since its first
// start.
func TestReloadLasts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "node.toml")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("max-clients = 70\n")
	c := config.Default()
	c.Name, c.DataDir, c.Version, c.MinFreeDisk = "n1", filepath.Join(dir, "data"), "v1", 0
	for _, addr := range []*string{&c.Addr, &c.ClusterAddr, &c.PeerAddr, &c.GossipAddr} {
		*addr = "127.0.0.1:0"
	}
	c.HTTPAddr = config.HTTPOff
	r := &reloader{args: []string{"--config", file}, log: slog.New(slog.DiscardHandler), last: c}
	starts := 0
	err := r.runWithRestarts(t.Context(), func() (err error) {
		if starts++; starts == 2 {
			if r.last.MaxClients != 70 || r.last.Version != "v1" {
				t.Errorf("it starts again with %d clients and version %q", r.last.MaxClients, r.last.Version)
			}
			return nil
		}
		if r.node, err = node.New(t.Context(), c, node.Deps{}, nil); err != nil {
			return err
		}
		r.reload()
		if err := r.node.Close(); err != nil {
			return err
		}
		return &identity.OutdatedError{Name: "n1"}
	})
	if err != nil || starts != 2 {
		t.Errorf("%d starts, %v", starts, err)
	}
}

// A node that is told to stop when it is about to start again has stopped cleanly.
func TestStopBeforeStartingAgain(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	r := &reloader{log: slog.New(slog.DiscardHandler)}
	err := r.runWithRestarts(ctx, func() error {
		stop()
		return &identity.OutdatedError{Name: "n1"}
	})
	if err != nil {
		t.Error(err)
	}
}
