package storage

import "golang.org/x/sys/unix"

// readCached fills p from the page cache, and reports whether that has all of it. known is false if the
// file system cannot read without waiting.
func readCached(fd uintptr, p []byte, offset int64) (cached, known bool) {
	n, err := unix.Preadv2(int(fd), [][]byte{p}, offset, unix.RWF_NOWAIT)
	return err == nil && n == len(p), err == nil || err == unix.EAGAIN || err == unix.EINTR
}
