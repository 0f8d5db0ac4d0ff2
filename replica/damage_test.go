package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/damage"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/storagetest"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// damaged restarts g with an empty cache, after one bit of each of the rows was changed.
func damaged(t rapid.TB, fs vfs.FS, g *rig, rows ...[]byte) *rig {
	t.Helper()
	g.close()
	for i, row := range rows {
		if err := storagetest.Damage(fs, "data", row, 7+i); err != nil {
			t.Fatal(err)
		}
	}
	return startRig(t, storage.Options{FS: fs}, Options{})
}

func rowOf(k wire.Key) []byte { return rowkey.AppendCell(nil, k.Slot, k.DB, k.Key) }

// A damaged row fails its reads and writes, is reported once, and does not affect other rows.
func TestDamagedRowIsNotAbsent(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	f := newForeign(7, 0)
	f.put(t, "theirs")
	k, other := inSlot(5, 1), inSlot(5, 2)
	if _, err := g.update(put(k, "v"), put(other, "w")); err != nil {
		t.Fatal(err)
	}
	g = damaged(t, fs, g, rowOf(k))
	defer func() { g.close() }()
	ctx := context.Background()
	_, errGet := g.Get(k)
	_, errHeld := g.GetWithHints(k)
	_, errScan := g.Scan(ctx, wire.ScanRequest{First: 5, Last: 5})
	counted, errCount := g.Count(ctx, wire.CountRequest{Ranges: []wire.SlotRange{{First: 5, Last: 5}}, Now: g.now()})
	ops, err := g.update(put(k, "new"), incr(k, 1), put(other, "new"))
	errApply := g.apply(wire.KeyedCell{Key: k, Cell: f.cell})
	_, errDrop := g.drop("", wire.KeyedCell{Key: k, Cell: f.cell})
	for what, err := range map[string]error{
		"get": errGet, "held": errHeld, "scan": errScan, "put": ops[0].Err, "incr": ops[1].Err,
		"apply": errApply, "drop": errDrop,
	} {
		if !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), `"k1"`) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if errCount != nil || counted[0].Live != 2 { // the count needs no rows
		t.Errorf("counted %+v, %v", counted, errCount)
	}
	if err != nil || ops[2].Err != nil || g.value(other) != "new" {
		t.Errorf("its neighbour: %v, %v", err, ops[2].Err)
	}
	if l, err := g.List(ctx, 5, 1<<merkle.LeavesPerSlot-1, nil, 0); err != nil || len(l.Items) != 1 {
		t.Errorf("listed %+v, %v", l, err)
	}
	if s := g.Damage().Stats(); s != (damage.Stats{Found: 1, Now: 1}) || !g.Damage().InSlot(5) || g.Damage().InSlot(6) {
		t.Errorf("%+v", s)
	}
	if a := g.store.Actor(); a.Inc != 0 {
		t.Errorf("nothing is lost yet, and it goes on as %v", a)
	}
	if _, err := g.Repair(ctx, []SlotRepair{{Slot: 5, Cells: []wire.KeyedCell{{Key: k, Cell: f.cell}}, Read: time.Now()}}); err != nil || g.value(k) != "theirs" {
		t.Errorf("mended: %v", err)
	}
	if s := g.Damage().Stats(); s != (damage.Stats{Found: 1, Mended: 1}) || g.Damage().InSlot(5) {
		t.Errorf("%+v", s)
	}
	g.checkTree()
}

// A scan does not skip a slot just because all of its readable keys have expired.
func TestScanDoesNotSkipDamagedSlot(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	k := inSlot(5, 1)
	expired := put(inSlot(5, 2), "v")
	changeOf(expired).Expiry = 1
	if _, err := g.update(put(k, "v"), expired); err != nil {
		t.Fatal(err)
	}
	g = damaged(t, fs, g, rowOf(k))
	defer g.close()
	for sure := false; !sure; time.Sleep(time.Millisecond) { // until the slot has been recounted
		_, sure = g.Keys(5, 0, g.now(), 0)
	}
	if p, err := g.Scan(t.Context(), wire.ScanRequest{First: 5, Last: 5, DBs: wire.OnlyDB(0), Live: g.now()}); !errors.Is(err, storage.ErrDamaged) {
		t.Errorf("a scan finds %d keys, %v", len(p.Cells), err)
	}
	f := newForeign(7, 0)
	f.put(t, "theirs")
	if _, err := g.Repair(t.Context(), []SlotRepair{{Slot: 5, Cells: []wire.KeyedCell{{Key: k, Cell: f.cell}}, Read: time.Now()}}); err != nil {
		t.Error(err)
	}
}

