package storage

import (
	"fmt"
	"os"
	"syscall"
)

// allocated returns how much room a file takes on the disk.
func allocated(info os.FileInfo) uint64 {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(s.Blocks) * 512
	}
	return 0
}

// fingerprint tells a file from its copies. It changes with the file's attributes too.
func fingerprint(info os.FileInfo) string {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return fmt.Sprintf("%d %d.%09d", s.Ino, s.Ctim.Sec, s.Ctim.Nsec)
	}
	return ""
}
