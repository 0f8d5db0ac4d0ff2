package status

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/dynaring/dynaring/storage"
)

// A disk is reported while a sync hangs, and not before or afterwards.
func TestHangingDiskIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileSyncData && hangs.Load() {
				time.Sleep(time.Minute)
			}
			return nil
		}))
		s, err := storage.Open(storage.Options{Dir: "data", FS: fs})
		if err != nil {
			t.Fatal(err)
		}
		warning := func() string { return diskWarning("n1", s.SyncPending()) }
		hangs.Store(true)
		synced := make(chan error)
		go func() { synced <- s.Probe() }()
		if time.Sleep(time.Second); warning() != "" {
			t.Errorf("a slow sync: %s", warning())
		}
		if time.Sleep(19 * time.Second); !strings.Contains(warning(), "the disk of n1 has not answered for 20s") {
			t.Errorf("a sync that hangs: %q", warning())
		}
		hangs.Store(false)
		if err := errors.Join(<-synced, s.Close()); err != nil || warning() != "" {
			t.Errorf("afterwards: %q, %v", warning(), err)
		}
	})
}