// No dot is used twice, whatever the other owners hold of the damaged cell. Increments come
// back as far as the other owners know them.
func TestRepairedRowsMintNewDots(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		fs := vfs.NewMem()
		g := startRig(t, storage.Options{FS: fs}, Options{})
		defer func() { g.close() }()
		k := inSlot(5, 1)
		used := map[vclock.Dot]bool{}
		write := func(what string) *version.Cell {
			u := put(k, what)
			if rapid.Bool().Draw(t, what+" counts") {
				u = incr(k, 1)
			}
			if c, err := g.Get(k); err == nil && changeOf(u).Kind == Incr && c != nil && g.value(k) != "(nil)" {
				u = put(k, what) // not a number
			}
			ops, err := g.update(u)
			if err != nil || ops[0].Err != nil {
				t.Fatal(err, ops[0].Err)
			}
			if changeOf(u).Kind == Put && used[ops[0].Dot] {
				t.Fatalf("%v is used again", ops[0].Dot)
			}
			used[ops[0].Dot] = true
			return ops[0].Next
		}
		var elsewhere *version.Cell // the cell as another owner has it
		for i := range rapid.IntRange(1, 4).Draw(t, "writes") {
			c := write(fmt.Sprint("before ", i))
			if rapid.Bool().Draw(t, "sent") {
				elsewhere = celltest.Merge(elsewhere, c)
			}
		}
		g = damaged(t, fs, g, rowOf(k))
		if _, err := g.Get(k); !storage.IsDamagedRow(err) {
			t.Fatal(err)
		}
		remedy := SlotRepair{Slot: 5, Read: time.Now(), Lost: []wire.Key{k}}
		if elsewhere != nil {
			remedy.Lost, remedy.Cells = nil, []wire.KeyedCell{{Key: k, Cell: elsewhere}}
		}
		if _, err := g.Repair(context.Background(), []SlotRepair{remedy}); err != nil {
			t.Fatal(err)
		}
		if _, err := g.Get(k); storage.IsDamagedRow(err) != (elsewhere == nil) {
			t.Fatal(err)
		}
		after := write("after")
		if merged := celltest.Merge(elsewhere, after); merged.Digest() != after.Digest() {
			t.Fatal("what came back was not seen by the write after it")
		}
		g.checkTree()
	})
}

// A lost cell fails reads until it is written again, and blocks nothing else.
func TestLostCell(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	k, other := inSlot(5, 1), inSlot(5, 2)
	if _, err := g.update(put(k, "v"), put(other, "w")); err != nil {
		t.Fatal(err)
	}
	g = damaged(t, fs, g, rowOf(k))
	defer func() { g.close() }()
	ctx := context.Background()
	if s := g.scrub(5); s.RowsDamaged != 1 || s.RowsRepaired != 0 {
		t.Fatalf("%+v", s)
	}
	if n, err := g.Repair(ctx, []SlotRepair{{Slot: 5, Lost: []wire.Key{k}, Read: time.Now()}}); n != 0 || err != nil {
		t.Fatal(n, err)
	}
	if _, err := g.Get(k); !storage.IsDamagedRow(err) {
		t.Errorf("read: %v", err)
	}
	page, err := g.Scan(ctx, wire.ScanRequest{First: 5, Last: 5})
	n, errCount := g.Count(ctx, wire.CountRequest{Ranges: []wire.SlotRange{{First: 5, Last: 5}}, Now: g.now()})
	if err != nil || errCount != nil || len(page.Cells) != 1 || n[0].Live != 1 {
		t.Errorf("%d cells, %v; %d keys, %v", len(page.Cells), err, n, errCount)
	}
	if s := g.Damage().Stats(); s != (damage.Stats{Found: 1, Lost: 1}) || g.Damage().InSlot(5) {
		t.Errorf("%+v", s)
	}
	g.checkTree()
	ops, err := g.update(put(k, "new"))
	if err != nil || ops[0].Err != nil || g.value(k) != "new" || ops[0].Dot.Actor.Inc == 0 {
		t.Errorf("written anew: %+v, %v", ops[0], err)
	}
	if s := g.Damage().Stats(); s != (damage.Stats{Found: 1}) {
		t.Errorf("%+v", s)
	}
	g.checkTree()
	g = damaged(t, fs, g, rowOf(k))
	if ops, err := g.update(put(k, "again")); err != nil || !storage.IsDamagedRow(ops[0].Err) {
		t.Errorf("once lost is not lost for ever: %+v, %v", ops[0], err)
	}
	g.scrub(5)
}

