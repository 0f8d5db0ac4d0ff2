package system

import (
	"io/fs"
	"path/filepath"
	"slices"
)

// SpaceOf returns the total size of the files in a folder.
func SpaceOf(folder string) int64 {
	return sumFiles(folder, func(string) bool { return true })
}

// TablesOf returns the size of the files in a folder that hold data, without write-ahead logs:
// Pebble's and RocksDB's tables, and Redis's snapshot.
func TablesOf(folder string) int64 {
	return sumFiles(folder, func(name string) bool {
		return slices.Contains([]string{".sst", ".blob", ".rdb"}, filepath.Ext(name))
	})
}

func sumFiles(folder string, counts func(name string) bool) (sum int64) {
	_ = filepath.WalkDir(folder, func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && counts(name) {
			if info, err := d.Info(); err == nil {
				sum += info.Size()
			}
		}
		return nil // files come and go
	})
	return sum
}
