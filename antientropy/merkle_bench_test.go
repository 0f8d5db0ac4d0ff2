package antientropy

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// Two owners hold a million cells, of which one diverges. This measures the time and the bytes
// until they converge. TestExchangeCostsWhatDiffers does the same with a tenth of the cells.
func BenchmarkRepairOneInAMillion(b *testing.B) {
	o := startCluster(b, 2)
	defer o.close()
	o.load(1_000_000)
	o.awaitInSync(5 * time.Minute)
	minter := newMinter(102)
	changed := 0
	var slowest time.Duration
	sent := o.wire()
	for b.Loop() {
		changed++
		k := testKey(changed * 7919 % 1_000_000)
		cur, err := o.nodes[0].Get(k)
		if err != nil {
			b.Fatal(err)
		}
		next := minter.write(b, cur, version.Write{Value: []byte("other")})
		o.nodes[0].put(wire.KeyedCell{Key: k, Cell: next})
		began := time.Now()
		for {
			if got, _ := o.nodes[1].Get(k); got.Digest() == next.Digest() {
				break
			}
			time.Sleep(time.Millisecond)
		}
		slowest = max(slowest, time.Since(began))
		o.awaitInSync(10 * time.Second)
	}
	moved := (o.wire() - sent) / int64(changed)
	b.ReportMetric(float64(moved), "wire-B/op")
	b.ReportMetric(slowest.Seconds(), "slowest-s")
	if moved > 100<<10 || slowest > 5*time.Second {
		b.Errorf("%d bytes moved for one cell; the slowest took %v", moved, slowest)
	}
	sent = o.wire()
	if err := o.nodes[0].exchange.compareNow(); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(o.wire()-sent), "wire-B/full")
}

// One of three owners of three million cells misses 10,000 writes, half of them to new keys. This counts the rows
// that all three read until they converge.
func BenchmarkRepairMissedWrites(b *testing.B) {
	const cells, missed = 3_000_000, 10_000
	o, minter := startCluster(b, 3), newMinter(102)
	defer o.close()
	o.load(cells)
	o.awaitInSync(5 * time.Minute)
	written, rows := 0, 0
	for b.Loop() {
		o.nodes[2].halt()
		for range missed {
			written++
			k := testKey(written*7919%cells + written%2*cells)
			cur, err := o.nodes[0].Get(k)
			if err != nil {
				b.Fatal(err)
			}
			putAll(o.nodes[:2], []wire.KeyedCell{{Key: k, Cell: minter.write(b, cur, version.Write{Value: []byte("other")})}})
		}
		o.nodes[2].start()
		rows -= o.rowsRead()
		o.awaitInSync(5 * time.Minute)
		o.checkConverged()
		rows += o.rowsRead()
	}
	b.ReportMetric(float64(rows)/float64(b.N), "rows/op")
}
