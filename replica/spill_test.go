package replica

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// A replica that gets any of a hash's writes, in any order, holds their merge with a small head. Once the
// key is quiet, its digest is that of the merge too.
func TestSpilledPasts(t *testing.T) {
	t.Parallel()
	spilled := false
	checkUntil(t, func() bool { return spilled }, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			o := Options{Lanes: 1, Knobs: knobs.Default()}
			o.Knobs.SplitBytes, o.Knobs.HeadFields = 64, 2
			g, writer, k := startRig(t, storage.Options{}, o), newForeign(7, 0), keyOf(1)
			defer g.close()
			var deltas []wire.KeyedCell
			for range 30 {
				change := version.FieldChange{Name: fmt.Append(nil, rapid.IntRange(0, 9).Draw(t, "field"))}
				if do := rapid.IntRange(0, 2).Draw(t, "change"); do == 0 {
					change.Value = make([]byte, 600)
				} else {
					change.Add, change.By = do == 1, 1
				}
				var delta version.Mergeable
				writer.cell, delta, _, _ = writer.cell.Edit(writer.mint(), version.Edit{Kind: version.Hash, Changes: []version.FieldChange{change}})
				deltas = append(deltas, wire.KeyedCell{Key: k, Cell: delta.Cell()})
			}
			var want, was *version.Cell
			for range 15 {
				var batch []wire.KeyedCell
				for _, i := range rapid.SliceOfN(rapid.IntRange(0, len(deltas)-1), 1, 4).Draw(t, "arrivals") {
					batch, want = append(batch, deltas[i]), celltest.Merge(want, deltas[i].Cell).State()
				}
				if err := g.apply(batch...); err != nil || g.get(k).Digest() != want.Digest() {
					t.Fatalf("%v: the hash has %d fields, and should have %d", err, g.get(k).NumFields(), want.NumFields())
				}
				head, _ := g.Head(k)
				if was.IsHead() && head.HasRowSet(celltest.Head(was).RowSet()) && head.NumFields() > max(o.Knobs.HeadFields, was.NumFields()) {
					t.Fatalf("the head has grown to %d fields", head.NumFields())
				}
				was, spilled = head, spilled || head.HasSpilledPasts()
			}
			time.Sleep(3 * unspillAfter)
			if head, err := g.Head(k); err != nil || head.Digest() != want.Digest() {
				t.Fatalf("%v: the quiet head has another digest", err)
			}
		})
	})
}
