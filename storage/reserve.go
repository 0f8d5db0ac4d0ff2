package storage

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// reserveFile is the prefix of the reserve's file names. Pebble and older programs ignore
	// these files.
	reserveFile = "RESERVE"
	// Of the reserve's reserveParts equal parts, reserveFiles are held in files.
	reserveParts, reserveFiles = 8, 7
	// maxReserve bounds the reserve. A larger --min-free-disk is meant for other programs.
	maxReserve = 128 << 20
)

// reserve is disk space that only the store can use. Other programs can fill a disk, or a
// quota, to the last byte. So most of the reserve (space.go) is held in preallocated ballast
// files. When a write finds no space, guardFS removes one file after the other. Once a second
// they are recreated if there is space.
//
// There are several files, so that a program that keeps filling the disk gets only a little
// each time.
type reserve struct {
	fs       vfs.FS
	dir      string
	fileSize uint64        // bytes that a file takes; 0: there are none
	token    chan struct{} // a semaphore, held while files are made or removed
	files    int           // how many exist; guarded by token

	held     atomic.Uint64 // bytes that they take; 0 if the file system cannot preallocate
	complete atomic.Bool   // all are there
}

func (r *reserve) filePath(i int) string { return r.fs.PathJoin(r.dir, fmt.Sprint(reserveFile, i)) }

// load adopts the files that the last process has left.
func (r *reserve) load() {
	for i := range reserveFiles {
		info, err := r.fs.Stat(r.filePath(i))
		if err != nil {
			continue
		}
		if n := allocated(info); r.fileSize > 0 && n >= r.fileSize && n < 2*r.fileSize && r.files == i {
			r.files++
			r.held.Add(n)
		} else { // --min-free-disk has changed, or the directory is a copy
			_ = r.fs.Remove(r.filePath(i))
		}
	}
}

// refill creates the missing files while there is space. free is the free space, if known.
func (r *reserve) refill(free uint64, known bool) {
	if r.fileSize == 0 || r.complete.Load() {
		return
	}
	r.token <- struct{}{}
	defer func() { <-r.token }()
	for ; r.files < reserveFiles && (!known || free >= 2*r.fileSize); free -= r.fileSize {
		if isExhausted(r.createFile()) {
			return
		}
		r.files++
	}
	r.complete.Store(r.files == reserveFiles)
}

// createFile creates the next file. Its size is counted before it is allocated: see
// space.checkDisk.
func (r *reserve) createFile() error {
	f, err := r.fs.Create(r.filePath(r.files), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	r.held.Add(r.fileSize)
	err = f.Preallocate(0, int64(r.fileSize))
	info, failed := f.Stat()
	if err != nil || failed != nil || allocated(info) < r.fileSize {
		r.held.Add(-r.fileSize)
	}
	if err = errors.Join(err, f.Close()); isExhausted(err) {
		_ = r.fs.Remove(r.filePath(r.files))
	}
	return err
}

// release removes a file to make space for the current write, and reports false if there is
// none.
func (r *reserve) release() bool {
	r.token <- struct{}{}
	defer func() { <-r.token }()
	if r.held.Load() == 0 || r.fs.Remove(r.filePath(r.files-1)) != nil {
		return false
	}
	r.files--
	r.complete.Store(false)
	r.held.Add(-r.fileSize)
	return true
}
