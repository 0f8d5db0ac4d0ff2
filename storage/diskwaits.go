package storage

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// This file finds out whether reads wait for the disk, or are served by the page cache. Only in the first
// case does it pay to read rows in parallel. Where the system cannot tell, the time of a read decides;
// that mistakes a busy processor for a slow disk.

const (
	// slowRead is a time that a read from the page cache does not take.
	slowRead = 100 * time.Microsecond
	// The share of the reads that have waited is an average of about the last waitsOfLast, in units of
	// 1/allWait.
	waitsOfLast = 32
	allWait     = 1 << 16
)

// diskWaits is an exponential moving average of the share of reads that have waited. Concurrent reads may
// not all count.
type diskWaits struct{ share atomic.Int32 }

func (w *diskWaits) add(waited bool) {
	share := w.share.Load()
	next := share - share/waitsOfLast
	if waited {
		next += allWait / waitsOfLast
	}
	if next != share { // else the processors need not take turns at this word
		w.share.Store(next)
	}
}

// ReadsWait reports whether an eighth of the latest reads from tables have waited for the disk.
func (s *Store) ReadsWait() bool { return s.guard.waits.share.Load() > allWait/8 }

// observe returns f, which counts its reads in w if it is a table or a blob file.
func (w *diskWaits) observe(name string, f vfs.File, pending *stopwatch) vfs.File {
	if !holdsRows(name) {
		return f
	}
	observed := &observedFile{File: f, waits: w, pending: pending}
	observed.timed.Store(f.Fd() == vfs.InvalidFd)
	return observed
}

type observedFile struct {
	vfs.File
	waits   *diskWaits
	pending *stopwatch
	timed   atomic.Bool // its file system does not tell whether a read would wait
}

func (f *observedFile) ReadAt(p []byte, offset int64) (int, error) {
	if !f.timed.Load() {
		cached, known := readCached(f.Fd(), p, offset)
		if known {
			if f.waits.add(!cached); cached {
				return len(p), nil
			}
			// The disk can begin, while the other goroutines ask for their blocks. A goroutine that waits in
			// a system call holds its processor for a while.
			defer f.pending.begin().end()
			_ = f.Prefetch(offset, int64(len(p)))
			runtime.Gosched()
			return f.File.ReadAt(p, offset)
		}
		f.timed.Store(true)
	}
	defer f.pending.begin().end()
	began := time.Now()
	n, err := f.File.ReadAt(p, offset)
	f.waits.add(time.Since(began) > slowRead)
	return n, err
}
