package storage

import "github.com/cockroachdb/pebble/v2/vfs"

// TempFile is scratch space in the data directory. It has no name there, so its space comes back
// when it is closed or the process ends, and nothing that happens to it fails the store.
type TempFile struct {
	file  vfs.File
	space *space
}

// Write appends to the file. Like a client's write, it fails with ErrDiskFull before the disk is.
func (f *TempFile) Write(p []byte) (int, error) {
	f.space.consume(len(p))
	if err := f.space.err(false); err != nil {
		return 0, err
	}
	return f.file.Write(p)
}

// ReadAt is of [io.ReaderAt].
func (f *TempFile) ReadAt(p []byte, at int64) (int, error) { return f.file.ReadAt(p, at) }

// Close gives the file's space back.
func (f *TempFile) Close() error { return f.file.Close() }
