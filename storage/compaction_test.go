package storage

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/rowkey"
)

// After a run of deletes in a slot has ended, the store compacts the slot, so that a scan no
// longer has to skip Pebble's tombstones.
func TestPebbleTombstonesAreCompacted(t *testing.T) {
	t.Parallel()
	o := small(vfs.NewMem())
	o.MemTableBytes = 4 << 20 // all of it is in memory until the compaction
	s := opened(t, o)
	const slot = 7
	steps := func() int {
		if err := s.drain(); err != nil {
			t.Fatal(err)
		}
		from, to := rowkey.SlotRows(slot, slot)
		it, err := engineOf(s).db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
		if err != nil {
			t.Fatal(err)
		}
		rows := 0
		for ok := it.First(); ok; ok = it.Next() {
			rows++
		}
		stats := it.Stats()
		if err := it.Close(); err != nil || rows != 1 {
			t.Fatalf("%d rows, %v", rows, err)
		}
		return int(stats.InternalStats.PointCount)
	}
	apply := func(change func(b *Batch, row []byte)) {
		b := s.NewBatch()
		for i := range minTombstones {
			change(b, rowkey.AppendCell(nil, slot, 0, fmt.Append(nil, "k", i)))
		}
		c, err := s.Apply(b, false)
		if err != nil || c.Wait() != nil {
			t.Fatal(err)
		}
	}
	apply(func(b *Batch, row []byte) { b.Set(row, []byte("v")) })
	apply(func(b *Batch, row []byte) { b.Delete(row) })
	b := s.NewBatch()
	b.Set(rowkey.AppendCell(nil, slot, 0, []byte("z")), []byte("v"))
	if c, err := s.Apply(b, false); err != nil || c.Wait() != nil {
		t.Fatal(err)
	}
	for range 2 { // no compaction while the deletes go on
		if n := steps(); n < minTombstones {
			t.Errorf("a scan passes over %d entries: something has removed the marks", n)
		}
		if err := s.compactTombstones(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	// Pebble may only move the table at first, and drop the tombstones as soon as it knows how
	// many there are.
	for began := time.Now(); steps() > 10; time.Sleep(time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			t.Fatalf("a scan passes over %d entries", steps())
		}
	}
}

// When a full disk has been compacted, all rows are in the bottom level. No compaction takes all of
// that, and if it counted as working space, writes would not resume.
func TestWorkingSpaceOfACompactedStore(t *testing.T) {
	t.Parallel()
	const disk, rows, size = 32 << 20, 8000, 1000
	mem := vfs.NewMem()
	mem.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: disk, TotalBytes: disk})
	s := opened(t, small(mem))
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, size)
	for i := range rows {
		random.Read(value)
		put(t, s, fmt.Sprintf("k%04d", i), string(value), false)
	}
	if err := s.compactRange(t.Context(), regionStart(0), regionStart(regions)); err != nil {
		t.Fatal(err)
	}
	if working := s.workingSpace(); working > rows*size/4 {
		t.Errorf("%d bytes of working space for %d bytes of rows", working, rows*size)
	}
}
