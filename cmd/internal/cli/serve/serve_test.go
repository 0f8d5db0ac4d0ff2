package serve

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"
)

func TestReadOnlyDirectoryUnderSystemdGetsARemedy(t *testing.T) {
	const dir = "/srv/dynaring"
	for _, c := range []struct {
		invocation string
		cause      syscall.Errno
		remedy     bool
	}{{"1f", syscall.EROFS, true}, {"", syscall.EROFS, false}, {"1f", syscall.EIO, false}} {
		t.Setenv("INVOCATION_ID", c.invocation)
		err := explainSandbox(dir, &fs.PathError{Op: "mkdir", Path: dir, Err: c.cause})
		if !errors.Is(err, c.cause) || strings.Contains(err.Error(), "ReadWritePaths="+dir) != c.remedy {
			t.Errorf("INVOCATION_ID=%s: %v", c.invocation, err)
		}
	}
}
