package ports

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestListenUnix(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	ln, err := listenUnix(path, 0o770)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o770 {
		t.Errorf("%v, %v", info, err)
	}
	if _, err := listenUnix(path, 0); err == nil || !strings.Contains(err.Error(), "another program uses it") {
		t.Errorf("a socket in use: %v", err)
	}
	ln.(*net.UnixListener).SetUnlinkOnClose(false) // as after a crash
	ln.Close()
	if ln, err = listenUnix(path, 0); err != nil {
		t.Fatal(err)
	}
	ln.Close()
	if err := os.WriteFile(path, []byte("data"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := listenUnix(path, 0); err == nil {
		t.Error("a file with data was replaced")
	}
	if text, _ := os.ReadFile(path); string(text) != "data" {
		t.Errorf("the file has %q", text)
	}
}
