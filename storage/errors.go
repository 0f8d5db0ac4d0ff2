package storage

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/dustin/go-humanize"

	"github.com/dynaring/dynaring/storage/fulldisk"
)

// Errors of a store. They are wrapped with what happened and what to do.
var (
	// ErrClosed: the store has been closed.
	ErrClosed = errors.New("the store is closed")
	// ErrInUse: another process (or store) holds the data directory.
	ErrInUse = errors.New("the data directory is in use")
	// ErrForeign: the directory holds something other than dynaring's data.
	ErrForeign = errors.New("not a dynaring data directory")
	// ErrFormat: the data is of a format that this program does not read.
	ErrFormat = errors.New("data format not supported")
	// ErrDiskFull: free space is short, writes are refused until it is back.
	ErrDiskFull = errors.New("disk full")
	// ErrReopen: the disk was so full that the directory was opened read-only. There is space
	// now: close the store, and open it again.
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
	// Spent: the reserve is used up too, so even batches that free space are refused.
	Spent bool

	disk  fulldisk.Disk
	write uint64 // not 0: only a write of so many bytes is refused
}

// Error says how much space is missing, and what to do.
func (e *DiskFullError) Error() string {
	help := "delete keys, free some space or enlarge the disk"
	if e.Spent {
		help = "free some space or enlarge the disk"
	}
	if e.write > 0 {
		return fmt.Sprintf("disk full: %s has %s free and needs %s for a write of %s; %s",
			e.Dir, humanize.IBytes(e.Free), humanize.IBytes(e.Need), humanize.IBytes(e.write), help)
	}
	if e.Free >= e.Need {
		return fmt.Sprintf("disk full: %s may take no more, as by a quota; %s, writes resume by themselves", e.Dir, help)
	}
	return fmt.Sprintf("disk full: %s has %s free and needs %s; %s, writes resume by themselves",
		e.Dir, humanize.IBytes(e.Free), humanize.IBytes(e.Need), help)
}

// Is makes errors.Is(err, ErrDiskFull) true.
func (e *DiskFullError) Is(target error) bool { return target == ErrDiskFull }

// ErrDamaged: what is stored is not what was written. A *DamagedRowError is about one row; any
// other error is about the data directory's files, none of which can be trusted then.
var ErrDamaged = errors.New("its files are damaged")

// Advice for the operator of a store that has failed.
const (
	adviceDamaged = "move the directory away and start the node with an empty one, under its name and with --join: it then copies its data from the other nodes"
	adviceGone    = "stop the node with SIGTERM; if the directory was only moved or unmounted, put it back and start the node again, " +
		"else start it with an empty one, under its name and with --join: it then copies its data from the other nodes"
	adviceFull   = "its data are still there: start the node again to read them, and free some space or enlarge the disk for writes"
	adviceFiles  = "its data are still there: allow the node more open files (ulimit -n, LimitNOFILE), and start it again"
	adviceFailed = "its data are still there, unless the disk has lost them: start the node again; if that fails, the machine's log says more about the disk"
)

// damagedError names the file that is damaged. It prints only the first line of Pebble's own
// error: the rest is stack traces.
type damagedError struct {
	file  string // "": unknown
	cause error
}

func (e *damagedError) Error() string {
	text, _, _ := strings.Cut(e.cause.Error(), "\n")
	if e.file != "" {
		text = e.file + ": " + text
	}
	return fmt.Sprintf("%v (%s)", ErrDamaged, text)
}

func (e *damagedError) Is(target error) bool { return target == ErrDamaged }
func (e *damagedError) Unwrap() error        { return e.cause }

// goneError is the fault of a store whose directory is gone. It is ErrFailed and ErrGone.
type goneError struct {
	dir   string
	cause error // wraps ErrGone
}

func (e *goneError) Error() string   { return fmt.Sprintf("%v (%s); %s", e.cause, e.dir, adviceGone) }
func (e *goneError) Unwrap() []error { return []error{ErrFailed, e.cause} }

// asDamage returns err, wrapped in a damagedError if it is one of Pebble's errors for damage.
func asDamage(err error) error {
	if errors.Is(err, ErrDamaged) || !pebble.IsCorruptionError(err) && !errors.Is(err, record.ErrInvalidChunk) {
		return err
	}
	return &damagedError{cause: err}
}

// advice says what to do about a fatal error.
func advice(cause error) string {
	switch {
	case errors.Is(cause, ErrDamaged):
		return adviceDamaged
	case isFull(cause):
		return adviceFull
	case isOutOfFiles(cause):
		return adviceFiles
	}
	return adviceFailed
}

// A lack of disk space or of file descriptors is temporary. It does not mean that the disk is
// faulty, and what is stored is still there.

// isFull reports whether err says that there is no space left, on the disk or in a quota.
func isFull(err error) bool { return vfs.IsNoSpaceError(err) || errors.Is(err, syscall.EDQUOT) }

// isOutOfFiles reports whether err says that this process, or the machine, has too many open files.
func isOutOfFiles(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

func isExhausted(err error) bool { return isFull(err) || isOutOfFiles(err) }
