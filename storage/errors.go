package storage

import (
	"errors"
	"fmt"
)

// Errors of a store. They are wrapped with what happened and what to do.
var (
	// ErrClosed: the store has been closed.
	ErrClosed = errors.New("the store is closed")
	// ErrInUse: another process (or store) holds the data directory.
	ErrInUse = errors.New("the data directory is in use")
	// ErrForeign: the directory holds something else than dynaring's data.
	ErrForeign = errors.New("not a dynaring data directory")
	// ErrFormat: the data is of a format that this program does not read.
	ErrFormat = errors.New("data format not supported")
	// ErrDiskFull: free space is short, writes are refused until it is back.
	ErrDiskFull = errors.New("disk full")
	// ErrReopen: the disk was so full that the directory could only be read. There is room now: close
	// the store, and open it again.
	ErrReopen = errors.New("there is room on the disk again")
	// ErrFailed: the disk failed; nothing is read, written or acknowledged
	// any more until the process is started again.
	ErrFailed = errors.New("the data directory failed")
	// ErrGone: another program has removed, replaced or unmounted the directory of an open store, or
	// files in it. It comes wrapped together with ErrFailed.
	ErrGone = errors.New("the data directory is gone")
	// ErrBatchTooLarge: a batch beyond MaxBatchBytes.
	ErrBatchTooLarge = errors.New("the write is too large")
)

// DiskFullError refuses a write because free space is below the reserve. It is
// ErrDiskFull, and goes away by itself when there is space again.
type DiskFullError struct {
	Dir  string
	Free uint64 // bytes available to this process
	Need uint64 // bytes that have to stay available (Options.MinFreeBytes)
	// Spent: the reserve is used up, too. Batches that only free space are also refused.
	Spent bool
}

// Error says what is short and what to do.
func (e *DiskFullError) Error() string {
	help := "delete keys, free some space or enlarge the disk"
	if e.Spent {
		help = "free some space or enlarge the disk"
	}
	if e.Free >= e.Need {
		return fmt.Sprintf("disk full: %s may take no more, as by a quota; %s, writes resume by themselves", e.Dir, help)
	}
	return fmt.Sprintf("disk full: %s has %s free and needs %s; %s, writes resume by themselves",
		e.Dir, formatBytes(e.Free), formatBytes(e.Need), help)
}

// Is makes errors.Is(err, ErrDiskFull) true.
func (e *DiskFullError) Is(target error) bool { return target == ErrDiskFull }

// formatBytes prints n in the largest binary unit that keeps it at least 1.
func formatBytes(n uint64) string {
	const units = "KMGTPE"
	if n < 1<<10 {
		return fmt.Sprintf("%d B", n)
	}
	f, i := float64(n)/(1<<10), 0
	for f >= 1<<10 && i < len(units)-1 {
		f, i = f/(1<<10), i+1
	}
	return fmt.Sprintf("%.1f %ciB", f, units[i])
}
