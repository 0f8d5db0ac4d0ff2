//go:build !linux

package storage

import "os"

// allocated would return how much room a file takes. Files cannot be given room in advance here.
func allocated(os.FileInfo) uint64 { return 0 }

// birth would tell a file from its copies.
func birth(os.FileInfo) string { return "" }
