package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/backup/destination"
	"github.com/dynaring/dynaring/resp/backup/export"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Keys in the Store.
const (
	staleKey      = "stale-dump"
	unfinishedKey = "unfinished-dump" // not empty from the start of a save until one succeeds
)

const errDumpStopped = command.Fault("ERR this node is shutting down, and writes no file")

// Dump serves the jobs that send SAVE or BGSAVE, and then copy dump.rdb. It writes the file of
// Settings.SaveTo, and notices when such a job would copy a file that Redis has left. Unlike a
// backup, the file is this node's own matter: no other member writes it, and nothing is retried.
type Dump struct {
	opts       Options
	rdbVersion func() int
	changed    chan<- struct{} // Problem has another answer

	begun   chan chan error // hands the receiver of a result to run
	failure atomic.Pointer[string]
	stale   atomic.Pointer[fs.FileInfo] // Redis's file, as the last save has left it
	isLeft  atomic.Bool                 // findRedisDump has lately found the file; a status must not wait for the disk

	mu struct {
		sync.Mutex
		SaveState
		stopped bool
	}
}

// Path returns the absolute path of the file that is written, or "".
func (d *Dump) Path() string {
	if d.opts.Settings.SaveTo == "" {
		return ""
	}
	path, _ := filepath.Abs(d.opts.Settings.SaveTo) // fails only without a working directory
	return cmp.Or(path, d.opts.Settings.SaveTo)
}

// SaveState returns the state of the file's saves.
func (d *Dump) SaveState() SaveState {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.SaveState
}

// StartDump begins to write the file, and returns where the result will arrive.
func (d *Dump) StartDump() (<-chan error, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.mu.stopped:
		return nil, errDumpStopped
	case !d.mu.Running.IsZero():
		return nil, ErrSaveInProgress
	}
	d.mu.Running = d.opts.Now()
	result := make(chan error, 1)
	d.begun <- result // never full, as one runs at a time
	return result, nil
}

// NoteSave records that a client has asked for a save, and so expects Redis's file to be renewed.
func (d *Dump) NoteSave() {
	left := d.findRedisDump()
	if left == nil || d.stale.Swap(&left) != nil {
		return
	}
	wakeup.Signal(d.changed)
	d.remember(staleKey, staleRecord(left))
}

// load keeps a restart from passing for a save: it neither moves LASTSAVE, nor ends a warning.
func (d *Dump) load() error {
	stored, err := d.opts.Store.GetMeta(staleKey)
	if left := d.findRedisDump(); left != nil && bytes.Equal(stored, staleRecord(left)) {
		d.stale.Store(&left)
	}
	if err != nil || d.Path() == "" {
		return err
	}
	d.mu.Last = d.writtenAt()
	unfinished, err := d.opts.Store.GetMeta(unfinishedKey)
	if d.mu.Failed = len(unfinished) > 0; d.mu.Failed {
		d.failure.Store(new("the last save before the node's restart has failed, or was cut off"))
	}
	return err
}

// writtenAt returns the time of the file that this node writes; zero if there is none.
func (d *Dump) writtenAt() time.Time {
	if file, err := os.Stat(d.Path()); err == nil {
		return file.ModTime()
	}
	return time.Time{}
}

// remember stores what a restart must know. A failure costs only that: the next save stores it anew.
func (d *Dump) remember(key string, value []byte) {
	if err := d.opts.Store.PutMeta(key, value); err != nil {
		d.opts.Logger.Debug("cannot store the state of the dump file", "err", err)
	}
}

func staleRecord(file fs.FileInfo) []byte { return fmt.Append(nil, file.ModTime().UnixNano()) }

// findRedisDump returns Redis's file; nil if there is none, or saves renew it.
func (d *Dump) findRedisDump() fs.FileInfo {
	left, err := os.Stat(d.opts.Settings.RedisDump)
	if err != nil || !left.Mode().IsRegular() {
		return nil
	}
	if ours, err := os.Stat(d.opts.Settings.SaveTo); err == nil && os.SameFile(left, ours) {
		return nil
	}
	return left
}

// IsStale reports whether a save has left Redis's file as it was, and it still is so.
func (d *Dump) IsStale() bool { return d.stale.Load() != nil }

// Problem returns why the last save has not renewed a file, or "".
func (d *Dump) Problem() string {
	if failure := d.failure.Load(); failure != nil {
		return *failure + ". Fix that, and send BGSAVE to that node"
	}
	if left := d.stale.Load(); left != nil {
		file := d.opts.Settings.RedisDump
		return fmt.Sprintf("%s is still the file of %s, so a job that copies it saves old data. "+
			"Restart the node with --save-to %[1]s, or move the file away", file, (*left).ModTime().UTC().Format(time.RFC3339))
	}
	return ""
}

// run writes the files that StartDump asks for, until ctx ends.
func (d *Dump) run(ctx context.Context) {
	if d.opts.Settings.SaveTo+d.opts.Settings.RedisDump == "" {
		return
	}
	for {
		d.isLeft.Store(d.findRedisDump() != nil)
		select {
		case result := <-d.begun:
			result <- d.save(ctx)
		case <-time.After(tickEvery):
			d.recheckStale()
		case <-ctx.Done():
			d.stop()
			return
		}
	}
}

// stop refuses further saves, and one that has yet to begin.
func (d *Dump) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.stopped = true
	select {
	case result := <-d.begun:
		result <- errDumpStopped
	default:
	}
}

// recheckStale forgets Redis's file once it is gone, or something else has renewed it.
func (d *Dump) recheckStale() {
	left := d.stale.Load()
	if left == nil {
		return
	}
	now, err := os.Stat(d.opts.Settings.RedisDump)
	if errors.Is(err, fs.ErrNotExist) || err == nil && now.ModTime().After((*left).ModTime()) {
		d.stale.CompareAndSwap(left, nil)
		wakeup.Signal(d.changed)
	}
}

// save writes the file, and records the result.
func (d *Dump) save(ctx context.Context) error {
	path := d.Path()
	d.remember(unfinishedKey, []byte{1})
	written, err := d.writeFile(ctx, path)
	switch {
	case err == nil:
		d.remember(unfinishedKey, nil)
		d.failure.Store(nil)
		d.opts.Logger.Info("dump file written", "file", path, "keys", written.Keys, "promise", written.Promise)
	case ctx.Err() != nil:
		err = errDumpStopped
	default:
		d.failure.Store(new(reasonOf(err)))
		d.opts.Logger.Error("cannot write the file of --save-to", "err", err)
	}
	wakeup.Signal(d.changed)
	now, at := d.opts.Now(), d.writtenAt()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.Failed = err != nil; err == nil {
		d.mu.Count, d.mu.Last, d.mu.Took = d.mu.Count+1, at, now.Sub(d.mu.Running)
	}
	d.mu.Running = time.Time{}
	return err
}

// writeFile replaces the file at once, and keeps its mode: the job may run as another user.
func (d *Dump) writeFile(ctx context.Context, path string) (export.Summary, error) {
	folder, err := destination.ParseFolder(filepath.Dir(path), destination.S3Options{})
	if err != nil {
		return export.Summary{}, err
	}
	old, missing := os.Stat(path)
	file := exportedFile{folder: folder, name: filepath.Base(path), rdbVersion: d.rdbVersion()}
	written, err := file.write(ctx, d.opts.Source, func() {})
	if err == nil && missing == nil {
		err = os.Chmod(path, old.Mode().Perm())
	}
	return written, err
}
