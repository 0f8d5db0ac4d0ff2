package inventory

import (
	"os"
	"syscall"
)

// inode returns the inode number of a file; 0 if the file system has none.
func inode(info os.FileInfo) uint64 {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return s.Ino
	}
	return 0
}
