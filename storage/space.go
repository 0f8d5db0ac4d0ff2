package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// space watches the free space of a data directory, and says who may use how much of it, so that a full
// disk can always be emptied by deletes:
//
//   - Clients, and other nodes with their copies, leave Options.MinFreeBytes and the working room: as much
//     as the largest compaction may take for a while (Store.workingSpace). That is little, as the tables are small on a small
//     disk (tableSizes).
//   - What they leave others may take, such as other programs. The last of it, the reserve, is therefore in files
//     (reserve.go), and has two halves. Neither side takes the other's.
//   - One half is for batches that free space ([Batch.Frees]): a delete is written, too.
//   - The other half is for compactions. They give back what was deleted, but write new tables before
//     they remove the old ones. So they return all that they take, and it does not count as used (lent).
//     One that needs more ends, and Pebble removes what it has written.
//
// The log, flushes of what is in memory, and the node's own settings use whatever is there.
type space struct {
	fs      vfs.FS
	dir     string
	minFree uint64 // Options.MinFreeBytes
	reserve reserve
	logger  *slog.Logger
	waiters atomic.Int32 // writes that a full disk holds up
	free    atomic.Uint64
	full    atomic.Pointer[DiskFullError] // nil while there is space

	tableSizes
	workingSpace func() uint64 // the working room, in bytes; nil: the store is not open yet
	working      atomic.Uint64 // what it said last

	compactionBytes atomic.Int64 // bytes that compactions have written, and not yet removed elsewhere
	compacting      atomic.Int32 // compactions that run now

	credit atomic.Int64 // bytes that may be applied until the next look at the disk
}

const (
	// minReserve is the reserve in force while a write waits for space.
	minReserve = 1 << 20

	// deleteWait is how long a delete waits for compactions, and deleteRetry how often it looks. Requests have
	// half a second in all.
	deleteWait, deleteRetry = 400 * time.Millisecond, 10 * time.Millisecond

	// minCredit is the least that is applied between two looks at the disk.
	minCredit = 1 << 20
)

// available returns the free space beside the reserve's files. known is false if the file system does not
// know it (one in memory): then it counts as having enough.
func (w *space) available() (free uint64, known bool) {
	usage, err := w.fs.GetDiskUsage(w.dir)
	if err != nil {
		if !errors.Is(err, vfs.ErrUnsupported) {
			w.logger.Warn("free space is not known", "dir", w.dir, "error", err)
		}
		return 0, false
	}
	w.free.Store(usage.AvailBytes + w.reserve.held.Load())
	return usage.AvailBytes, true
}

// check looks at the disk and at Pebble, and refuses or admits batches from now on.
func (w *space) check() {
	if w.compacting.Load() == 0 {
		w.compactionBytes.Store(0) // it was nearly that
	}
	if w.workingSpace != nil && w.minFree > 0 && w.waiters.Load() == 0 {
		w.working.Store(w.workingSpace() >> 20 << 20)
		w.reserve.refill(w.available())
	}
	w.checkDisk()
}

// checkDisk looks only at the disk. It is for whoever writes: Pebble does not say how busy it is before its
// MANIFEST is written, and that may be what waits for room.
func (w *space) checkDisk() {
	held := w.reserve.held.Load()
	beside, known := w.available()
	held = max(held, w.reserve.held.Load()) // files may come and go meanwhile
	free := beside + held + uint64(w.compactionBytes.Load())
	waiting, old := w.waiters.Load() > 0, w.full.Load()
	need := w.minFree + w.working.Load()
	if old != nil { // writes do not begin again for a moment only
		need += uint64(w.minGarbage())
	}
	w.credit.Store(int64(max(minCredit, (free-min(free, need))/2)))
	if !waiting && (!known || free >= need) && (w.reserve.fileSize == 0 || w.reserve.complete.Load()) {
		if w.full.Swap(nil) != nil {
			w.logger.Info("there is disk space again, writes go on", "dir", w.dir, "free", free)
		}
		return
	}
	full := &DiskFullError{Dir: w.dir, Free: beside, Need: max(need-min(held, need), minReserve)}
	full.Spent = waiting || known && free < w.reserveBytes()/2
	w.full.Store(full)
	if old == nil || full.Spent && !old.Spent {
		w.logger.Error("writes are refused", "error", full)
	}
}

