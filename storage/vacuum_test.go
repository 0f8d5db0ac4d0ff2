package storage

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/rowkey"
)

// vacuumRig is a store with 4 MiB of values, whose vacuum the test runs round by round.
type vacuumRig struct {
	*testing.T
	fs          vfs.FS
	s           *Store
	v           *vacuum
	now         time.Time
	rows, value int // how many values there are, and their size
}

const rigBytes = 4 << 20

// withVacuumRigs runs a test with values that stay in tables, and with values in blob files.
func withVacuumRigs(t *testing.T, test func(t *testing.T, r *vacuumRig)) {
	for _, value := range []int{DefaultBlobBytes / 2, DefaultBlobBytes} {
		t.Run(fmt.Sprint("bytes=", value), func(t *testing.T) { test(t, newVacuumRig(t, value)) })
	}
}

func newVacuumRig(t *testing.T, value int) *vacuumRig {
	r := &vacuumRig{T: t, fs: vfs.NewMem(), rows: rigBytes / value, value: value}
	r.open()
	t.Cleanup(func() { closeStore(t, r.s) })
	r.write(1, 0, r.value)
	if err := r.s.compactRange(t.Context(), regionStart(0), regionStart(regions)); err != nil {
		t.Fatal(err)
	}
	r.rounds(2, false)
	return r
}

func (r *vacuumRig) open() {
	r.s = open(r, small(r.fs))
	r.s.space.table = rigBytes / 16 // so that there are several pieces
	r.v, r.now = newVacuum(r.s, time.Second), time.Now()
}

// write replaces every nth value, of old bytes, by one of size bytes.
func (r *vacuumRig) write(nth, old, size int) {
	random, value, b := rand.NewChaCha8([32]byte{}), make([]byte, size), r.s.NewBatch()
	for i := 0; i < r.rows; i += nth {
		row := rowkey.AppendCell(nil, uint16(i*Slots/r.rows), 0, fmt.Append(nil, i))
		random.Read(value)
		b.Set(row, value)
		b.Replaces(row, old)
		b.Resizes(row, old, size)
	}
	if err := r.s.Write(b); err != nil {
		r.Fatal(err)
	}
}

// rounds runs the vacuum, and returns whether it has compacted anything.
func (r *vacuumRig) rounds(n int, busy bool) bool {
	var before, after garbage
	r.s.counts.read(&before)
	for range n {
		if r.now = r.now.Add(time.Hour); busy {
			r.s.written.Add(2 * 3600 * busyBytes)
		}
		if err := r.v.round(r.Context(), r.now); err != nil {
			r.Fatal(err)
		}
	}
	r.s.counts.read(&after)
	return before != after
}

func (r *vacuumRig) wantTables(most int64) {
	r.Helper()
	if size := tableBytes(engineOf(r.s).db.Metrics()); size > most {
		r.Errorf("the tables take %d bytes, want at most %d", size, most)
	}
}

func TestVacuumGivesSpaceBack(t *testing.T) {
	t.Parallel()
	for _, busy := range []bool{false, true} {
		withVacuumRigs(t, func(t *testing.T, r *vacuumRig) {
			r.write(2, r.value, 10)
			r.rounds(20, busy)
			r.wantTables(rigBytes * 6 / 10)
			compactions, written := r.s.Metrics().Compactions, r.s.written.Load()
			if r.rounds(20, false) || r.s.Metrics().Compactions != compactions || r.s.written.Load() != written {
				t.Errorf("busy: %v: the vacuum goes on although nothing is left to do", busy)
			}
		})
	}
}

func TestVacuumLeavesOverwritesToPebbleWhileBusy(t *testing.T) {
	t.Parallel()
	withVacuumRigs(t, func(t *testing.T, r *vacuumRig) {
		r.write(1, r.value, r.value)
		if r.rounds(20, true) {
			t.Error("a busy store was compacted although its data has not shrunk")
		}
		r.rounds(20, false)
		r.wantTables(rigBytes * 11 / 10)
	})
}

func TestVacuumKeepsTheBudgetWhileBusy(t *testing.T) {
	t.Parallel()
	withVacuumRigs(t, func(t *testing.T, r *vacuumRig) {
		r.write(1, r.value, r.value)
		if err := engineOf(r.s).db.Flush(); err != nil { // the tables now take twice rigBytes
			t.Fatal(err)
		}
		r.s.SetDataLimit(2 * rigBytes)
		r.s.measureTables()
		if r.rounds(20, true) {
			t.Error("a busy store was compacted although its budget has room")
		}
		r.s.SetDataLimit(rigBytes)
		r.rounds(1, true)
		r.wantTables(rigBytes * 11 / 10)
		if b := r.s.Budget(); b.Tight() || r.s.ExcessBytes() != 0 {
			t.Errorf("after the compaction: %+v, %d bytes too many", b, r.s.ExcessBytes())
		}
	})
}

