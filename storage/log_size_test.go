package storage

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The log of a large batch leaves the disk, also if nothing more is written.
func TestOversizedLogIsNotRecycled(t *testing.T) {
	t.Parallel()
	const memTable = 1 << 20
	fs := vfs.NewMem()
	s, err := Open(Options{Dir: "data", FS: fs, MemTableBytes: memTable})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	b := s.NewBatch()
	if b.SetMeta("large", make([]byte, 4*memTable)); s.Write(b) != nil {
		t.Fatal("the batch is refused")
	}
	hasLargeLog := func() bool {
		names, _ := fs.List("data")
		return slices.ContainsFunc(names, func(name string) bool {
			info, err := fs.Stat(fs.PathJoin("data", name))
			return err == nil && strings.HasSuffix(name, ".log") && info.Size() > 4*memTable
		})
	}
	if !hasLargeLog() {
		t.Fatal("no log has the batch")
	}
	for flushes := 0; hasLargeLog(); flushes++ {
		if flushes > 4*memTables {
			t.Fatalf("the log is still there after %d attempts", flushes)
		}
		s.retireOversizedLog()
		for s.db.Metrics().MemTable.Count > 1 { // the flush is under way
			time.Sleep(time.Millisecond)
		}
	}
}
