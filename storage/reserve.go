package storage

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// reserveFile begins the names of the reserve's files. Neither Pebble nor older programs care about them.
	reserveFile = "RESERVE"
	// The reserve has so many parts, and so many of them are in files.
	reserveParts, reserveFiles = 8, 7
	// maxReserve bounds the reserve. Who wants more to be left free wants it for other programs.
	maxReserve = 128 << 20
)

// reserve is room that only the store can use. Anybody's files can take what is free on a disk, or in a
// quota, to the last byte. So most of the reserve (space.go) is in files, which have no content and only
// take their room. When the store finds no room for what it writes, it removes one file after the other
// (guardFS). They come back once a second if there is room for them.
//
// They are several so that somebody who goes on filling the disk gets little of it each time.
type reserve struct {
	fs       vfs.FS
	dir      string
	fileSize uint64        // bytes that a file takes; 0: there are none
	token    chan struct{} // holds a token while files are made or removed
	files    int           // that are there; whoever has the turn may use it

	held     atomic.Uint64 // bytes that they take; 0 where a file system cannot promise room
	complete atomic.Bool   // all are there
}

func (r *reserve) filePath(i int) string { return r.fs.PathJoin(r.dir, fmt.Sprint(reserveFile, i)) }

// load looks for the files that the last process has left.
func (r *reserve) load() {
	for i := range reserveFiles {
		info, err := r.fs.Stat(r.filePath(i))
		if err != nil {
			continue
		}
		if n := allocated(info); r.fileSize > 0 && n >= r.fileSize && n < 2*r.fileSize && r.files == i {
			r.files++
			r.held.Add(n)
		} else { // --min-free-disk was another, or it is a copy
			_ = r.fs.Remove(r.filePath(i))
		}
	}
}

// refill makes the files that are missing while there is room: free bytes, if known.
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

// createFile makes the next file. What it takes counts before it does: see space.checkDisk.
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

// release removes a file for whoever writes now, and reports false if there is none.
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
