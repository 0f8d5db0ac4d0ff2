package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// pagesOf fetches pages of about most bytes of a collection from a replica. It calls meanwhile
// before each page.
func pagesOf(g *rig, k wire.Key, most int, meanwhile func()) func(context.Context, uint32, []byte) (wire.FieldsPage, error) {
	return func(ctx context.Context, rows uint32, after []byte) (wire.FieldsPage, error) {
		meanwhile()
		body, err := g.AppendFields(ctx, nil, k, rows, after, most)
		if err != nil {
			return wire.FieldsPage{}, err
		}
		return wire.DecodeFields(body)
	}
}

// errStopped interrupts a pull.
var errStopped = errors.New("stopped")

// A replica that pulls a peer's large collection while both are being written loses nothing of
// either, wherever the pull stops. If it completes, the replica has all that the peer had at
// the beginning, and nothing that the peer had replaced, even if old writes arrive late.
func TestPullCollection(t *testing.T) {
	testenv.Medium(t)
	done, ended := 0, map[string]int{}
	checkUntil(t, func() bool { return done > 0 }, func(t *rapid.T) {
		k := keyOf(1)
		var all [3]*rig // mine, theirs, and a third one that gets the writes to mine
		fs, thresholds := vfs.NewMem(), knobs.Default()
		thresholds.HeadFields = rapid.SampledFrom([]int{1, 64}).Draw(t, "fields of a head")
		for i := range all {
			all[i] = startRig(t, storage.Options{FS: []vfs.FS{fs, vfs.NewMem(), vfs.NewMem()}[i]}, Options{Lanes: 1, Knobs: thresholds})
			defer func() { all[i].close() }()
		}
		mine, theirs, shadow := all[0], all[1], all[2]
		var log []string
		var late []*version.Cell // writes to theirs that are in flight
		arrive := func(c *version.Cell) {
			if err := errors.Join(mine.apply(wire.KeyedCell{Key: k, Cell: c}), shadow.apply(wire.KeyedCell{Key: k, Cell: c})); err != nil {
				t.Fatal(err)
			}
		}
		change := func(at *rig) {
			m := hashModel{"other": ""}
			u := m.change(t, k, &log)
			if rapid.IntRange(0, 60).Draw(t, "large") != 50 {
				u = editOf(k, fmt.Sprint(rapid.IntRange(0, 99).Draw(t, "value")), fmt.Sprint("field", rapid.IntRange(0, 300).Draw(t, "field")))
				if rapid.IntRange(0, 2).Draw(t, "removes") == 0 {
					changeOf(u).Edit.Changes[0].Value = nil
				}
			}
			ops, err := at.update(u)
			if err == nil && ops[0].Delta.Cell() != nil {
				if at == theirs {
					late = append(late, ops[0].Delta.Cell())
				} else {
					err = shadow.apply(wire.KeyedCell{Key: k, Cell: ops[0].Delta.Cell()})
				}
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		step := func() {
			if at := rapid.IntRange(0, 2).Draw(t, "at"); at < 2 {
				change(all[at])
			} else if len(late) > 0 {
				arrive(late[rapid.IntRange(0, len(late)-1).Draw(t, "late")])
			}
		}
		long := fmt.Sprintf("%0100d", 1)
		if rapid.IntRange(0, 4).Draw(t, "common") > 0 {
			first, err := theirs.update(editOf(k, long, manyNames(150)...))
			if err != nil {
				t.Fatal(err)
			}
			if rapid.IntRange(0, 2).Draw(t, "arrives") > 0 {
				arrive(first[0].Delta.Cell())
			} else {
				late = append(late, first[0].Delta.Cell())
			}
		}
		for range rapid.IntRange(0, 12).Draw(t, "before") {
			step()
		}
		began := theirs.get(k)
		size := rapid.SampledFrom([]int{500, 2000, 8000}).Draw(t, "page")
		stops := rapid.IntRange(0, 60).Draw(t, "stops")
		ask := pagesOf(theirs, k, size, func() {
			for range rapid.IntRange(0, 3).Draw(t, "meanwhile") {
				step()
			}
		})
		err := mine.PullCollection(t.Context(), k, func(ctx context.Context, rows uint32, after []byte) (wire.FieldsPage, error) {
			if stops--; stops == 0 {
				return wire.FieldsPage{}, errStopped
			}
			return ask(ctx, rows, after)
		})
		got, alone, other := mine.get(k), shadow.get(k), theirs.get(k)
		switch {
		case err == nil:
			done++
			if whole := celltest.Merge(got, began); whole.Digest() != got.Digest() {
				t.Fatalf("it is not all there: there is\n%+v, and should be\n%+v", got.Collection, whole.Collection)
			}
		case errors.Is(err, ErrNotLarge) || errors.Is(err, ErrReplaced) || errors.Is(err, errStopped):
			ended[err.Error()]++
		default:
			t.Fatal(err)
		}
		if whole := celltest.Merge(got, alone); whole.Digest() != got.Digest() {
			t.Fatalf("%v: writes are lost: there is\n%+v, and should be\n%+v", err, got.Collection, whole.Collection)
		}
		if both, want := celltest.Merge(got, other), celltest.Merge(alone, other); both.Digest() != want.Digest() {
			t.Fatalf("%v: with the other one it is\n%+v, and should be\n%+v", err, both.Collection, want.Collection)
		}
		checkRows(t, mine, k)
		all[0].close()
		all[0] = startRig(t, storage.Options{FS: fs}, Options{Lanes: 1})
		if again := all[0].get(k); again.Digest() != got.Digest() {
			t.Fatal("after a start it is another one")
		}
	})
	t.Log(done, "were taken in; not:", ended)
}

// checkRows checks that a replica has the rows of the fields of its head, and no others.
func checkRows(t *rapid.T, g *rig, k wire.Key) {
	head, err := g.Head(k)
	if err != nil {
		t.Fatal(err)
	}
	row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	from, to := rowkey.AllFieldRows(row)
	rows := 0
	err = g.store.Scan(t.Context(), from, to, 0, func(at, _ []byte, _ error) (bool, error) {
		if rows++; !head.IsHead() || string(at[:len(from)]) != string(rowkey.AppendField(nil, row, celltest.Head(head).RowSet(), nil)) {
			return false, fmt.Errorf("row %x has no head", at)
		}
		return true, nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A row set without a head, which an older release has left behind, is gone after the next
// start.
func TestLegacyHeadlessRowsAreDeleted(t *testing.T) {
	fs, k := vfs.NewMem(), keyOf(1)
	g := startRig(t, storage.Options{FS: fs}, Options{})
	row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	b := g.store.NewBatch()
	b.Set(rowkey.AppendField(nil, row, 7, []byte{byte(version.Hash), 1}), []byte("field"))
	b.SetMeta(metaHeadlessRows, binary.LittleEndian.AppendUint32(codec.AppendBytes(nil, row), 7))
	if err := g.store.Write(b); err != nil {
		t.Fatal(err)
	}
	g.close()
	g = startRig(t, storage.Options{FS: fs}, Options{})
	defer g.close()
	from, to := rowkey.AllFieldRows(row)
	err := g.store.Scan(t.Context(), from, to, 1, func(at, _ []byte, _ error) (bool, error) {
		return false, fmt.Errorf("row %x is left", at)
	})
	if err != nil {
		t.Error(err)
	}
}

// A page may be newer than the peer's head. A field from such a page that is removed here,
// before its write arrives, stays removed on both replicas.
func TestRemoveWhatAPageBrought(t *testing.T) {
	k, names := keyOf(1), manyNames(1000)
	mine, theirs := startRig(t, storage.Options{}, Options{Lanes: 1}), startRig(t, storage.Options{}, Options{Lanes: 1})
	defer mine.close()
	defer theirs.close()
	if _, err := theirs.update(editOf(k, "old", names...)); err != nil {
		t.Fatal(err)
	}
	pages, late := 0, (*version.Cell)(nil)
	err := mine.PullCollection(t.Context(), k, pagesOf(theirs, k, 500, func() {
		if pages++; pages == 2 {
			ops, err := theirs.update(editOf(k, "new", names...))
			if err != nil {
				t.Fatal(err)
			}
			late = ops[0].Delta.Cell()
		}
	}))
	if err != nil {
		t.Fatal(err)
	}
	value := func(g *rig, name string) string {
		v, _ := g.get(k).View(g.now())
		b, _ := v.Get([]byte(name))
		return string(b)
	}
	at := slices.IndexFunc(names, func(name string) bool { return value(mine, name) == "new" })
	if at < 0 {
		t.Fatal("no page was newer than the head")
	}
	u := editOf(k, "", names[at])
	changeOf(u).Edit.Changes[0].Value = nil
	ops, err := mine.update(u)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(theirs.apply(wire.KeyedCell{Key: k, Cell: ops[0].Delta.Cell()}), mine.apply(wire.KeyedCell{Key: k, Cell: late})); err != nil {
		t.Fatal(err)
	}
	if a, b := value(mine, names[at]), value(theirs, names[at]); a+b != "" {
		t.Errorf("it is %q here, and %q there", a, b)
	}
}

// What was replaced or removed before a pull does not come back with an old write that arrives
// during the pull.
func TestLateWriteDuringPull(t *testing.T) {
	k, names := keyOf(1), manyNames(1000)
	mine, theirs := startRig(t, storage.Options{}, Options{Lanes: 1}), startRig(t, storage.Options{}, Options{Lanes: 1})
	defer mine.close()
	defer theirs.close()
	remove := editOf(k, "", names[:500]...)
	for i := range changeOf(remove).Edit.Changes {
		changeOf(remove).Edit.Changes[i].Value = nil
	}
	ops, err := theirs.update(editOf(k, "", "first"), editOf(k, "old", names...), remove, editOf(k, "new", names[500:900]...))
	if err != nil {
		t.Fatal(err)
	}
	pages := 0
	err = mine.PullCollection(t.Context(), k, pagesOf(theirs, k, 500, func() {
		if pages++; pages != 10 {
			return
		}
		if err := mine.apply(wire.KeyedCell{Key: k, Cell: ops[1].Delta.Cell()}); err != nil {
			t.Fatal(err)
		}
	}))
	if err != nil {
		t.Fatal(err)
	}
	if a, b := mine.get(k), theirs.get(k); a.Digest() != b.Digest() {
		t.Errorf("there are %d fields, not %d", a.NumFields(), b.NumFields())
	}
}
