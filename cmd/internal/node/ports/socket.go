package ports

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
)

// listenUnix opens the Unix socket for clients, and sets its permissions unless they are 0. It
// replaces a socket that a process has left behind, but not one that is in use.
func listenUnix(path string, perm fs.FileMode) (net.Listener, error) {
	if old, err := os.Stat(path); err == nil && old.Mode()&fs.ModeSocket != 0 {
		c, err := net.Dial("unix", path)
		if err == nil {
			c.Close()
			return nil, fmt.Errorf("--unixsocket %s: another program uses it", path)
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			os.Remove(path) // if this fails, so does Listen
		}
	}
	ln, err := net.Listen("unix", path)
	if err == nil && perm != 0 {
		if err = os.Chmod(path, perm); err != nil {
			ln.Close()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("--unixsocket %s: %w", path, err)
	}
	return ln, nil
}
