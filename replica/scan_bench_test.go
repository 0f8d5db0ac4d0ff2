package replica

import (
	"testing"

	"github.com/dynaring/dynaring/replica/scan"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
)

// BenchmarkScanOverDeadKeys skips the deleted keys of one slot.
func BenchmarkScanOverDeadKeys(b *testing.B) {
	g := startRig(b, storage.Options{Durability: storage.Interval}, Options{})
	defer g.close()
	ops := make([]Update, scan.MaxSkipped)
	for i := range ops {
		ops[i] = Update{Key: inSlot(1, i), Operation: &always{Kind: Delete}}
	}
	if _, err := g.update(append(ops, put(inSlot(1, scan.MaxSkipped), "v"))...); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, err := g.Scan(b.Context(), wire.ScanRequest{Last: storage.Slots - 1, Live: g.now(), Stripped: true, DBs: wire.OnlyDB(0)}); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*scan.MaxSkipped), "ns/key")
}
