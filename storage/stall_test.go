package storage

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// A stall is reported with its cause while the log waits for the disk, and not afterwards.
func TestStall(t *testing.T) {
	t.Parallel()
	for want, kind := range map[string]errorfs.OpKind{"slow to sync": errorfs.OpFileSyncData, "slow to write": errorfs.OpFileWrite} {
		synctest.Test(t, func(t *testing.T) {
			var hangs atomic.Bool
			fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == kind && hangs.Load() {
					time.Sleep(time.Minute)
				}
				return nil
			}))
			s, err := Open(Options{Dir: "data", FS: fs})
			if err != nil {
				t.Fatal(err)
			}
			hangs.Store(true)
			synced := make(chan error)
			go func() { synced <- s.Probe() }()
			time.Sleep(20 * time.Second)
			if took, cause := s.Stall(); took != 20*time.Second || !strings.Contains(cause, want) {
				t.Errorf("a disk that is %s: %v, %q", want, took, cause)
			}
			hangs.Store(false)
			err = errors.Join(<-synced, s.Close())
			if took, cause := s.Stall(); err != nil || took != 0 {
				t.Errorf("afterwards: %v, %q, %v", took, cause, err)
			}
			once, _ := s.TakeSlowest()
			if again, _ := s.TakeSlowest(); once != time.Minute || again != 0 {
				t.Errorf("the slowest operation has taken %v, and then %v", once, again)
			}
		})
	}
}
