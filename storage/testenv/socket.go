package testenv

import (
	"os"
	"testing"
)

// SocketDir is t.TempDir for Unix sockets, whose paths are limited to about 100 bytes. The test's
// name, or TMPDIR on macOS, would take most of them.
func SocketDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "socket")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
