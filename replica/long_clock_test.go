package replica

import (
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
)

// killable is a node that can be killed: it restarts with what the disk had synced.
type killable struct {
	*rig
	fs *vfs.MemFS
}

func (n *killable) start(t *testing.T) { n.rig = startRig(t, storage.Options{FS: n.fs}, Options{}) }

func (n *killable) kill(t *testing.T) {
	synced := n.fs.CrashClone(vfs.CrashCloneCfg{})
	n.close()
	n.fs = synced
	n.start(t)
}

// TestClocksAfterManyStops: three nodes write a small and a large hash, and are killed a hundred times
// each. Meanwhile other keys of the slot come and go, which raises its floor. The rows stay small, but
// for the fields.
func TestClocksAfterManyStops(t *testing.T) {
	stops, most := 100, 1024
	if !testenv.IsLong() {
		stops = 10
	}
	small, large := wire.Key{Slot: 5, Key: []byte("small")}, wire.Key{Slot: 5, Key: []byte("large")}
	passing := wire.Key{Slot: 5, Key: []byte("passing")}
	nodes := make([]killable, 3)
	for i := range nodes {
		nodes[i].fs = vfs.NewCrashableMem()
		nodes[i].start(t)
		defer func() { nodes[i].close() }()
	}
	for stop := range stops {
		for i := range nodes {
			n := &nodes[i]
			ops := []Update{editOf(small, "value", "a", fmt.Sprint("b", stop%5)), editOf(large, "value", fmt.Sprint("other", stop))}
			if stop == 0 && i == 0 {
				ops = append(ops, editOf(large, "a value that is not so short", manyNames(500)...))
			}
			for range 5 {
				ops = append(ops, editOf(small, "again", "a"), editOf(large, "again", "other7"), put(passing, "x"))
			}
			ops, err := n.update(ops...)
			if err != nil {
				t.Fatal(err)
			}
			if dropped, err := n.drop("", wire.KeyedCell{Key: passing, Cell: n.get(passing)}); dropped != 1 || err != nil {
				t.Fatal(dropped, err)
			}
			var sent []wire.KeyedCell
			for _, op := range ops {
				if string(op.Key.Key) != string(passing.Key) {
					sent = append(sent, wire.KeyedCell{Key: op.Key, Cell: op.Delta.Cell()})
				}
			}
			for j := range nodes {
				if j != i {
					if err := nodes[j].apply(sent...); err != nil {
						t.Fatal(err)
					}
				}
			}
			n.kill(t)
		}
	}
	for i := range nodes {
		n := &nodes[i]
		for _, k := range []wire.Key{small, large} {
			c := n.get(k)
			if len(c.Missing) > 0 || c.Digest() != nodes[0].get(k).Digest() {
				t.Errorf("node %d has another %s than the first", i, k.Key)
			}
			if pairs := len(c.Versions[0].Clock()); pairs != 3*stops {
				t.Errorf("%d actors have written %s", pairs, k.Key)
			}
			head, _ := c.Split(2)
			row := head.Cell()
			if k.Key[0] == 'l' {
				var err error
				if row, err = n.GetProjection(k, version.Projection{Head: true}); err != nil || !row.IsHead() {
					t.Fatal("it is not large", err)
				}
			}
			if t.Logf("the row of %s takes %d bytes without its fields", k.Key, len(row.Bytes())); len(row.Bytes()) > most {
				t.Error("that is too much")
			}
		}
		if n.store.Floor(5) == 0 {
			t.Error("the floor has not been raised: nothing was tested")
		}
	}
}
