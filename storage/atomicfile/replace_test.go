package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestReplaceKeepsModeAndLink(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, link := filepath.Join(dir, "file"), filepath.Join(dir, "link")
	replace := func(name, text string, mode os.FileMode) {
		t.Helper()
		if err := Replace(name, []byte(text)); err != nil {
			t.Fatal(err)
		}
		got, _ := os.ReadFile(file)
		if info, err := os.Stat(file); err != nil || info.Mode() != mode || string(got) != text {
			t.Errorf("%q, %v, %v; want %q, %v", got, info, err, text, mode)
		}
	}
	replace(file, "new", 0o600)
	if err := errors.Join(os.Chmod(file, 0o640), os.Symlink(file, link)); err != nil {
		t.Fatal(err)
	}
	replace(link, "changed", 0o640)
	if left, _ := os.ReadDir(dir); len(left) != 2 {
		t.Errorf("the directory has %v", left)
	}
}
