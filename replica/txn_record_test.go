package replica

import (
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// record writes or deletes a commit record, and waits.
func (g *rig) record(b CommitRecordBatch) error {
	done := make(chan error, 1)
	b.Done = func(err error) { done <- err }
	g.CommitRecords().Write(&b)
	return <-done
}

// The holder of a large record leaves its coordinator more time, unless a failover waits.
func TestLargeRecordIsStaleLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startRig(t, storage.Options{FS: vfs.NewMem()}, Options{Lanes: 1})
		defer g.close()
		cells := []wire.KeyedCell{{Key: keyOf(1), Cell: newCell(t, strings.Repeat("a", slowestCommitRate))}}
		if err := g.record(CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: wire.TxnID{7}, Cells: cells}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(1500 * time.Millisecond)
		early, urgent := g.CommitRecords().ClaimStale(time.Second), g.CommitRecords().ClaimStale(-time.Second)
		time.Sleep(2500 * time.Millisecond)
		if late := g.CommitRecords().ClaimStale(time.Second); len(early) != 0 || len(urgent) != 1 || len(late) != 1 {
			t.Errorf("claimed early: %v, urgently: %v, late: %v", early, urgent, late)
		}
	})
}

// A commit record stays until it is deleted, also across a restart. While it exists, and for a
// while afterwards, no tombstone is collected in its slots.
func TestCommitRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		g := startRig(t, storage.Options{FS: fs}, Options{Lanes: 2})
		cells := []wire.KeyedCell{{Key: keyOf(1), Cell: newCell(t, "a")}, {Key: keyOf(2), Cell: newCell(t, "b")}}
		kept := wire.CommitRecord{ID: wire.TxnID{7}, Cells: cells}
		for range 2 { // the second one changes nothing
			if err := g.record(CommitRecordBatch{CommitRecord: kept}); err != nil {
				t.Fatal(err)
			}
		}
		if ids := g.CommitRecords().ClaimStale(time.Second); len(ids) > 0 || g.CommitRecords().Len() != 1 {
			t.Fatal("it is not stale yet", ids, g.CommitRecords().Len())
		}
		g.close()
		time.Sleep(time.Hour)
		g = startRig(t, storage.Options{FS: fs}, Options{Lanes: 1})
		defer g.close()
		time.Sleep(2 * pin.QuietPeriod)
		ok := slices.Equal(g.CommitRecords().ClaimStale(time.Second), []wire.TxnID{kept.ID})
		old, err := g.CommitRecords().Get(kept.ID)
		if err != nil || !ok || old.ID != kept.ID || len(old.Cells) != 2 || old.Cells[1].Cell.Digest() != cells[1].Cell.Digest() {
			t.Fatal(old, ok, err)
		}
		if len(g.CommitRecords().ClaimStale(time.Second)) > 0 {
			t.Error("it was claimed twice")
		}
		if a, other := g.inspect(t, keyOf(1)), g.inspect(t, keyOf(3)); !a.Hinted || other.Hinted || other.Recent {
			t.Error(a, other)
		}
		if err := g.record(CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: kept.ID}}); err != nil {
			t.Fatal(err)
		}
		if a := g.inspect(t, keyOf(2)); a.Hinted || !a.Recent || g.CommitRecords().Len() != 0 {
			t.Error("forgotten just now:", a, g.CommitRecords().Len())
		}
		if ids := g.CommitRecords().ClaimStale(0); len(ids) > 0 {
			t.Error("deleted, but found", ids)
		}
		time.Sleep(pin.QuietPeriod)
		if a := g.inspect(t, keyOf(2)); a.Recent {
			t.Error("forgotten long ago:", a)
		}
	})
}

