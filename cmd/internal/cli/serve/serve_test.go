package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/identity"
	"github.com/dynaring/dynaring/storage"
)

func TestTheUnitEndsOnEachFinalExitCode(t *testing.T) {
	unit, err := os.ReadFile("../../../../packaging/systemd/dynaring.service")
	if err != nil {
		t.Fatal(err)
	}
	gone, goneIsFinal := finalExitCode(fmt.Errorf("storage: %w", storage.ErrGone))
	copied, copyIsFinal := finalExitCode(errors.Join(fmt.Errorf("peers: %w", &identity.CopyError{})))
	if line := fmt.Sprintf("\nRestartPreventExitStatus=%d %d\n", gone, copied); !goneIsFinal || !copyIsFinal || !strings.Contains(string(unit), line) {
		t.Errorf("final: %v, %v; the unit needs %q", goneIsFinal, copyIsFinal, line)
	}
	if _, final := finalExitCode(storage.ErrFailed); final {
		t.Error("a failed write prevents a restart")
	}
}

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
