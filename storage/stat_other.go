//go:build !linux

package storage

import "os"

// allocated returns 0: files cannot be preallocated on this system.
func allocated(os.FileInfo) uint64 { return 0 }

// fingerprint returns "": a file cannot be told from its copies on this system.
func fingerprint(os.FileInfo) string { return "" }
