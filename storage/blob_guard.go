package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// blobGuard is guardFS with what blob files need besides. Pebble 2.1 handles their errors worse
// than those of tables. blobGuard makes up for that, so that a full disk, a failed write and damage
// have the same outcome for both.
type blobGuard struct{ *guardFS }

// Open fails the store if a blob file is missing or its footer is damaged. Pebble would panic, so it
// gets an error that does not tell.
func (g blobGuard) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := g.guardFS.Open(name, opts...)
	if !strings.HasSuffix(name, blobSuffix) || isExhausted(err) {
		return f, err
	}
	if err == nil {
		if _, err = readBlobFooter(f); err == nil {
			return f, nil
		}
		_ = f.Close() // it was only read
	}
	g.fault.set("read "+g.PathBase(name), err)
	return nil, ErrFailed
}

// Create first verifies the input of a blob rewrite, because Pebble panics if a rewrite finds
// damage.
func (g blobGuard) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == blobRewrite {
		if err := verifyBlobFile(g, g.rewriting); err != nil {
			return nil, fmt.Errorf("%s: %w", g.PathBase(g.rewriting), err)
		}
	}
	f, err := g.guardFS.Create(name, c)
	if file, ok := f.(*guardFile); ok && strings.HasSuffix(name, blobSuffix) {
		return &blobFile{guardFile: file}, nil
	}
	return f, err
}

// blobMagic ends every blob file.
var blobMagic = []byte("\xf0\x9f\xaa\xb3\xf0\x9f\xa6\x80")

// blobFile is a blob file that is being written. Pebble panics if its last write, or the sync or
// close after that, returns an error. So the last write waits for space even in a compaction, and
// from then on every error only fails the store. After an error of an earlier write, Pebble leaves
// the unfinished file on the disk, so Close removes it.
type blobFile struct {
	*guardFile
	complete bool // the last write has begun
	aborted  bool // Pebble has got an error
}

func (f *blobFile) Write(p []byte) (int, error) {
	if len(p) < len(blobMagic) || bytes.HasSuffix(p, blobMagic) { // Pebble's buffer may split the magic
		f.complete, f.policy = true, retryWhenFull
	}
	n, err := f.guardFile.Write(p)
	if f.complete {
		n = len(p)
	}
	return n, f.report(err)
}

func (f *blobFile) Sync() error { return f.report(f.guardFile.Sync()) }

func (f *blobFile) SyncData() error { return f.report(f.guardFile.SyncData()) }

func (f *blobFile) SyncTo(length int64) (bool, error) {
	full, err := f.guardFile.SyncTo(length)
	return full, f.report(err)
}

func (f *blobFile) Close() error {
	err := f.guardFile.Close()
	if f.aborted {
		_ = f.g.Remove(f.name) // if it stays, the next Open removes it
	}
	return f.report(err)
}

// report returns the error that Pebble is to get.
func (f *blobFile) report(err error) error {
	if err == nil || f.complete {
		return nil
	}
	f.aborted = true
	return err
}

// beginRewrite and endRewrite are called around each blob rewrite, on its goroutine. Pebble runs one
// at a time.
func (s *Store) beginRewrite(info pebble.BlobFileRewriteInfo) {
	s.space.compacting.Add(1)
	s.guard.rewriting = s.fs.PathJoin(s.dir, info.Input.DiskFileNum.String()+blobSuffix)
}

func (s *Store) endRewrite(info pebble.BlobFileRewriteInfo) {
	s.space.compacting.Add(-1)
	if info.Err != nil && !errors.Is(info.Err, pebble.ErrCancelledCompaction) {
		s.backgroundError(info.Err) // Pebble does not report it as one
	}
}

// readBlobFooter returns a reader of a blob file. The caller closes f, not the reader.
func readBlobFooter(f vfs.File) (*blob.FileReader, error) {
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, err
	}
	return blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{})
}

// verifyBlobFile verifies the checksums of all blocks of a blob file.
func verifyBlobFile(fsys vfs.FS, path string) error {
	f, err := fsys.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := readBlobFooter(f)
	if err != nil {
		return err
	}
	ctx := context.Background()
	index, err := r.ReadIndexBlock(ctx, block.NoReadEnv, nil)
	if err != nil {
		return err
	}
	defer index.Release()
	// After a header, the index has a column with the offset of each block and the end of the last.
	const headerBytes, offsetsColumn = 4, 1
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), headerBytes)
	offsets := colblk.DecodeColumn(&columns, offsetsColumn, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range columns.Rows() {
		at := block.Handle{Offset: offsets.At(i), Length: offsets.At(i+1) - offsets.At(i) - block.TrailerLen}
		values, err := r.ReadValueBlock(ctx, block.NoReadEnv, nil, at)
		if err != nil {
			return err
		}
		values.Release()
	}
	return nil
}

// checkBlobFiles returns an error if the directory's blob files have less than the given size,
// which is that in the MANIFEST. When it opens a directory, Pebble checks only the tables.
func checkBlobFiles(fsys vfs.FS, dir string, want uint64) error {
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	var size uint64
	for _, name := range names {
		if !strings.HasSuffix(name, blobSuffix) {
			continue
		}
		info, err := fsys.Stat(fsys.PathJoin(dir, name))
		if err != nil {
			return err
		}
		size += uint64(info.Size())
	}
	if size < want {
		return &damagedError{cause: fmt.Errorf("blob files are missing or truncated: they have %d of %d bytes", size, want)}
	}
	return nil
}
