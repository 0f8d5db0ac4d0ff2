package node

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/fencing"
	"github.com/dynaring/dynaring/storage"
)

// starts returns the starts that a data directory remembers.
func starts(t *testing.T, fs vfs.FS, dir string) fencing.History {
	t.Helper()
	var r fencing.Record
	err := storage.Inspect(storage.Options{Dir: dir, FS: fs}, func(v storage.View) error {
		b, err := v.GetMeta("node/starts")
		if err != nil {
			return err
		}
		r, err = fencing.DecodeRecord(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return r.Starts
}

// Failed starts, which no other node has heard of, do not displace the starts that the members
// know: a supervisor may retry a thousand times. Otherwise the directory would look like a
// stale copy.
func TestFailedStartsLeaveNoTrace(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Name, cfg.DataDir, cfg.MinFreeDisk, cfg.HTTPAddr = "n1", "data", 0, config.HTTPOff
	for _, addr := range []*string{&cfg.Addr, &cfg.ClusterAddr, &cfg.PeerAddr, &cfg.GossipAddr} {
		*addr = "127.0.0.1:0"
	}
	deps := Deps{FS: vfs.NewMem()}
	n, err := New(t.Context(), cfg, deps, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	time.AfterFunc(0, func() { await(ctx, n.ready); stop() })
	if err := n.Run(ctx); err != nil {
		t.Fatal(err)
	}
	before := starts(t, deps.FS, cfg.DataDir)
	if len(before) != 1 {
		t.Fatalf("%d starts", len(before))
	}

	wrong := cfg
	wrong.N, wrong.Explicit = 5, map[string]bool{"n": true}
	if _, err := New(t.Context(), wrong, deps, nil); err == nil {
		t.Fatal("it starts with another --n")
	}
	if after := starts(t, deps.FS, cfg.DataDir); len(after) != 1 {
		t.Errorf("after a start with a wrong --n the directory remembers %d starts", len(after))
	}
}
