//go:build !linux

package inventory

import "os"

// inode returns 0: inode numbers are not used on this system.
func inode(os.FileInfo) uint64 { return 0 }
