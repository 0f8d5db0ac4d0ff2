package background

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
)

func TestProbeFindsOneRowAndLoadsNoValue(t *testing.T) {
	store, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	batch := store.NewBatch()
	for _, key := range []string{"a", "b", "c"} {
		batch.Set(rowkey.AppendCell(nil, storage.Slots-1, 0, []byte(key)), make([]byte, 1<<20))
	}
	if _, err := store.Apply(batch, false); err != nil {
		t.Fatal(err)
	}
	before := store.Metrics()
	probeDisk(t.Context(), store)
	after := store.Metrics()
	if rows, bytes := after.RowsRead-before.RowsRead, after.BytesRead-before.BytesRead; rows != 1 || bytes != 0 {
		t.Errorf("the probe has read %d rows and %d bytes", rows, bytes)
	}
}