// A full pass ends only when the garbage has left the blob files too.
func TestVacuumKeepsTheBudgetAfterScatteredOverwrites(t *testing.T) {
	t.Parallel()
	withVacuumRigs(t, func(t *testing.T, r *vacuumRig) {
		r.write(2, r.value, r.value)
		if err := engineOf(r.s).db.Flush(); err != nil {
			t.Fatal(err)
		}
		r.s.SetDataLimit(rigBytes)
		r.s.measureTables()
		r.rounds(1, true)
		r.wantTables(rigBytes * 12 / 10)
	})
}

func TestWritersWaitOnlyForAVacuumThatIsBehind(t *testing.T) {
	t.Parallel()
	const memTable, limit = 16, 1000
	for name, c := range map[string]struct {
		tables, compacted int64
		vacuuming, want   bool
	}{
		"far above the limit":          {1600, limit, true, true},
		"a little above it":            {1400, limit, true, false},
		"the vacuum cannot work":       {1600, limit, false, false},
		"tombstones take the space":    {5500, 5000, true, false},
		"garbage on top of tombstones": {7000, 5000, true, true},
	} {
		var b budget
		b.dataLimit.Store(limit)
		b.tables.Store(c.tables)
		b.compacted.Store(c.compacted)
		b.vacuuming.Store(c.vacuuming)
		if got := b.isBehind(memTable); got != c.want {
			t.Errorf("%s: behind: %v", name, got)
		}
	}
}

// Tombstones that cannot be collected are no garbage: compacting them again and again would not help.
func TestBudgetIsExceededByRowsThatAreNoGarbage(t *testing.T) {
	t.Parallel()
	withVacuumRigs(t, func(t *testing.T, r *vacuumRig) {
		r.s.SetDataLimit(rigBytes / 8)
		r.s.measureTables()
		compactions := r.s.Metrics().Compactions
		if r.rounds(20, true); r.s.Metrics().Compactions != compactions || r.s.ExcessBytes() == 0 {
			t.Errorf("%d compactions, %d bytes too many", r.s.Metrics().Compactions-compactions, r.s.ExcessBytes())
		}
		if r.s.SetDataLimit(0); r.s.ExcessBytes() != 0 {
			t.Errorf("%d bytes too many without a limit", r.s.ExcessBytes())
		}
	})
}

func TestVacuumRewritesNotMuchForLittle(t *testing.T) {
	t.Parallel()
	withVacuumRigs(t, func(t *testing.T, r *vacuumRig) {
		if r.write(12, r.value, 10); r.rounds(20, false) {
			t.Error("a range was compacted for a twelfth of its size")
		}
	})
}

func TestVacuumGoesOnAfterARestart(t *testing.T) {
	t.Parallel()
	withVacuumRigs(t, func(t *testing.T, r *vacuumRig) {
		r.write(1, r.value, 10)
		r.v.save()
		closeStore(t, r.s)
		r.open()
		r.rounds(20, false)
		r.wantTables(rigBytes / 10)
	})
}

func TestVacuumWaitsForSnapshots(t *testing.T) {
	t.Parallel()
	withVacuumRigs(t, func(t *testing.T, r *vacuumRig) {
		snapshot, err := r.s.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		r.write(1, r.value, 10)
		r.rounds(20, false)
		if err := snapshot.Close(); err != nil {
			t.Fatal(err)
		}
		r.rounds(20, false)
		r.wantTables(rigBytes / 10)
	})
}

func TestRegionsHoldTheirRows(t *testing.T) {
	t.Parallel()
	for slot := range uint16(Slots) {
		cell := rowkey.AppendCell(nil, slot, 0, []byte("k"))
		for _, row := range [][]byte{cell, rowkey.AppendField(nil, cell, 2, []byte("f")), rowkey.AppendHint(nil, "n1", slot, 0, []byte("k"))} {
			if r := regionOf(row); bytes.Compare(row, regionStart(r)) < 0 || bytes.Compare(row, regionStart(r+1)) >= 0 {
				t.Fatalf("%q is not in its region %d", row, r)
			}
		}
	}
}
