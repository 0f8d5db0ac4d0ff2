package storage

import (
	"sync/atomic"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file is the directory's disk budget. With a limit on the live data, the directory is to
// stay within twice that limit plus a fixed part. The fixed part is the reserve, the logs (up to
// two more than there are memtables, as Pebble recycles them), and tableSlack memtables' worth of
// tables that were just flushed or are being compacted.
//
// As the tables grow beyond the limit, first the vacuum compacts them without pauses. If they
// still grow, clients' writes wait for it. The rest is room for a compaction's output.

// tableSlack is how many memtables' worth of tables count as the fixed part.
const tableSlack = 6

// budget is the state of the disk budget. All sizes are in bytes.
type budget struct {
	dataLimit atomic.Int64
	tables    atomic.Int64 // as last measured, plus the flushes since
	// compacted is what the tables took after the vacuum's last full pass, or less if they have
	// shrunk since. Tombstones that wait for a member may keep it above dataLimit.
	compacted atomic.Int64
	vacuuming atomic.Bool   // a full pass is running
	flushed   chan struct{} // holds a token after a flush
}

// addFlush counts the tables that a flush has written.
func (b *budget) addFlush(bytes int64) {
	if b.dataLimit.Load() == 0 {
		return
	}
	b.tables.Add(bytes)
	wakeup.Signal(b.flushed)
}

// exceeds reports whether the tables exceed the limit by so many quarters of it, and so many
// spare bytes. Relative to compacted, half of that suffices.
func (b *budget) exceeds(quarters, spare int64) bool {
	limit, compacted, tables := b.dataLimit.Load(), b.compacted.Load(), b.tables.Load()
	return limit > 0 && tables-limit > limit/4*quarters+spare && tables-compacted > (compacted/4*quarters+spare)/2
}

// needsVacuum reports whether a full pass of the vacuum is due.
func (b *budget) needsVacuum(memTable int64) bool { return b.exceeds(1, 2*memTable) }

// isBehind reports whether writes outrun the vacuum's full pass.
func (b *budget) isBehind(memTable int64) bool { return b.vacuuming.Load() && b.exceeds(2, 3*memTable) }

// Budget compares a store's tables with the limit on its live data. Besides live data they hold
// hints, the tombstones that wait for collection, and rows that no compaction has dropped yet.
type Budget struct {
	DataLimit  int64 // 0: none, and TableBytes is 0 too
	TableBytes int64
}

// Tight reports whether the tables have used up half of the room above the live data. From then on,
// work that frees space should no longer yield to clients.
func (b Budget) Tight() bool { return b.TableBytes-b.DataLimit > b.DataLimit/2 }

// excess returns by how many bytes the tables exceed the budget, given the size of a memtable.
func (b Budget) excess(memTable int64) int64 {
	if !b.Tight() { // also keeps an enormous limit from overflowing
		return 0
	}
	return max(b.TableBytes-2*b.DataLimit-tableSlack*memTable, 0)
}
