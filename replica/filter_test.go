package replica

import (
	"context"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/testenv"
)

// minFiltered is the capacity of the smallest filter.
const minFiltered = 256

// A Bloom filter has no false negatives, however it was built: from a slot's first rows on,
// from a scan, or again while rows are written.
func TestFiltersHaveNoFalseNegatives(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(t *rapid.T) {
		fs := vfs.NewMem()
		g := startRig(t, storage.Options{FS: fs}, Options{Lanes: 2, CacheBytes: -1})
		defer func() { g.close() }()
		written := 0
		look := func(t *rapid.T) {
			for i := range written {
				k := inSlot(uint16(i%3), i)
				if g.filters.Absent(g.cache.Key(rowOf(k))) {
					t.Fatalf("row %d of %d is there, and said to be absent", i, written)
				}
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				n := rapid.SampledFrom([]int{1, 10, minFiltered}).Draw(t, "rows")
				ops := make([]Update, n)
				for i := range ops {
					ops[i] = put(inSlot(uint16((written+i)%3), written+i), "v")
				}
				if _, err := g.update(ops...); err != nil {
					t.Fatal(err)
				}
				written += n
			},
			"look in vain": func(t *rapid.T) {
				for slot := range uint16(4) {
					if g.get(inSlot(slot, written+int(slot)+1000)) != nil {
						t.Fatal("there is what nobody wrote")
					}
				}
			},
			"doubt": func(t *rapid.T) {
				_ = g.inLane(1, func(*lane) error { g.filters.Invalidate(1); return nil })
			},
			"restart": func(t *rapid.T) {
				g.close()
				g = startRig(t, storage.Options{FS: fs}, Options{Lanes: 2, CacheBytes: -1})
			},
			"": look,
		})
	})
}

// The filters recognise most absent rows, from the beginning and after a restart.
func TestFiltersRuleOutMostAbsentRows(t *testing.T) {
	const rows = 10 * minFiltered
	fs := vfs.NewMem()
	g := startRig(t, storage.Options{FS: fs}, Options{})
	defer func() { g.close() }()
	ops := make([]Update, rows)
	for i := range ops {
		ops[i] = put(inSlot(7, i), "v")
	}
	know := func() (n int) {
		for i := range rows {
			if g.filters.Absent(g.cache.Key(rowOf(inSlot(7, rows+i)))) {
				n++
			}
		}
		return n
	}
	if n := know(); n != rows {
		t.Errorf("%d of %d rows of an empty slot", n, rows)
	}
	if _, err := g.update(ops...); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		for i := 0; know() < rows*9/10; i++ { // or the test times out
			_ = g.get(inSlot(7, 2*rows+i)) // misses request a filter
		}
		g.close()
		g = startRig(t, storage.Options{FS: fs}, Options{})
	}
}

// A slot whose filter has headroom is not scanned again: writing a large hash at once requests
// a rebuild many times.
func TestFiltersAreBuiltOnce(t *testing.T) {
	g := startRig(t, storage.Options{FS: vfs.NewMem()}, Options{Lanes: 2})
	defer g.close()
	k := inSlot(1, 1)
	if _, err := g.update(editOf(k, "v", manyNames(minFiltered/2)...)); err != nil {
		t.Fatal(err)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if err := g.filters.Rebuild(ended, 1); err != nil {
		t.Errorf("the slot was read: %v", err)
	}
}
