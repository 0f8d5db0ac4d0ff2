package storage

import (
	"bufio"
	"cmp"
	"sync"
)

const (
	tableSuffix = ".sst"
	// tableBufferBytes is how much of a table is written at once.
	tableBufferBytes = 128 << 10
)

// tableFile buffers the table that a flush or a compaction writes. Pebble makes two writes for each block,
// of which neither ends at a page's end. Large and aligned ones take a third of the kernel's time.
type tableFile struct {
	*guardFile
	buffer    *bufio.Writer
	closeOnce func() error
}

func newTableFile(f *guardFile) *tableFile {
	return &tableFile{guardFile: f, buffer: bufio.NewWriterSize(f, tableBufferBytes), closeOnce: sync.OnceValue(f.Close)}
}

func (f *tableFile) Write(p []byte) (int, error) { return f.buffer.Write(p) }

func (f *tableFile) Sync() error { return f.flushAnd(f.guardFile.Sync) }

func (f *tableFile) SyncData() error { return f.flushAnd(f.guardFile.SyncData) }

func (f *tableFile) Close() error { return f.flushAnd(f.closeOnce) }

// flushAnd writes the buffer, and then calls next. After an error it closes the file. Pebble would leave the
// table of an aborted compaction open if its sync fails, and so the table's space would never be freed.
func (f *tableFile) flushAnd(next func() error) error {
	if err := f.buffer.Flush(); err != nil {
		return cmp.Or(err, f.closeOnce())
	}
	return next()
}
