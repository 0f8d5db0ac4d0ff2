package system

import (
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
)

// SpaceOf returns the total size of the files in a folder.
func SpaceOf(folder string) int64 {
	return sumFiles(folder, fs.FileInfo.Size)
}

// AllocatedTo returns the disk space of the files in a folder, as du does: with what is preallocated.
func AllocatedTo(folder string) int64 {
	const blockBytes = 512
	return sumFiles(folder, func(file fs.FileInfo) int64 { return file.Sys().(*syscall.Stat_t).Blocks * blockBytes })
}

// TablesOf returns the size of the files in a folder that hold data, without write-ahead logs:
// Pebble's and RocksDB's tables, and Redis's snapshot.
func TablesOf(folder string) int64 {
	return sumFiles(folder, func(file fs.FileInfo) int64 {
		if !slices.Contains([]string{".sst", ".blob", ".rdb"}, filepath.Ext(file.Name())) {
			return 0
		}
		return file.Size()
	})
}

func sumFiles(folder string, size func(fs.FileInfo) int64) (sum int64) {
	_ = filepath.WalkDir(folder, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil {
				sum += size(info)
			}
		}
		return nil // files come and go
	})
	return sum
}
