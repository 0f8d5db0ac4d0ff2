package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/cleanstop"
	"github.com/dynaring/dynaring/storage/histogram"
	"github.com/dynaring/dynaring/storage/inventory"
)

// guardFS is the file system that Pebble sees. It intercepts errors of the data directory.
//
// Pebble's commit pipeline panics with its locks held when it cannot write or rotate its log,
// and calls Fatalf when it cannot write its MANIFEST. The code above Pebble can recover from
// neither. So guardFS handles every error first:
//
//   - When the disk or a quota is full, it deletes files of the reserve (reserve.go). If that is
//     not enough, it retries the write every spaceRetry, while the store refuses new batches. To
//     Pebble the write is merely slow. Too many open files are waited out in the same way.
//   - Compactions do not wait, because their unfinished tables would keep taking space. They fail
//     before they have used up the reserve (space.go), and Pebble removes those tables.
//   - Any other error of a write or a sync sets the fault *before* it returns, and from then on
//     the disk is frozen: nothing is written, created, renamed or removed. Pebble is not told, so
//     that it can be closed in good order and no call hangs in it: its log and its MANIFEST seem
//     to go on working, and new tables live in memory. Callers of the store are not deceived,
//     because every acknowledgement checks the fault first (see Commit.Wait).
//
// A failed sync is never retried: a second fsync may report success for pages that the first
// one has dropped.
//
// Reads pass through, and so does everything outside the data directory (checkpoints). Where
// files cannot be linked, Pebble is told to copy them.
type guardFS struct {
	vfs.FS
	dir     string
	fault   *fault
	space   *space
	files   *inventory.Inventory
	syncs   syncMeter
	waits   diskWaits
	pending pendingIO

	defersSyncs bool                    // logs are walFiles
	wal         atomic.Pointer[walFile] // the latest of them

	rewriting    string       // the input of the blob rewrite in progress
	flushedBytes atomic.Int64 // written by the flush in progress; Pebble reports only its tables

	shadow      *vfs.MemFS   // holds the files made on a frozen disk
	shadowFiles atomic.Int32 // how many, at most maxShadowFiles

	compactionFailed atomic.Pointer[compactionFailure] // the latest; nil: none
	noWait           atomic.Bool                       // do not wait for a full disk: the store opens or closes
}

// compactionFailure is a compaction's lack of space or of file descriptors.
type compactionFailure struct {
	at  time.Time
	err error
}

const (
	// spaceRetry is how long a write waits before it tries a full disk again.
	spaceRetry = time.Second
	// filesRetry is the same pause when too many files are open. readTries is how often opening
	// a file for reading is then tried, before the reader gets the error.
	filesRetry = 50 * time.Millisecond
	readTries  = 20
	// maxShadowFiles bounds what Pebble can make on a frozen disk: enough to
	// flush what is in memory (no new batch comes in), so that no call waits
	// for ever.
	maxShadowFiles = 512
	// frozenPause slows Pebble's retries of background work beyond that limit. Pebble itself
	// does not pause between them.
	frozenPause = 10 * time.Millisecond
)

// owns reports whether path lies in the data directory.
func (g *guardFS) owns(path string) bool {
	rest, ok := strings.CutPrefix(path, g.dir)
	return ok && (rest == "" || rest[0] == '/' || rest[0] == '\\')
}

// fullPolicy says what happens to a write for which there is no space.
type fullPolicy uint8

const (
	retryWhenFull fullPolicy = iota // it is retried until there is space
	failWhenFull                    // it fails the store: a failed sync cannot be repeated
	abortWhenFull                   // it fails, and the store goes on: it belongs to a compaction
)

// guardOp runs op, which changes path, and returns the error that Pebble is to get. done is
// false if op did not happen.
func (g *guardFS) guardOp(what, path string, short fullPolicy, op func() error) (done bool, err error) {
	if g.fault.err() != nil {
		return false, g.frozenResult(path)
	}
	err = op()
	for short != failWhenFull && isFull(err) && !errors.Is(err, errReservedForDeletes) && g.space.reserve.release() {
		err = op()
	}
	if short == abortWhenFull && isExhausted(err) {
		g.compactionFailed.Store(&compactionFailure{time.Now(), err})
		return false, err
	}
	if short == retryWhenFull && isExhausted(err) {
		err = g.retryUntilAvailable(err, op)
	}
	if err != nil {
		g.fault.set(what+" "+g.FS.PathBase(path), err)
		return false, g.frozenResult(path)
	}
	return true, nil
}

// retryUntilAvailable repeats op, which failed with err for lack of space or file descriptors,
// until it gets past that, or the store closes or fails.
func (g *guardFS) retryUntilAvailable(err error, op func() error) error {
	if isOutOfFiles(err) {
		defer g.pending[opening].begin().end()
	}
	full := false
	for isExhausted(err) && !g.noWait.Load() && g.fault.err() == nil {
		pause := filesRetry
		if isFull(err) {
			if pause = spaceRetry; !full {
				full = true
				g.space.waiters.Add(1)
			}
			g.space.checkDisk()
		}
		time.Sleep(pause)
		err = op()
	}
	if full {
		g.space.waiters.Add(-1)
		g.space.checkDisk()
	}
	return err
}