// A record is either withdrawn or shown to recovery, never both, and no crash brings a withdrawn one back.
func TestCommitRecordIsWithdrawnOrRecovered(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	g := startRig(t, storage.Options{FS: fs, Durability: storage.Interval}, Options{})
	defer func() { g.close() }()
	const found, rewritten, recovered, backedUp, restarted, unknown, withdrawn = 200, 201, 202, 203, 204, 205, 206
	store := func(id byte) {
		r := wire.CommitRecord{ID: wire.TxnID{id}, Cells: []wire.KeyedCell{{Key: keyOf(1), Cell: newCell(t, "a")}}}
		if id == recovered {
			r.Mode = wire.RecordRecovered
		}
		if err := errors.Join(g.record(CommitRecordBatch{CommitRecord: r}), g.store.Sync()); err != nil {
			t.Fatal(err)
		}
	}
	withdraw := func(id byte) bool {
		return g.record(CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: wire.TxnID{id}, Mode: wire.RecordWithdrawn}}) == nil
	}
	find := func(id byte) bool {
		r, _ := g.CommitRecords().Get(wire.TxnID{id})
		return len(r.Cells) > 0
	}
	for id := range byte(found) {
		store(id)
		isWithdrawn := make(chan bool)
		go func() { isWithdrawn <- withdraw(id) }()
		for range id {
			runtime.Gosched()
		}
		if isFound := find(id); isFound == <-isWithdrawn {
			t.Fatalf("found and withdrawn are both %v", isFound)
		}
	}
	store(backedUp)
	g.CommitRecords().RevealAll()
	for _, id := range []byte{found, rewritten, rewritten, recovered, restarted, withdrawn} {
		store(id)
	}
	if !find(found) || slices.ContainsFunc([]byte{found, rewritten, recovered, backedUp, unknown}, withdraw) || !withdraw(withdrawn) {
		t.Error("exactly the record that no recovery has seen must be withdrawn")
	}
	crashed := fs.CrashClone(vfs.CrashCloneCfg{})
	g.close()
	g = startRig(t, storage.Options{FS: crashed}, Options{})
	if find(withdrawn) || withdraw(restarted) || !find(restarted) {
		t.Error("after a crash, a withdrawn record must be gone, and any other must stay")
	}
}

// A commit record that arrives too late is refused, and pins no key.
func TestLateCommitRecord(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	late := hlc.TimestampAt(time.Now().Add(-time.Minute).UnixMilli())
	b := CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: wire.TxnID{7}, Cells: []wire.KeyedCell{{Key: keyOf(1), Cell: newCell(t, "a")}}}, sent: late}
	if err := g.record(b); !errors.Is(err, ErrStale) {
		t.Error(err)
	}
	if a := g.inspect(t, keyOf(1)); a.Hinted || g.CommitRecords().Len() != 0 {
		t.Error(a, g.CommitRecords().Len())
	}
}

// A damaged commit record is deleted at the start: other nodes have copies.
func TestDamagedCommitRecord(t *testing.T) {
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	b := g.store.NewBatch()
	b.Set(rowkey.CommitRecord(make([]byte, 16)), []byte("no cells"))
	if err := g.store.Write(b); err != nil {
		t.Fatal(err)
	}
	g.close()
	for range 2 {
		g = startRig(t, storage.Options{FS: fs}, Options{})
		if n := g.CommitRecords().Len(); n != 0 {
			t.Error(n)
		}
		g.close()
	}
}

// A record that is damaged while the node runs is returned with its ID, so that recovery can
// delete it. Otherwise the record would block tombstone collection in its slots until a restart.
func TestCommitRecordDamagedAfterStart(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	stored := wire.CommitRecord{ID: wire.TxnID{7}, Cells: []wire.KeyedCell{{Key: keyOf(1), Cell: newCell(t, "a")}}}
	if err := g.record(CommitRecordBatch{CommitRecord: stored}); err != nil {
		t.Fatal(err)
	}
	row := rowkey.CommitRecord(stored.ID[:])
	got, err := decodeCommitRecord(row, nil, storage.DamagedRow(row, 1, "a bit has flipped"))
	if !errors.Is(err, storage.ErrDamaged) || got.ID != stored.ID {
		t.Fatalf("the damaged record has ID %x, want %x (%v)", got.ID, stored.ID, err)
	}
	if err := g.record(CommitRecordBatch{CommitRecord: got}); err != nil || g.CommitRecords().Len() != 0 || g.inspect(t, keyOf(1)).Hinted {
		t.Errorf("%d records are left: %v", g.CommitRecords().Len(), err)
	}
}
