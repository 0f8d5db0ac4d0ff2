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
		for engineOf(s).db.Metrics().MemTable.Count > 1 { // the flush is under way
			time.Sleep(time.Millisecond)
		}
	}
}

// smallFS reports a disk of 8 MiB.
type smallFS struct{ vfs.FS }

func (smallFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 8 << 20, AvailBytes: 8 << 20}, nil
}

// The MANIFEST does not grow with the store's age.
func TestManifestFitsTheDisk(t *testing.T) {
	t.Parallel()
	fs := smallFS{vfs.NewMem()}
	s, err := Open(Options{Dir: "data", FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	for range 200 {
		b := s.NewBatch()
		if b.SetMeta(strings.Repeat("k", 1000), []byte("v")); s.Write(b) != nil || engineOf(s).db.Flush() != nil {
			t.Fatal("the batch is not flushed")
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	var size int64
	names, _ := fs.List("data")
	for _, name := range names {
		if info, err := fs.Stat(fs.PathJoin("data", name)); err == nil && strings.HasPrefix(name, "MANIFEST") {
			size += info.Size()
		}
	}
	if size == 0 || size > 200<<10 {
		t.Errorf("the MANIFESTs of one row take %d bytes", size)
	}
}
