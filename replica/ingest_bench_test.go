package replica

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/wire"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage"
)

// BenchmarkIngest hands rows of 4 KB from one replica to another, on disk. It reports the
// bytes per second of both sides together.
func BenchmarkIngest(b *testing.B) {
	const keys, size = 20_000, 4 << 10
	from := startRig(b, storage.Options{FS: vfs.Default, Dir: b.TempDir(), Durability: storage.Interval, MemTableBytes: 8 << 20}, Options{})
	defer from.close()
	f := newForeign(9, 0)
	for at := 0; at < keys; at += 500 {
		var cells []wire.KeyedCell
		for i := at; i < at+500; i++ {
			value := make([]byte, size)
			rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(value)
			f.cell = nil
			f.put(b, string(value))
			cells = append(cells, wire.KeyedCell{Key: inSlot(uint16(i%256), i), Cell: f.cell})
		}
		if err := from.apply(cells...); err != nil {
			b.Fatal(err)
		}
	}
	b.SetBytes(keys * size)
	for b.Loop() {
		b.StopTimer()
		to := startRig(b, storage.Options{FS: vfs.Default, Dir: b.TempDir(), Durability: storage.Interval, MemTableBytes: 8 << 20}, Options{})
		b.StartTimer()
		var after []byte
		for more := true; more; more = after != nil {
			body, err := from.AppendRows(b.Context(), nil, 0, 255, after)
			if err != nil {
				b.Fatal(err)
			}
			p, err := wire.DecodeRows(body, 0, 255)
			if err == nil {
				err = to.Ingest(p, time.Now())
			}
			if err != nil {
				b.Fatal(err)
			}
			after = p.Next()
		}
		b.StopTimer()
		to.close()
		b.StartTimer()
	}
}
