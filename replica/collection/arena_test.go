package collection

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/collection/overlay"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// Rows keep their bytes until Reset, and reused Changes hold nothing of an earlier batch.
func TestArenaKeepsBatchesApart(t *testing.T) {
	t.Parallel()
	key := rowkey.AppendCell(nil, 1, 0, []byte("key"))
	rapid.Check(t, func(t *rapid.T) {
		var a Arena
		for range 3 {
			c := a.NewChanges(key, 1, 2)
			var rows, want [][]byte
			for i, length := range rapid.SliceOf(rapid.SampledFrom([]int{0, 10, 1000, maxRowChunk})).Draw(t, "lengths") {
				name := append(make([]byte, length), byte(i))
				f := version.Projection{Kind: version.Hash, Names: [][]byte{name}}.Fields()[0]
				row := a.FieldRow(key, 2, &f)
				rows, want = append(rows, row), append(want, rowkey.AppendField(nil, key, 2, f.AppendPosition(nil)))
				c.SetField(row, nil, true)
				c.order.Put(overlay.Change{Row: row, Present: true})
			}
			for i := range rows {
				if !bytes.Equal(rows[i], want[i]) {
					t.Fatalf("row %d of %d was overwritten", i, len(rows))
				}
			}
			ordered := 0
			for range c.order.Changes() {
				ordered++
			}
			if len(c.written) != len(rows) || ordered != len(rows) {
				t.Fatalf("%d writes and %d order rows after %d changes", len(c.written), ordered, len(rows))
			}
			a.Reset()
		}
	})
}
