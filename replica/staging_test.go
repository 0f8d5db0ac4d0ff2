package replica

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
)

// edit runs an update's edit on another replica, and returns the delta.
func (f *foreign) edit(t *testing.T, u Update) wire.KeyedCell {
	t.Helper()
	next, delta, _, err := f.cell.Edit(f.mint(), *changeOf(u).Edit)
	if err != nil {
		t.Fatal(err)
	}
	f.cell = next
	return wire.KeyedCell{Key: u.Key, Cell: delta.Cell()}
}

// leftovers returns the number of field rows in a key's slot, and of staging markers.
func (g *rig) leftovers(k wire.Key) (rows, markers int) {
	from, to := rowkey.FieldSlotRows(k.Slot)
	if err := g.store.Scan(context.Background(), from, to, 0, func([]byte, []byte, error) (bool, error) { rows++; return true, nil }); err != nil {
		g.t.Fatal(err)
	}
	if err := g.store.EachMeta(stagedPrefix, func(string, []byte) { markers++ }); err != nil {
		g.t.Fatal(err)
	}
	return rows, markers
}

// A very large collection that arrives whole is stored without a lane writing its rows. Later writes in the same batch
// apply to it, it replaces an older one, and it may come twice.
func TestStaging(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	k, other := keyOf(1), newForeign(7, 0)
	for round := range 2 {
		set := addMembers(k, g.Knobs.StagedFields)
		changeOf(set).Edit.Replace = true
		cells := []wire.KeyedCell{other.edit(t, set), other.edit(t, setScore(k, 5, -1)), other.edit(t, setScore(k, 6, 1))}
		for range 1 + round {
			if err := g.apply(cells...); err != nil {
				t.Fatal(err)
			}
		}
		if g.get(k).Digest() != other.cell.Digest() {
			t.Fatal("the replicas differ")
		}
		if rows, markers := g.leftovers(k); rows != 2*(g.Knobs.StagedFields-1) || markers != 0 {
			t.Fatalf("round %d: %d rows and %d markers", round, rows, markers)
		}
		a := &asked{Projection: version.Projection{Ranks: []version.Ranks{{From: 0, To: 3}}, RankOf: []byte("77")}}
		if c, err := g.GetProjection(k, a.Projection); err != nil || a.ask(c, g.now()) != a.ask(other.cell, g.now()) {
			t.Fatalf("a reader finds other members (%v)", err)
		}
	}
	if g.Stats().Writes > 100 {
		t.Errorf("the lanes have written %d rows", g.Stats().Writes)
	}
}

// Staged rows are deleted if no head follows: when the lane has stored something else, and at
// the start after a crash.
func TestStagedRowsAreNotLeftBehind(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	defer g.close()
	k := keyOf(1)
	var crashed vfs.FS
	g.stager.withStaged([]wire.KeyedCell{newForeign(7, 0).edit(t, addMembers(k, g.Knobs.StagedFields))}, func([]*staged) {
		if rows, markers := g.leftovers(k); rows != 2*g.Knobs.StagedFields || markers != 1 || g.get(k) != nil {
			t.Errorf("%d rows are staged with %d markers, and the key is %v", rows, markers, g.get(k))
		}
		crashed = fs.CrashClone(vfs.CrashCloneCfg{})
	})
	again := startRig(t, storage.Options{FS: crashed}, Options{})
	defer again.close()
	for name, g := range map[string]*rig{"without a head": g, "after a crash": again} {
		if rows, markers := g.leftovers(k); rows+markers > 0 {
			t.Errorf("%s: %d rows and %d markers are left", name, rows, markers)
		}
	}
}

// A large message is refused if it is stale on arrival, and else stored. Either way its slot is
// unpinned afterwards.
func TestLargeMessage(t *testing.T) {
	t.Parallel()
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	k := keyOf(1)
	cells := []wire.KeyedCell{{Key: k, Cell: newCell(t, strings.Repeat("x", g.Knobs.OffloadBytes))}}
	old := newAnswers()
	if g.Serve(peer.KindApply, wire.AppendApply(nil, cells), 1, old); (<-old.ch).code != peer.CodeStale || g.get(k) != nil {
		t.Error("an old message is accepted")
	}
	if a := g.ask(peer.KindApply, wire.AppendApply(nil, cells)); a.code != 0 || g.get(k) == nil || g.inspect(t, k).Hinted {
		t.Errorf("the answer has code %d, and the key is held: %v", a.code, g.inspect(t, k).Hinted)
	}
	body := wire.AppendCommitRecord(nil, &wire.CommitRecord{Cells: cells})
	if keys := slices.Collect(wire.KeysOf(peer.KindCommitRecord, body)); len(keys) != 1 || string(keys[0].Key) != string(k.Key) || g.ask(peer.KindCommitRecord, body).code != 0 {
		t.Errorf("the record is refused, or its keys are %v", keys)
	}
}
