package replica

import (
	"errors"
	"slices"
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
