package storage

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestObservedFileReadsAsItsFile: also at the file's end, where the page cache has only a part.
func TestObservedFileReadsAsItsFile(t *testing.T) {
	name, content := filepath.Join(t.TempDir(), "1.sst"), bytes.Repeat([]byte("0123456789"), 1000)
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := vfs.Default.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	f := new(diskWaits).observe(name, file, new(stopwatch))
	defer f.Close()
	p := make([]byte, 100)
	if n, err := f.ReadAt(p, 4093); err != nil || !bytes.Equal(p[:n], content[4093:4193]) {
		t.Errorf("%q, %v", p[:n], err)
	}
	if n, err := f.ReadAt(p, 9993); err != io.EOF || string(p[:n]) != "3456789" {
		t.Errorf("at the end: %q, %v", p[:n], err)
	}
}

// TestReadsWait: the store's reads count as waiting after a few slow ones, but not after one.
func TestReadsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay time.Duration
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(errorfs.Op) error { time.Sleep(delay); return nil }))
		file, err := fs.Create("1.sst", vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		s := &Store{guard: &guardFS{}}
		f := s.guard.waits.observe("1.sst", file, new(stopwatch))
		defer f.Close()
		for _, step := range []struct {
			reads int
			delay time.Duration
			wait  bool
		}{{100, 0, false}, {1, time.Second, false}, {5, time.Millisecond, true}, {100, 0, false}} {
			delay = step.delay
			for range step.reads {
				_, _ = f.ReadAt(make([]byte, 1), 0) // the file is empty
			}
			if s.ReadsWait() != step.wait {
				t.Errorf("after %+v, ReadsWait is %v", step, !step.wait)
			}
		}
	})
}
