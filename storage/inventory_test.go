package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynaring/dynaring/storage/cleanstop"
)

// removeMatching returns a function that deletes the files of a directory that match a pattern.
func removeMatching(pattern string) func(dir string) error {
	return func(dir string) error {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		if len(files) == 0 {
			return errors.Join(err, fmt.Errorf("no file matches %s", pattern))
		}
		for _, file := range files {
			err = errors.Join(err, os.RemoveAll(file)) // Pebble may have removed an obsolete one meanwhile
		}
		return err
	}
}

// openOnDisk opens a store in a real directory that has a table and a log.
func openOnDisk(t *testing.T) (s *Store, dir string) {
	t.Helper()
	o := small(nil)
	o.Dir = filepath.Join(t.TempDir(), "data")
	s = open(t, o)
	put(t, s, "in a table", "v", true)
	put(t, s, "in a blob file", strings.Repeat("v", DefaultBlobBytes), true)
	closeStore(t, s)
	s = open(t, o)
	t.Cleanup(func() { s.Close() })
	put(t, s, "in the log", "v", true)
	return s, o.Dir
}

// However its files are taken away, a running store notices, and acknowledges nothing from then on.
func TestDirectoryGone(t *testing.T) {
	t.Parallel()
	move := func(dir string) error { return os.Rename(dir, dir+".old") }
	for name, takeAway := range map[string]func(dir string) error{
		"removed":                  os.RemoveAll,
		"renamed":                  move,
		"replaced by an empty one": func(dir string) error { return errors.Join(move(dir), os.Mkdir(dir, 0o755)) },
		"replaced by a file":       func(dir string) error { return errors.Join(move(dir), os.WriteFile(dir, nil, 0o600)) },
		"replaced by a copy":       func(dir string) error { return errors.Join(move(dir), os.CopyFS(dir, os.DirFS(dir+".old"))) },
		"emptied":                  removeMatching("*"),
		"logs deleted":             removeMatching("*.log"),
		"tables deleted":           removeMatching("*.sst"),
		"blob files deleted":       removeMatching("*.blob"),
		"manifest deleted":         removeMatching("MANIFEST-*"),
		"markers deleted":          removeMatching("marker.*"),
		"format file deleted":      removeMatching(formatFile),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name == "replaced by a copy" && runtime.GOOS != "linux" {
				t.Skip("files have no identity here")
			}
			s, dir := openOnDisk(t)
			if err := takeAway(dir); err != nil {
				t.Fatal(err)
			}
			err := s.Run(t.Context())
			if !errors.Is(err, ErrGone) || !errors.Is(err, ErrFailed) {
				t.Fatalf("Run: %v", err)
			}
			wantText(t, err, dir, "put it back", "--join")
			if err := tryPut(s, "later", "v", true); !errors.Is(err, ErrGone) {
				t.Errorf("a write afterwards: %v", err)
			}
		})
	}
}

// A directory that was moved away and back has every acknowledged write.
func TestDirectoryPutBack(t *testing.T) {
	t.Parallel()
	s, dir := openOnDisk(t)
	if err := os.Rename(dir, dir+".old"); err != nil {
		t.Fatal(err)
	}
	put(t, s, "before the check", "v", true)
	if err := s.Close(); !errors.Is(err, ErrGone) {
		t.Errorf("Close: %v", err)
	}
	if err := os.Rename(dir+".old", dir); err != nil {
		t.Fatal(err)
	}
	o := small(nil)
	o.Dir = dir
	s = opened(t, o)
	for _, key := range []string{"in a table", "in the log", "before the check"} {
		want(t, s, key, "v")
	}
}

// A stop right after files were deleted is not recorded as clean, or the node would mint dots again
// that were in the lost log.
func TestNoCleanStopWithoutFiles(t *testing.T) {
	t.Parallel()
	s, dir := openOnDisk(t)
	if err := removeMatching("*.log")(dir); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); !errors.Is(err, ErrGone) {
		t.Errorf("Close: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, cleanstop.File)); err == nil {
		t.Error("the stop is marked as clean")
	}
}

// If Pebble misses the directory before the check does, the error is the same.
func TestDirectoryGoneAtFlush(t *testing.T) {
	t.Parallel()
	s, dir := openOnDisk(t)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	_ = flushMemTable(s)
	if err := s.WriteError(); !errors.Is(err, ErrGone) {
		t.Errorf("after a flush: %v", err)
	}
}

// Flushes, compactions and recycled logs raise no false alarm, and the inventory stays complete.
func TestInventoryFollowsPebble(t *testing.T) {
	t.Parallel()
	o := small(nil)
	o.Dir = t.TempDir()
	s := open(t, o)
	var done atomic.Bool
	alarm := make(chan error, 1)
	go func() {
		var err error
		for err == nil && !done.Load() {
			err = verifyInventory(s.files)
			runtime.Gosched()
		}
		alarm <- err
	}()
	for i := range 400 {
		put(t, s, fmt.Sprint(i%50), strings.Repeat(fmt.Sprint(i), 5000), false)
	}
	closeStore(t, s)
	done.Store(true)
	if err := <-alarm; err != nil {
		t.Error(err)
	}
	names, err := vfs.Default.List(o.Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if _, known := s.files.Files()[name]; known != isVital(name) {
			t.Errorf("%s: in the inventory: %v", name, known)
		}
	}
}

// The inventory adds no cost to writes, and a check examines only the open files.
func TestInventoryCost(t *testing.T) {
	t.Parallel()
	var looks atomic.Int64
	o := small(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpStat || op.Kind == errorfs.OpList {
			looks.Add(1)
		}
		return nil
	})))
	s := opened(t, o)
	before := looks.Load()
	for i := range 200 {
		put(t, s, fmt.Sprint(i), "v", true)
	}
	s.verifyFiles()
	if n := looks.Load() - before; n > 10 { // Pebble may still be removing files of the start
		t.Errorf("200 writes and a check took %d looks at the directory", n)
	}
}
