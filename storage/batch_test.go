package storage

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// While a large batch is being applied, a snapshot keeps the rows that it replaces. A write stall
// holds the batch there.
func TestLargeBatchPinsReplacedRows(t *testing.T) {
	t.Parallel()
	for _, sync := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			flushes, written := make(chan struct{}), make(chan error)
			s := opened(t, small(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
					<-flushes
				}
				return nil
			}))))
			go func() {
				var err error
				for i := 0; i < 4*memTables && err == nil; i++ {
					err = tryPut(s, "k", strings.Repeat("x", int(s.space.memTable/2)), sync)
				}
				written <- err
			}()
			synctest.Wait()
			during := engineOf(s).db.Metrics().Snapshots.Count
			close(flushes)
			if err, after := <-written, engineOf(s).db.Metrics().Snapshots.Count; during != 1 || after != 0 || err != nil {
				t.Errorf("sync %v: %d snapshots during the write, and %d after it; %v", sync, during, after, err)
			}
		})
	}
}
