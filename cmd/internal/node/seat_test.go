package node

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/ring/fencing"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
)

// starts returns the starts that a data directory remembers.
func starts(t *testing.T, fs vfs.FS, dir string) fencing.History {
	t.Helper()
	var r fencing.Record
	err := storage.Look(storage.Options{Dir: dir, FS: fs}, func(v storage.View) error {
		b, err := v.GetMeta(recordKey)
		if err != nil {
			return err
		}
		r, err = fencing.DecodeRecord(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return r.Past
}

// Starts that fail, of which no other node has heard, take no place of those that the others know: a
// supervisor may try a thousand times. Otherwise the directory would look like an old copy.
func TestFailedStartsLeaveNoTrace(t *testing.T) {
	t.Parallel()
	cfg := DefaultConfig()
	cfg.Name, cfg.DataDir, cfg.MinFreeDisk, cfg.HTTPAddr = "n1", "data", 0, HTTPOff
	for _, addr := range []*string{&cfg.Addr, &cfg.ClusterAddr, &cfg.PeerAddr, &cfg.GossipAddr} {
		*addr = "127.0.0.1:0"
	}
	deps := Deps{FS: vfs.NewMem()}
	n, err := NewWith(t.Context(), cfg, deps, nil)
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
	if _, err := NewWith(t.Context(), wrong, deps, nil); err == nil {
		t.Fatal("it starts with another --n")
	}
	if after := starts(t, deps.FS, cfg.DataDir); len(after) != 1 {
		t.Errorf("after a start with a wrong --n the directory remembers %d starts", len(after))
	}
}

// A node that has ended, and was started at another address soon after its last start, is no copy.
func TestRuns(t *testing.T) {
	t.Parallel()
	const actor, earlier, next = 7, 2, 3
	for _, c := range []struct {
		what  string
		start uint64 // that gossip knows
		alive bool
		known time.Duration
		want  bool
	}{
		{"the earlier one is alive", earlier, true, time.Hour, true},
		{"the earlier one has ended", earlier, false, time.Second, false},
		{"gossip has not heard of either", 1, true, time.Second, true},
		{"gossip never heard of either", 1, true, time.Hour, false},
		{"gossip knows the next one already", next, true, time.Second, false},
		{"the next one was alive", next, false, time.Second, true},
	} {
		v := &gossip.View{
			Members: map[string]gossip.Meta{"n1": {Name: "n1", Actor: actor, Start: c.start}, "n2": {Name: "n2", Actor: 8, Start: next}},
			Alive:   map[string]bool{"n1": c.alive, "n2": true},
		}
		if got := runs(v, actor, earlier, next, c.known); got != c.want {
			t.Errorf("%s: it runs: %v", c.what, got)
		}
	}
}
