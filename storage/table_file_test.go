package storage

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableCounts is a file system that counts what happens to the tables that are written.
type tableCounts struct {
	vfs.FS
	open, writes atomic.Int64
}

func (c *tableCounts) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, tableSuffix) {
		return f, err
	}
	c.open.Add(1)
	return countedTable{f, c}, nil
}

type countedTable struct {
	vfs.File
	counts *tableCounts
}

func (f countedTable) Write(p []byte) (int, error) { f.counts.writes.Add(1); return f.File.Write(p) }

func (f countedTable) Close() error { f.counts.open.Add(-1); return f.File.Close() }

// A table takes few writes, and is closed also if its compaction runs out of space, wherever that happens.
func TestTableFile(t *testing.T) {
	const blocks = 20
	block := make([]byte, blockBytes)
	for room := range blocks + 2 {
		mem := vfs.NewMem()
		counts := &tableCounts{FS: mem}
		o := small(counts)
		o.MinFreeBytes = 80 << 20
		s := opened(t, o)
		name := mem.PathJoin(s.dir, "999999"+tableSuffix)
		created, err := s.guard.Create(name, compaction)
		if err != nil {
			t.Fatal(err)
		}
		counts.writes.Store(0)
		f := vfs.NewSyncingFile(created, vfs.SyncingFileOptions{}) // as Pebble does
		for i := 0; i <= blocks && err == nil; i++ {
			if i == room {
				mem.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1, TotalBytes: 1 << 40})
			}
			if i < blocks {
				_, err = f.Write(block)
			} else {
				err = f.Sync()
			}
		}
		_ = f.Close() // err says more
		info, _ := mem.Stat(name)
		if whole := info.Size() == blocks*blockBytes; whole != (room > blocks) || whole == isFull(err) {
			t.Errorf("with room for %d blocks: %d bytes, %v", room, info.Size(), err)
		}
		if counts.open.Load() != 0 || counts.writes.Load() > 1+blocks*blockBytes/tableBufferBytes {
			t.Errorf("with room for %d blocks: %d writes, %d open tables", room, counts.writes.Load(), counts.open.Load())
		}
	}
}