// A repair that was read too long ago is refused: tombstones may have been collected since.
func TestStaleRepairIsRefused(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	k := inSlot(5, 1)
	ops, err := g.update(put(k, "v"))
	if err != nil {
		t.Fatal(err)
	}
	g = damaged(t, fs, g, rowOf(k))
	defer g.close()
	old := SlotRepair{Slot: 5, Cells: []wire.KeyedCell{{Key: k, Cell: ops[0].Next}}, Read: time.Now().Add(-2 * wire.OpLifetime)}
	if n, err := g.Repair(context.Background(), []SlotRepair{old}); n != 0 || !errors.Is(err, ErrStale) {
		t.Errorf("%d mended, %v", n, err)
	}
	if _, err := g.Get(k); !storage.IsDamagedRow(err) {
		t.Errorf("read: %v", err)
	}
	g.scrub(5) // Scrub takes the cell out of its leaf
}

// A damaged hint is deleted, its owner is marked, and all other hints stay as they were,
// whether a start or a later access finds the damage.
func TestDamagedHintIsDropped(t *testing.T) {
	for _, found := range []string{"start", "read", "page", "write"} {
		t.Run(found, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := vfs.NewMem()
				g := startRig(t, storage.Options{FS: fs}, Options{CacheBytes: -1})
				defer func() { g.close() }()
				f := newForeign(7, 0)
				f.put(t, "v")
				k := keyOf(1)
				if err := g.hint("n2", false, wire.KeyedCell{Key: k, Cell: f.cell}, wire.KeyedCell{Key: keyOf(2), Cell: f.cell}); err != nil {
					t.Fatal(err)
				}
				row := rowkey.AppendHint(nil, "n2", k.Slot, k.DB, k.Key)
				if found == "start" {
					g = damaged(t, fs, g, row)
				} else {
					b := g.store.NewBatch()
					b.Set(row, []byte(strings.Repeat("x", len(f.cell.Bytes()))))
					if err := g.store.Write(b); err != nil {
						t.Fatal(err)
					}
				}
				switch found {
				case "read":
					if c, err := g.GetWithHints(k); c != nil || err != nil {
						t.Errorf("held: %v, %v", c, err)
					}
				case "page":
					if page, err := g.Hints(t.Context(), "n2", nil, 0); err != nil || len(page.Cells) != 1 {
						t.Errorf("%d hints, %v", len(page.Cells), err)
					}
				case "write": // without Apply's prefetch, after which the damaged hint may be dropped before the write
					done := make(chan error, 1)
					w, err := g.prepareApply(&ApplyBatch{For: "n2", Cells: []wire.KeyedCell{{Key: k, Cell: f.cell}}, Done: func(err error) { done <- err }})
					if err != nil {
						t.Fatal(err)
					}
					g.enqueue(w)
					if err := <-done; !storage.IsDamagedRow(err) {
						t.Errorf("hinted: %v", err)
					}
				}
				synctest.Wait()
				s := g.HintAccounts().Stats()
				want := int64(len(f.cell.Bytes()) + len(rowkey.AppendHint(nil, "n2", keyOf(2).Slot, 0, keyOf(2).Key)))
				if len(s) != 1 || s[0].Cells != 1 || s[0].Bytes != want || !s[0].Full || len(g.kept(t, "n2", 0)) != 1 {
					t.Errorf("%+v", s)
				}
				if d := g.Damage().Stats(); d != (damage.Stats{Found: 1, Hints: 1}) {
					t.Errorf("%+v", d)
				}
				if err := g.hint("n2", false, wire.KeyedCell{Key: k, Cell: f.cell}); err != nil || g.HintAccounts().Stats()[0].Cells != 2 {
					t.Errorf("hinted again: %v", err)
				}
			})
		})
	}
}

// TestUnreadableStoreRefusesWork: a replica that could not read the store at its start refuses all work.
func TestUnreadableStoreRefusesWork(t *testing.T) {
	s, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	r := New(Options{Store: s})
	b, wait := waited([]Update{put(keyOf(1), "v")})
	b.Ops[0].row = r.rowKey(&b.rows, nil, &b.Ops[0].Key)
	r.pushToLane(0, work{update: b, ops: 1})
	if err := r.Run(context.Background()); !errors.Is(err, storage.ErrClosed) {
		t.Errorf("Run: %v", err)
	}
	if err := wait(); !errors.Is(err, storage.ErrClosed) || !errors.Is(err, errNotApplied) {
		t.Errorf("what was queued: %v", err)
	}
}