// delayCompaction delays a new compaction if the last one ran out of space, because Pebble
// retries at once.
func (g *guardFS) delayCompaction() {
	if last := g.compactionFailed.Load(); last != nil && !g.noWait.Load() {
		time.Sleep(spaceRetry - time.Since(last.at))
	}
}

// frozenResult returns the error that Pebble gets for a change that is skipped because the
// store has failed. It is nil for files without which Pebble cannot go on: logs, MANIFESTs, the
// markers that point to them, and the directory itself.
func (g *guardFS) frozenResult(path string) error {
	if path == g.dir || cleanstop.Covers(g.FS.PathBase(path)) {
		return nil
	}
	return g.fault.err()
}

// The categories of the files that Pebble writes in the background.
const (
	flush       vfs.DiskWriteCategory = "pebble-memtable-flush"
	compaction  vfs.DiskWriteCategory = "pebble-compaction"
	blobRewrite vfs.DiskWriteCategory = "pebble-blob-file-rewrite"
)

// create opens a file for writing through open.
func (g *guardFS) create(what, name string, c vfs.DiskWriteCategory, open func() (vfs.File, error)) (vfs.File, error) {
	if !g.owns(name) {
		return open()
	}
	var f vfs.File
	short := retryWhenFull
	if c == compaction || c == blobRewrite {
		short = abortWhenFull
		g.delayCompaction()
	}
	done, err := g.guardOp(what, name, short, func() (err error) {
		if strings.HasPrefix(g.FS.PathBase(name), cleanstop.MarkerPrefix) {
			// The file that the marker will point to has to be on disk before the marker is.
			// Pebble syncs the directory only after it has made the marker.
			if err := syncDir(g.FS, g.dir); err != nil {
				return err
			}
		}
		f, err = open()
		return err
	})
	switch {
	case done:
		g.files.AddOpen(name)
		file := g.wrapFile(f, name, short)
		if file.flushed = c == flush; (c == flush || c == compaction) && strings.HasSuffix(name, tableSuffix) {
			return newTableFile(file), nil
		}
		if file.meter && g.defersSyncs {
			log := newWALFile(file)
			g.wal.Store(log)
			return log, nil
		}
		return file, nil
	case short == abortWhenFull && g.fault.err() == nil:
		return nil, err
	case err == nil: // frozen and vital: its writes will be swallowed
		return g.wrapFile(vfs.NewMemFile(nil), name, retryWhenFull), nil
	case g.shadowFiles.Add(1) > maxShadowFiles:
		time.Sleep(frozenPause)
		return nil, err
	}
	return g.shadow.Create(g.FS.PathBase(name), vfs.WriteCategoryUnspecified)
}

// Open opens a file for reading, one that was made on a frozen disk included.
func (g *guardFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if g.shadowFiles.Load() > 0 && g.owns(name) {
		if f, err := g.shadow.Open(g.FS.PathBase(name), opts...); err == nil {
			return f, nil
		}
	}
	f, err := g.FS.Open(name, opts...)
	if isOutOfFiles(err) {
		defer g.pending[opening].begin().end()
	}
	for tries := 1; isOutOfFiles(err) && tries < readTries; tries++ {
		time.Sleep(filesRetry)
		f, err = g.FS.Open(name, opts...)
	}
	if err != nil {
		return nil, err
	}
	return g.waits.observe(name, f, &g.pending[reading]), nil
}

func (g *guardFS) wrapFile(f vfs.File, name string, short fullPolicy) *guardFile {
	return &guardFile{File: f, g: g, name: name, policy: short, meter: strings.HasSuffix(name, ".log")}
}

func (g *guardFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return g.create("create", name, c, func() (vfs.File, error) { return g.FS.Create(name, c) })
}

func (g *guardFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return g.create("open", name, c, func() (vfs.File, error) { return g.FS.OpenReadWrite(name, c, opts...) })
}

func (g *guardFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if g.isOversizedLog(oldname) && g.Remove(oldname) == nil {
		return g.Create(newname, c)
	}
	g.dropFromInventory(oldname)
	return g.create("reuse", newname, c, func() (vfs.File, error) { return g.FS.ReuseForWrite(oldname, newname, c) })
}

func (g *guardFS) OpenDir(name string) (vfs.File, error) {
	f, err := g.FS.OpenDir(name)
	if err != nil || !g.owns(name) {
		return f, err
	}
	return g.wrapFile(f, name, retryWhenFull), nil
}

// dropFromInventory is called before a file is removed or renamed.
func (g *guardFS) dropFromInventory(name string) {
	if g.owns(name) {
		g.files.Drop(name)
	}
}

