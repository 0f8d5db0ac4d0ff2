package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A node that is given neither a name nor a directory finds its existing data. The host name is
// used only if there is no data.
func TestDefaultDataDir(t *testing.T) {
	t.Chdir(t.TempDir())
	host, err := HostName()
	if err != nil {
		t.Fatal(err)
	}
	file := func(path ...string) {
		t.Helper()
		name := filepath.Join(append([]string{dataFolder}, path...)...)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := func(name, dir string) {
		t.Helper()
		if got, err := defaultDataDir(name); err != nil || got != filepath.Join(dataFolder, dir) {
			t.Errorf("--name %q: got %s, %v, want %s", name, got, err, dir)
		}
	}
	want("", host)
	file("lost+found", "something")
	file("n1", "DYNARING")
	want("", "n1")
	file("n1.log") // so `dynaring local` made n1
	want("", host)
	file("box-1", "DYNARING")
	want("", "box-1")
	want("box-2", "box-2")
	file("box-2", "DYNARING")
	if _, err := defaultDataDir(""); err == nil || !strings.Contains(err.Error(), "box-1, box-2") {
		t.Errorf("of two directories: %v", err)
	}
	want("box-2", "box-2")
}
