package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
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
	"github.com/dynaring/dynaring/storage/version/vclock"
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
	if rapid.Bool().Draw(t, "has a context") {
		return drawSiblingWrite(t, k)
	}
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

// drawSiblingWrite returns a write that replaces any of the key's siblings.
func drawSiblingWrite(t *rapid.T, k wire.Key) Update {
	replaced := rapid.SampledFrom([]uint{0, 0, 0, 1, 2, 5, 254}).Draw(t, "replaced")
	kind := rapid.SampledFrom([]ChangeKind{Put, Put, Put, Delete}).Draw(t, "kind")
	value := bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, rapid.SampledFrom([]int{100, 32, 33, 0, 2 * version.PageBytes}).Draw(t, "length"))
	return Update{Key: k, Projection: blind, Operation: decide(func(cur *version.Cell, _ int64) (Change, error) {
		var seen version.Context
		for i := 0; cur != nil && i < len(cur.Versions); i++ {
			if replaced>>i&1 != 0 {
				seen.Past = seen.Past.Union(cur.Versions[i].Clock())
			}
		}
		return Change{Kind: kind, Value: value, Context: &seen}, nil
	})}
}

var blind = version.Projection{Head: true, Bytes: version.NoBytes, Blind: true}

func putSibling(k wire.Key, value string) Update {
	return Update{Key: k, Projection: blind, Operation: &always{Kind: Put, Value: []byte(value), Context: &version.Context{}}}
}

func siblingRowOf(k wire.Key, d vclock.Dot) []byte {
	row, _ := binary.Append(append(rowOf(k), 0), binary.BigEndian, d)
	return append(row, 0, 1, 0)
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
				b.DeleteValues(rowOf(k))
				err = g.store.Write(b)
				g.cache.EvictPrefix(rowOf(k))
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
			for _, delta := range deltas {
				d := delta.Versions[0].Dot
				if value, _ := g.store.Get(siblingRowOf(k, d)); value != nil && (want.VersionOf(d) == nil || !g.splitsSiblings(want)) {
					t.Fatal("a replaced sibling has kept its row")
				}
			}
			if outline.Size() != want.Size() {
				t.Fatalf("the outline counts %d bytes of %d", outline.Size(), want.Size())
			}
		}
	})
}

// Scans of names read no value, so only a read of the value, or the scrub, meets its damage.
func TestDamagedValueIsRepaired(t *testing.T) {
	t.Parallel()
	k, value := keyOf(1), strings.Repeat("v", 2*version.PageBytes)
	checkValueIsRepaired(t, put(k, value))
	checkValueIsRepaired(t, putSibling(k, value), putSibling(k, value+"2"), putSibling(k, value+"3"))
}

func checkValueIsRepaired(t *testing.T, ops ...Update) {
	fs, k := vfs.NewMem(), ops[0].Key
	g := startRig(t, storage.Options{FS: fs}, Options{})
	ops, err := g.update(ops...)
	whole, row := g.get(k), append(rowOf(k), 0)
	if len(ops) > 1 {
		row = siblingRowOf(k, ops[1].Dot)
	}
	g = damaged(t, fs, g, row)
	defer g.close()
	page, errScan := g.Scan(t.Context(), wire.ScanRequest{First: k.Slot, Last: k.Slot, Stripped: true})
	found, errScrub := g.Scrub(t.Context(), k.Slot)
	if err = errors.Join(err, errScan, errScrub); err != nil || len(page.Cells) != 1 || found.RowsDamaged != 1 {
		t.Fatalf("%v: a scan finds %d keys, and the scrub %+v", err, len(page.Cells), found)
	}
	if _, err := g.Get(k); !storage.IsDamagedRow(err) {
		t.Errorf("a read answers %v", err)
	}
	_, err = g.Repair(t.Context(), []SlotRepair{{Slot: k.Slot, Cells: []wire.KeyedCell{{Key: k, Cell: whole}}, Read: time.Now()}})
	if err != nil || !bytes.Equal(g.get(k).Bytes(), whole.Bytes()) {
		t.Errorf("the string is not repaired: %v", err)
	}
}

// Siblings come from another replica as deltas and whole cells, late, twice, or not at all.
func TestMergesIntoSiblingRows(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		o := Options{Lanes: 1, Knobs: knobs.Default(), CacheBytes: rapid.SampledFrom([]int64{1, 64 << 20}).Draw(t, "cache")}
		o.Knobs.ValueRowBytes = 48
		from, to, k := startRig(t, storage.Options{}, o), startRig(t, storage.Options{}, o), keyOf(1)
		defer from.close()
		defer to.close()
		counter := newForeign(1, 0)
		counter.incr(t, 1)
		hash, _, _, _ := (*version.Cell)(nil).Edit(newForeign(2, 0).mint(), version.Edit{Kind: version.Hash, Changes: []version.FieldChange{{Name: k.Key, Value: k.Key}}})
		var cells []*version.Cell
		for range 10 {
			if ops, err := from.update(drawStringWrite(t, k)); err != nil {
				t.Fatal(err)
			} else if delta := ops[0].Delta.Cell(); delta != nil {
				cells = append(cells, delta, from.get(k))
			}
		}
		if freed, ok := celltest.Merge(from.get(k), counter.cell).FreeValues(); ok {
			cells = append(cells, freed.Cell())
		}
		var want *version.Cell
		for some := range slices.Chunk(rapid.Permutation(append(cells, counter.cell, hash)).Draw(t, "order"), rapid.IntRange(1, 3).Draw(t, "batch")) {
			var batch []wire.KeyedCell
			for _, c := range some {
				batch, want = append(batch, wire.KeyedCell{Key: k, Cell: c}), celltest.Merge(want, c).State()
			}
			if err := to.apply(batch...); err != nil || !bytes.Equal(to.get(k).Bytes(), want.Bytes()) {
				t.Fatalf("the key is not the merge of its cells: %v", err)
			}
		}
	})
}
