package storage

import (
	"os"
	"path/filepath"
	"testing"
)

// A directory is the same after a restart, and a copy is another one, whatever its times say.
func TestFingerprint(t *testing.T) {
	dir, copied := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "copy")
	birth := func(dir string) string {
		s, err := Open(Options{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		b := s.Fingerprint()
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		return b
	}
	first := birth(dir)
	if again := birth(dir); first == "" || again != first {
		t.Errorf("%q, and %q after a restart", first, again)
	}
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(filepath.Join(dir, formatFile))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(filepath.Join(copied, formatFile), info.ModTime(), info.ModTime()); err != nil {
		t.Fatal(err)
	}
	if other := birth(copied); other == first {
		t.Errorf("the copy cannot be told from the original: %q", other)
	}
}