// addToInventory adds a file unless err says that creating it failed. It returns err.
func (g *guardFS) addToInventory(name string, err error) error {
	if err == nil && g.owns(name) {
		g.files.Add(name)
	}
	return err
}

func (g *guardFS) change(what, name string, op func() error) error {
	if !g.owns(name) {
		return op()
	}
	_, err := g.guardOp(what, name, retryWhenFull, op)
	return err
}

// errNoLink makes Pebble copy a file. It would not if it knew that links are not permitted.
var errNoLink = errors.New("files cannot be linked here")

func (g *guardFS) Link(oldname, newname string) error {
	var errLink error
	err := g.change("link", newname, func() error {
		if errLink = g.addToInventory(newname, g.FS.Link(oldname, newname)); isExhausted(errLink) {
			return errLink
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case errLink == nil, errors.Is(errLink, fs.ErrExist), errors.Is(errLink, fs.ErrNotExist):
		return errLink
	}
	return fmt.Errorf("%w: %v", errNoLink, errLink)
}

func (g *guardFS) Rename(oldname, newname string) error {
	g.dropFromInventory(oldname)
	return g.change("rename", newname, func() error { return g.addToInventory(newname, g.FS.Rename(oldname, newname)) })
}

// Remove never sets the fault: a file that stays only takes space, and Pebble tries again at
// its next open.
func (g *guardFS) Remove(name string) error {
	if !g.owns(name) {
		return g.FS.Remove(name)
	}
	if g.fault.err() != nil {
		return nil
	}
	g.dropFromInventory(name)
	info, err := g.FS.Stat(name)
	if err == nil {
		err = g.FS.Remove(name)
	}
	if err == nil && holdsRows(name) {
		g.space.tableRemoved(info.Size())
	}
	return err
}

// GetDiskUsage hides errors from Pebble, which would take them for errors of its background
// work. Pebble uses the answer only to pace itself.
func (g *guardFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	u, err := g.FS.GetDiskUsage(path)
	if err != nil {
		return u, vfs.ErrUnsupported
	}
	return u, nil
}

// Unwrap lets vfs.Root find the file system below.
func (g *guardFS) Unwrap() vfs.FS { return g.FS }

// guardFile is a file (or directory) of the data directory opened for writing.
type guardFile struct {
	vfs.File
	g       *guardFS
	name    string
	policy  fullPolicy // of its writes
	meter   bool       // it is a log: measure its writes and syncs
	flushed bool       // a flush writes it
}

func (f *guardFile) Write(p []byte) (int, error) {
	if f.meter {
		defer f.g.pending[writing].begin().end()
	}
	written := 0
	_, err := f.g.guardOp("write", f.name, f.policy, func() error {
		if f.policy == abortWhenFull && !f.g.space.awaitRoomToCompact(len(p)) {
			return errReservedForDeletes
		}
		n, err := f.File.Write(p[written:])
		written += n // a short write is continued behind what it has written
		if f.policy == abortWhenFull {
			f.g.space.compactionBytes.Add(int64(n))
		} else if f.flushed {
			f.g.flushedBytes.Add(int64(n))
		}
		return err
	})
	if err != nil {
		return written, err
	}
	return len(p), nil
}

func (f *guardFile) WriteAt(p []byte, off int64) (int, error) {
	if _, err := f.g.guardOp("write", f.name, f.policy, func() error {
		_, err := f.File.WriteAt(p, off)
		return err
	}); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *guardFile) Sync() error { return f.sync(f.File.Sync) }

func (f *guardFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *guardFile) SyncTo(length int64) (full bool, err error) {
	err = f.sync(func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, err
}

// sync runs one sync and never a second for the same data: see guardFS.
func (f *guardFile) sync(op func() error) error {
	begin, short := time.Now(), failWhenFull
	if f.policy == abortWhenFull { // the table has no reader yet, and is removed
		short = abortWhenFull
	}
	if f.meter {
		defer f.g.pending[syncing].begin().end()
	}
	_, err := f.g.guardOp("sync", f.name, short, op)
	if f.meter && err == nil {
		f.g.syncs.add(time.Since(begin))
	}
	return err
}

// Close reports a failed close of a file that was written like a failed sync: some file systems
// report a failed write only then.
func (f *guardFile) Close() error {
	f.g.files.Closing(f.name)
	err := f.File.Close()
	if err == nil || f.policy == abortWhenFull && isExhausted(err) {
		return err
	}
	f.g.fault.set("close "+f.g.FS.PathBase(f.name), err)
	return f.g.frozenResult(f.name)
}

// syncMeter measures the log's syncs.
type syncMeter struct {
	durations histogram.Histogram
	last      atomic.Int64 // nanoseconds
}

func (m *syncMeter) add(d time.Duration) {
	m.durations.Add(d, 1)
	m.last.Store(int64(d))
}
