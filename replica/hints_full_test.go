package replica

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// TestHintLimit: beyond the bound, a batch of hints is refused as a whole, unless it must be
// kept. The owner is marked until it has been compared, even after a restart.
func TestHintLimit(t *testing.T) {
	fs, o := vfs.NewMem(), Options{HintLimit: 2000, Lanes: 2}
	g := startRig(t, storage.Options{FS: fs}, o)
	f := newForeign(7, 0)
	f.put(t, string(make([]byte, 900)))
	full := func(owner string) bool {
		for _, s := range g.HintAccounts().Stats() {
			if s.Owner == owner {
				return s.Full
			}
		}
		return false
	}
	stored := 0
	var err error
	for ; err == nil; stored++ {
		err = g.hint("n2", false, wire.KeyedCell{Key: keyOf(stored), Cell: f.cell})
	}
	if stored--; !errors.Is(err, hint.ErrFull) || stored != 3 || !full("n2") {
		t.Fatalf("%d hints of 900 bytes are below 2000; then %v, marked: %v", stored, err, full("n2"))
	}
	if r := g.ask(peer.KindHint, appendHint(nil, "n2", false, []wire.KeyedCell{{Key: keyOf(7), Cell: f.cell}, {Key: keyOf(8), Cell: f.cell}})); r.code != peer.CodeHintsFull {
		t.Errorf("a peer is told %d %q", r.code, r.err)
	}
	if g.PendingHints(keyOf(7))+g.PendingHints(keyOf(8)) > 0 {
		t.Error("a refused hint is there")
	}
	if r := g.ask(peer.KindHint, appendHint(nil, "n2", true, []wire.KeyedCell{{Key: keyOf(9), Cell: f.cell}})); r.err != "" || g.PendingHints(keyOf(9)) != 1 {
		t.Errorf("a hint that must be kept: %d %q", r.code, r.err)
	}
	if err := g.hint("n3", false, wire.KeyedCell{Key: keyOf(7), Cell: f.cell}); err != nil || full("n3") {
		t.Errorf("another owner's hint: %v", err)
	}
	g.close()
	g = startRig(t, storage.Options{FS: fs}, o)
	if !full("n2") || full("n3") {
		t.Errorf("after a restart, marked: %v %v", full("n2"), full("n3"))
	}
	if err := g.hint("n2", false, wire.KeyedCell{Key: keyOf(7), Cell: f.cell}); !errors.Is(err, hint.ErrFull) {
		t.Errorf("after a restart: %v", err)
	}
	if n, err := g.drop("n2", g.kept(t, "n2", 0)...); n != 4 || err != nil {
		t.Fatalf("%d dropped, %v", n, err)
	}
	if err := g.hint("n2", false, wire.KeyedCell{Key: keyOf(7), Cell: f.cell}); err != nil || !full("n2") {
		t.Errorf("with room again: %v, marked: %v", err, full("n2"))
	}
	g.HintAccounts().ClearFull("n2")
	if full("n2") {
		t.Error("still marked")
	}
	g.close()
	g = startRig(t, storage.Options{FS: fs}, o)
	if full("n2") {
		t.Error("marked again after a restart")
	}
	g.close()
}

// TestDamagedHint: a hint that cannot be read does not affect the others, but its owner has
// to be compared.
func TestDamagedHint(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	f := newForeign(7, 0)
	f.put(t, "v")
	if err := g.hint("n2", false, wire.KeyedCell{Key: keyOf(1), Cell: f.cell}, wire.KeyedCell{Key: keyOf(2), Cell: f.cell}); err != nil {
		t.Fatal(err)
	}
	k := keyOf(1)
	b := g.store.NewBatch()
	b.Set(rowkey.AppendHint(nil, "n2", k.Slot, k.DB, k.Key), []byte("damaged"))
	if c, err := g.store.Apply(b, false); err != nil || c.Wait() != nil {
		t.Fatal(err)
	}
	g.close()
	for range 2 { // the second start finds no damage, only the mark
		g = startRig(t, storage.Options{FS: fs}, Options{})
		s := g.HintAccounts().Stats()
		if len(s) != 1 || s[0].Cells != 1 || !s[0].Full || len(g.kept(t, "n2", 0)) != 1 {
			t.Errorf("%+v", s)
		}
		g.close()
	}
}

// A replica starts with a damaged hint although its disk has no room to delete it, and drops it once there is some.
func TestDamagedHintOnSpentDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &faultyFS{FS: vfs.NewMem()}
		fs.free.Store(1 << 30)
		so, k := storage.Options{FS: fs, MinFreeBytes: 100 << 20}, keyOf(1)
		g := startRig(t, so, Options{})
		b := g.store.NewBatch()
		b.Set(rowkey.AppendHint(nil, "n2", k.Slot, k.DB, k.Key), []byte("damaged"))
		if err := g.store.Write(b); err != nil {
			t.Fatal(err)
		}
		g.close()
		fs.free.Store(20 << 20)
		g = startRig(t, so, Options{})
		defer g.close()
		for range 3 { // as hinted handoff does
			g.kept(t, "n2", 0)
			time.Sleep(time.Second)
		}
		if s := g.HintAccounts().Stats(); len(s) != 1 || s[0].Cells != 1 || !s[0].Full {
			t.Errorf("without room: %+v", s)
		}
		fs.free.Store(1 << 30)
		time.Sleep(5 * time.Second)
		if s := g.HintAccounts().Stats(); len(s) != 1 || s[0].Cells != 0 || s[0].Bytes != 0 || !s[0].Full {
			t.Errorf("with room: %+v", s)
		}
		if d := g.Damage().Stats(); d.Found != 1 || d.Hints != 1 {
			t.Errorf("%+v", d)
		}
	})
}

// With a limit on the live data, hints take a small share of it, and lose the values of keys that
// are deleted meanwhile.
func TestHintsKeepTheDiskBudget(t *testing.T) {
	t.Parallel()
	const valueBytes, dataLimit = 1000, 16_000
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	g.store.SetDataLimit(dataLimit)
	f := newForeign(7, 0)
	f.put(t, string(make([]byte, valueBytes)))
	hintKey := func(owner string, key int) error {
		return g.hint(owner, false, wire.KeyedCell{Key: keyOf(key), Cell: f.cell})
	}
	if err := errors.Join(hintKey("n2", 1), hintKey("n3", 1)); err != nil {
		t.Fatal(err)
	}
	if err := hintKey("n2", 2); !errors.Is(err, hint.ErrFull) {
		t.Fatalf("a hint beyond the share: %v", err)
	}
	deleted, _, _, err := f.cell.Put(f.mint(), version.Write{Tombstone: true})
	if err == nil {
		err = g.apply(wire.KeyedCell{Key: keyOf(1), Cell: deleted}, wire.KeyedCell{Key: keyOf(3), Cell: deleted})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, owner := range []string{"n2", "n3"} {
		if kept := g.kept(t, owner, 0); len(kept) != 1 || kept[0].Cell.Digest() != deleted.Digest() {
			t.Errorf("the hints for %s are %v, want only the tombstone", owner, kept)
		}
	}
	if err := hintKey("n2", 2); err != nil {
		t.Errorf("with room again: %v", err)
	}
}
