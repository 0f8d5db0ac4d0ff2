package storage

import (
	"fmt"
	"os"
	"syscall"
)

// allocated returns how much space a file takes on the disk.
func allocated(info os.FileInfo) uint64 {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(s.Blocks) * 512
	}
	return 0
}

// fingerprint distinguishes a file from its copies, by inode and ctime. It changes with the
// file's attributes too.
func fingerprint(info os.FileInfo) string {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return fmt.Sprintf("%d %d.%09d", s.Ino, s.Ctim.Sec, s.Ctim.Nsec)
	}
	return ""
}
