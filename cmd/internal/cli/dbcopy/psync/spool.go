package psync

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/dynaring/dynaring/storage/wakeup"
)

// segmentSize is the size at which the spool begins another file. A file is freed once it is read.
const segmentSize = 64 << 20

// spool is a queue of bytes on disk, for one writer and one reader. It keeps a slow target from
// filling the source's output buffer. Its files have no names, so a crash leaves none behind.
type spool struct {
	dir     string
	written chan struct{} // has a value if there was a write since the reader last waited

	mu       sync.Mutex
	segments []*segment
	unread   int64
}

type segment struct {
	file       *os.File
	size, read int64
}

func newSpool(dir string) *spool { return &spool{dir: dir, written: make(chan struct{}, 1)} }

// Write's errors wrap nothing, so that a full disk is not taken for a lost connection.
func (s *spool) Write(p []byte) (int, error) {
	last, err := s.segmentToWrite()
	if err == nil {
		_, err = last.file.Write(p)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot spool the replication stream (%v): name a directory with room by --spool-dir", err)
	}
	s.mu.Lock()
	last.size += int64(len(p))
	s.unread += int64(len(p))
	s.mu.Unlock()
	wakeup.Signal(s.written)
	return len(p), nil
}

func (s *spool) segmentToWrite() (*segment, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.segments); n > 0 && s.segments[n-1].size < segmentSize {
		return s.segments[n-1], nil
	}
	file, err := os.CreateTemp(s.dir, "dynaring-copy-")
	if err != nil {
		return nil, err
	}
	s.segments = append(s.segments, &segment{file: file})
	return s.segments[len(s.segments)-1], os.Remove(file.Name())
}

// length returns the number of bytes that are not read yet.
func (s *spool) length() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unread
}

// await waits until there is something to read, but not beyond timeout, which may be nil.
func (s *spool) await(ctx context.Context, timeout <-chan time.Time) {
	for s.length() == 0 {
		select {
		case <-s.written:
		case <-timeout:
			return
		case <-ctx.Done():
			return
		}
	}
}

// spoolReader reads a spool, and waits for more at its end until ctx ends.
type spoolReader struct {
	ctx   context.Context
	spool *spool
}

func (r spoolReader) Read(p []byte) (int, error) {
	r.spool.await(r.ctx, nil)
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	file, offset, n := r.spool.consume(int64(len(p)))
	return file.ReadAt(p[:n], offset)
}

// consume returns where the next bytes are, at most limit. The spool must not be empty.
func (s *spool) consume(limit int64) (file *os.File, offset, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if first := s.segments[0]; first.read == first.size {
		first.file.Close()
		s.segments = s.segments[1:]
	}
	first := s.segments[0]
	offset, n = first.read, min(limit, first.size-first.read)
	first.read += n
	s.unread -= n
	return first.file, offset, n
}

func (s *spool) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, segment := range s.segments {
		segment.file.Close()
	}
	s.segments = nil
}
