package storage

import "sync/atomic"

// This file is the directory's disk budget. With a limit on the live data, the directory is to
// stay within twice that limit plus a fixed part. The fixed part is the reserve, the logs (one
// more than there are memtables, as Pebble recycles them), and tableSlack memtables' worth of
// tables that were just flushed or are being compacted.

// tableSlack is how many memtables' worth of tables count as the fixed part.
const tableSlack = memTables

// budget holds what [Budget] reports.
type budget struct{ dataLimit, tables atomic.Int64 }

// Budget compares a store's tables with the limit on its live data. Besides live data they hold
// hints, the tombstones that wait for collection, and rows that no compaction has dropped yet.
type Budget struct {
	DataLimit  int64 // 0: none, and TableBytes is 0 too
	TableBytes int64 // as of about a second ago
}

// Tight reports whether the tables have used up half of the room above the live data. From then on,
// work that frees space no longer yields to clients. The other half is for what is written meanwhile.
func (b Budget) Tight() bool { return b.TableBytes-b.DataLimit > b.DataLimit/2 }

// excess returns by how many bytes the tables exceed the budget, given the size of a memtable.
func (b Budget) excess(memTable int64) int64 {
	if !b.Tight() { // also keeps an enormous limit from overflowing
		return 0
	}
	return max(b.TableBytes-2*b.DataLimit-tableSlack*memTable, 0)
}
