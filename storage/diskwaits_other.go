//go:build !linux

package storage

// readCached knows nothing: only Linux can read from the page cache without waiting.
func readCached(uintptr, []byte, int64) (cached, known bool) { return false, false }
