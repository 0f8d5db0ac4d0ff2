package antientropy

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// DropRestoredData leaves no cells and no hints of slots that only other nodes own.
func TestDropRestoredData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 3000
		o := startCluster(t, 4)
		defer o.close()
		m, minter := o.nodes[3], newMinter(101)
		for _, n := range o.nodes[:3] {
			n.halt() // or they would get all cells back at once
		}
		var cells []wire.KeyedCell
		for i := range keys {
			cells = append(cells, wire.KeyedCell{Key: testKey(i), Cell: minter.write(t, nil, version.Write{Value: []byte("old")})})
		}
		m.put(cells...)
		for _, owner := range []string{"n1", "n2"} {
			done := make(chan error, 1)
			m.Apply(&replica.ApplyBatch{For: owner, Cells: cells, Done: func(err error) { done <- err }})
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		done := make(chan error, 1)
		m.CommitRecords().Write(&replica.CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: wire.TxnID{1}, Cells: cells[:2]}, Done: func(err error) { done <- err }})
		if err := <-done; err != nil || m.CommitRecords().Len() != 1 {
			t.Fatal(err, m.CommitRecords().Len())
		}
		if err := DropRestoredData(context.Background(), o.View().Ring, m.name, m.Replica); err != nil || m.CommitRecords().Len() != 0 {
			t.Fatalf("%v, records: %d", err, m.CommitRecords().Len())
		}
		for _, kc := range cells {
			own, err := m.Get(kc.Key)
			if err != nil {
				t.Fatal(err)
			}
			if owner := o.View().Ring.Lookup(kc.Key.Slot).Role(m.name) == ring.Owner; (own != nil) != owner {
				t.Fatalf("%s: held %v, owned %v", kc.Key.Key, own != nil, owner)
			}
		}
		for _, h := range m.HintAccounts().Stats() {
			if h.Cells != 0 {
				t.Errorf("hints %+v", h)
			}
		}

		// If no other node holds data, the restored data is the only copy, and stays.
		bare := &testCluster{t: t, changed: make(chan struct{})}
		bare.Add(ring.Event{Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: 64}})
		if err := DropRestoredData(context.Background(), bare.View().Ring, m.name, m.Replica); err != nil {
			t.Fatal(err)
		}
		if n := m.Slot(cells[0].Key.Slot).Cells + m.Slot(cells[1].Key.Slot).Cells + m.Slot(cells[2].Key.Slot).Cells; n == 0 {
			t.Error("without other owners everything is forgotten")
		}
	})
}
