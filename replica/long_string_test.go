package replica

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// renewalOf changes the expiry of a string, if there is one.
func renewalOf(k wire.Key, expiry int64) Update {
	return Update{Key: k, Operation: decide(func(cur *version.Cell, now int64) (c Change, _ error) {
		if cur.End() > now {
			c = Change{Kind: Renew, Expiry: expiry}
		}
		return c, nil
	})}
}

// drawStringWrite returns any write of a string. Those that need no old value may go without it.
func drawStringWrite(t *rapid.T, k wire.Key) (u Update) {
	switch do := rapid.IntRange(0, 8).Draw(t, "write"); do {
	case 0:
		return appendTo(k, "+")
	case 1:
		u = Update{Key: k, Operation: &always{Kind: Delete}}
	case 2:
		u = Update{Key: k, Operation: &always{Kind: Put, Value: []byte("sibling"), Context: &version.Context{}}}
	case 3, 4, 5:
		u = put(k, strings.Repeat(rapid.StringN(1, 1, 1).Draw(t, "letter"), []int{1, 100, 2 * version.PageBytes}[do-3]))
	default:
		u = renewalOf(k, time.Now().Add(time.Duration(do)*time.Hour).UnixMilli())
	}
	if rapid.Bool().Draw(t, "needs no bytes") {
		u.Projection.Bytes = version.NoBytes
	}
	return u
}

// commitSteps runs each update as a step of one transaction.
func (g *rig) commitSteps(ops []Update) (err error) {
	txn, done := g.NewTxn(), make(chan error, 1)
	for i := range ops {
		b, wait := waited(ops[i : i+1])
		b.Txn = txn
		g.Update(b)
		err = errors.Join(err, wait())
	}
	txn.Commit(func() {}, func(err error) { done <- err })
	return errors.Join(err, <-done, txn.Close(false))
}

// Reads and scans find the merge of all writes, in whichever rows, caches and transactions a string has been.
func TestLongStrings(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		o := Options{Lanes: 1, Knobs: knobs.Default(), CacheBytes: rapid.SampledFrom([]int64{1, 256 << 10, 64 << 20}).Draw(t, "cache")}
		o.Knobs.ValueRowBytes = 48
		g, k := startRig(t, storage.Options{}, o), keyOf(1)
		defer g.close()
		var want *version.Cell
		var deltas []*version.Cell
		for range rapid.IntRange(1, 12).Draw(t, "batches") {
			ops := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Update { return drawStringWrite(t, k) }), 1, 3).Draw(t, "writes")
			var err error
			switch do := rapid.IntRange(0, 5).Draw(t, "do"); {
			case do == 0 && len(deltas) > 0:
				err = g.apply(wire.KeyedCell{Key: k, Cell: deltas[rapid.IntRange(0, len(deltas)-1).Draw(t, "again")]})
			case do == 1 && want != nil: // as an older release has stored it
				_, mark, _ := g.store.GetCell(rowOf(k))
				b := g.store.NewBatch()
				b.SetCell(rowOf(k), want.Bytes(), mark)
				b.DeleteValue(rowOf(k))
				err = g.store.Write(b)
			case do == 2:
				err = g.commitSteps(ops)
			default:
				ops, err = g.update(ops...)
			}
			for _, u := range ops {
				if err = errors.Join(err, u.Err); u.Delta.Cell() != nil {
					want, deltas = celltest.Merge(want, u.Delta.Cell()), append(deltas, u.Delta.Cell())
				}
			}
			page, errScan := g.Scan(t.Context(), wire.ScanRequest{First: k.Slot, Last: k.Slot})
			outline, errOutline := g.GetShallow(k)
			if err = errors.Join(err, errScan, errOutline); err != nil {
				t.Fatal(err)
			}
			if want != nil && (len(page.Cells) != 1 || !bytes.Equal(page.Cells[0].Cell.Bytes(), want.Bytes())) || outline.Digest() != want.Digest() ||
				rapid.Bool().Draw(t, "reads") && !bytes.Equal(g.get(k).Bytes(), want.Bytes()) {
				t.Fatal("the string is not the merge of its writes")
			}
			if value, _ := g.store.Get(append(rowOf(k), 0)); value != nil && !g.isLong(want) {
				t.Fatal("a replaced value has kept its row")
			}
		}
	})
}

// Scans of names read no value, so only a read of the value, or the scrub, meets its damage.
func TestDamagedValueIsRepaired(t *testing.T) {
	t.Parallel()
	fs, k := vfs.NewMem(), keyOf(1)
	g := startRig(t, storage.Options{FS: fs}, Options{})
	ops, err := g.update(put(k, strings.Repeat("v", 2*version.PageBytes)))
	g = damaged(t, fs, g, append(rowOf(k), 0))
	defer g.close()
	page, errScan := g.Scan(t.Context(), wire.ScanRequest{First: k.Slot, Last: k.Slot, Stripped: true})
	found, errScrub := g.Scrub(t.Context(), k.Slot)
	if err = errors.Join(err, errScan, errScrub); err != nil || len(page.Cells) != 1 || found.RowsDamaged != 1 {
		t.Fatalf("%v: a scan finds %d keys, and the scrub %+v", err, len(page.Cells), found)
	}
	if _, err := g.Get(k); !storage.IsDamagedRow(err) {
		t.Errorf("a read answers %v", err)
	}
	_, err = g.Repair(t.Context(), []SlotRepair{{Slot: k.Slot, Cells: []wire.KeyedCell{{Key: k, Cell: ops[0].Next}}, Read: time.Now()}})
	if err != nil || !bytes.Equal(g.get(k).Bytes(), ops[0].Next.Bytes()) {
		t.Errorf("the string is not repaired: %v", err)
	}
}