// err returns the reason for which batches are refused, or nil. frees: those that free space.
func (w *space) err(frees bool) error {
	if full := w.full.Load(); full == nil || frees && !full.Spent {
		return nil
	}
	w.checkDisk() // a second ago is long ago for somebody who reads the error, or has made room
	if full := w.full.Load(); full != nil && (full.Spent || !frees) {
		return full
	}
	return nil
}

// admit is err for a batch that is to be applied. Deletes that come faster than compactions give back their
// room wait a moment for it.
func (w *space) admit(frees bool) error {
	err := w.err(frees)
	for range deleteWait / deleteRetry {
		if err == nil || !frees || w.waiters.Load() > 0 {
			break
		}
		time.Sleep(deleteRetry)
		err = w.err(frees)
	}
	return err
}

// minGarbage is the least garbage for which all rows are compacted: less does not end the shortage.
func (w *space) minGarbage() int64 { return int64(w.working.Load() / 2) }

// hasPlenty reports whether there is twice the room that is needed.
func (w *space) hasPlenty() bool {
	return w.full.Load() == nil && w.free.Load() >= 2*(w.minFree+w.working.Load())
}

// consume notes that n bytes are applied, and looks at the disk if that may make it full.
func (w *space) consume(n int) {
	if w.credit.Add(-int64(n)) < 0 {
		w.checkDisk()
	}
}

// mayCompact reports whether a compaction may write n bytes.
func (w *space) mayCompact(n int) bool {
	beside, known := w.available()
	free, lent, half := int64(beside+w.reserve.held.Load()), w.compactionBytes.Load(), int64(w.reserveBytes()/2)
	deletes := min(half, free+lent-half) // what they have left
	return !known || free-int64(n) >= max(deletes, half/8)
}

// tableRemoved notes that a table of n bytes was removed.
func (w *space) tableRemoved(n int64) {
	for lent := w.compactionBytes.Load(); lent > 0 && !w.compactionBytes.CompareAndSwap(lent, max(0, lent-n)); {
		lent = w.compactionBytes.Load()
	}
}

// compactionConcurrency is how many may run at once: from, to. The working room is for one.
func (w *space) compactionConcurrency() (from, to int) {
	if w.full.Load() != nil {
		return 1, 1
	}
	return 1, 2
}

// reserveBytes is the reserve, in bytes.
func (w *space) reserveBytes() uint64 { return min(w.minFree, maxReserve) }

// errReservedForDeletes ends a compaction for which there is no room.
var errReservedForDeletes = fmt.Errorf("the rest of the disk is kept for deletes: %w", syscall.ENOSPC)

// tableSizes are the largest sizes of tables, in bytes: in memory, and at the bottom level on disk.
type tableSizes struct{ memTable, table int64 }

const (
	maxTable  = 16 << 20
	largeDisk = 16 << 30 // on it no table has to be smaller than usual
	// overlap is how many tables at the bottom a compaction takes at once, about: Pebble's levels grow tenfold.
	overlap = 13
)

// fitToDisk has Pebble make smaller tables on a small disk. Compactions write new tables before they remove the
// old ones, and each is to take a small part of the disk only. For that there also must be few tables at the top.
func (t *tableSizes) fitToDisk(po *pebble.Options, disk int64) {
	if int64(po.MemTableSize) > disk/200 {
		po.MemTableSize = max(uint64(disk/200), minMemTableBytes)
		po.L0CompactionThreshold = 4 // but writes are not stopped: where compactions find no room, deletes have to go on
	}
	t.memTable, t.table = int64(po.MemTableSize), min(maxTable, disk/800)
	po.LBaseMaxBytes = min(po.LBaseMaxBytes, disk/50)
	for i := range po.TargetFileSizes {
		po.TargetFileSizes[i] = min(2<<20<<i, t.table) // Pebble's own sizes have no limit
	}
}

// diskSize returns the size of the disk, at most largeDisk. If it is not known, it counts as large.
func diskSize(o Options) int64 {
	usage, err := o.FS.GetDiskUsage(o.Dir)
	if err != nil || usage.TotalBytes == 0 {
		return largeDisk
	}
	return int64(min(usage.TotalBytes, largeDisk))
}
