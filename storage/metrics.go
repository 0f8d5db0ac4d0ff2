package storage

import (
	"sync/atomic"
	"time"
)

// Metrics are the counters of a store since it was opened, and its gauges.
type Metrics struct {
	DiskBytes uint64 // on disk, logs included
	FreeBytes uint64 // available on the file system, the reserve included; 0 if not known
	DiskFull  bool   // batches are refused for lack of space

	RowsRead, BytesRead uint64 // by lookups and scans; a lookup of an absent row counts as a row

	CacheBytes, CacheHits, CacheMisses int64 // blocks of tables
	BloomHits, BloomMisses             int64 // tables that a filter let reads skip, or did not
	MemTableBytes                      uint64

	Syncs    uint64        // of the log
	SyncTime time.Duration // spent in them
	LastSync time.Duration // the latest one

	Stalls         uint64 // times that writes waited for flushes or compactions
	Compactions    int64
	CompactionDebt uint64 // bytes to be compacted
	ReadAmp        int    // tables that a read may have to ask
}

// readCounts are the rows that were read, and the bytes of their values.
type readCounts struct{ rows, bytes atomic.Uint64 }

func (c *readCounts) add(rows, bytes int) {
	c.rows.Add(uint64(rows))
	c.bytes.Add(uint64(bytes))
}
