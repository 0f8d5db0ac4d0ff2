package storage

import (
	"os"
	"sync/atomic"
	"time"
)

// The operations that requests wait for. Those of flushes and compactions may take long on a healthy disk.
const (
	opening = iota // while the process has no file descriptor left
	writing        // to the log
	syncing        // the log
	reading        // a block that is in no cache
	operations
)

var stallCauses = [operations]string{
	opening: "it has no file descriptors left: raise its limit on open files",
	writing: "its disk is slow to write, or hangs: see the kernel's log on its machine",
	syncing: "its disk is slow to sync, or hangs: see the kernel's log on its machine",
	reading: "its disk is slow to read, or hangs: see the kernel's log on its machine",
}

// metricsPatience is the stall from which on [Store.Metrics] repeats Pebble's last figures.
const metricsPatience = 200 * time.Millisecond

// pendingIO times the operations that are under way.
type pendingIO [operations]stopwatch

// stopwatch times one of several concurrent operations at a time. One that hangs keeps it.
type stopwatch struct {
	began   atomic.Int64 // Unix nanoseconds; 0: it is free
	slowest atomic.Int64 // of those that have ended since Store.TakeSlowest, in nanoseconds
}

// begin returns the stopwatch if it was free, and else nil.
func (s *stopwatch) begin() *stopwatch {
	if s.began.Load() == 0 && s.began.CompareAndSwap(0, time.Now().UnixNano()) {
		return s
	}
	return nil
}

func (s *stopwatch) end() {
	if s != nil {
		s.slowest.Store(max(s.slowest.Load(), time.Now().UnixNano()-s.began.Load()))
		s.began.Store(0)
	}
}

// Stall returns for how long the store has been waiting for the operating system, and why, as a sentence about the
// node. Both are zero if it is not, or waits for space. Unlike Metrics, it does not ask Pebble, which may be waiting too.
func (s *Store) Stall() (longest time.Duration, cause string) { return s.longestWait(false) }

// TakeSlowest is Stall, but also counts the operations that have ended since its last call. A process without a free
// file descriptor counts as stalled already, since the store will stall when it begins its next log.
func (s *Store) TakeSlowest() (longest time.Duration, cause string) {
	longest, cause = s.longestWait(true)
	if f, err := os.Open(os.DevNull); err == nil {
		_ = f.Close() // nothing was written
	} else if isOutOfFiles(err) {
		return max(longest, time.Second), stallCauses[opening]
	}
	return longest, cause
}

func (s *Store) longestWait(withEnded bool) (longest time.Duration, cause string) {
	for op := range s.guard.pending {
		w, took := &s.guard.pending[op], time.Duration(0)
		if began := w.began.Load(); began != 0 {
			took = time.Since(time.Unix(0, began))
		}
		if withEnded {
			took = max(took, time.Duration(w.slowest.Swap(0)))
		}
		if took > longest && s.space.waiters.Load() == 0 {
			longest, cause = took, stallCauses[op]
			if op == opening { // it explains the others
				break
			}
		}
	}
	return longest, cause
}
