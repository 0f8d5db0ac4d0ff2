package endpoint

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
)

// TestIsTransientDuringHandshake has a server die between accepting a client and its first reply.
func TestIsTransientDuringHandshake(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]bool{
		&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}: true,
		os.NewSyscallError("read", syscall.ECONNRESET):      true,
		os.NewSyscallError("write", syscall.EPIPE):          true,
		io.EOF: true,
		errors.New("ERR max number of clients reached"): true,
		os.NewSyscallError("write", syscall.ENOSPC):     false,
	} {
		if got := IsTransient(err); got != want {
			t.Errorf("IsTransient(%v) = %v", err, got)
		}
	}
}
