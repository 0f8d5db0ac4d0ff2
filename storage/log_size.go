package storage

import (
	"slices"
	"strings"
)

// Pebble recycles its log files, and each stays as large as it has ever been. One large batch would take its size from
// the disk for good, which could keep a small disk full when all keys are gone (invariant: no dead end). So
// guardFS replaces such a log instead of recycling it.

// isOversizedLog reports whether a file is a log that has held far more than a memtable.
func (g *guardFS) isOversizedLog(path string) bool {
	if !strings.HasSuffix(path, ".log") || !g.owns(path) {
		return false
	}
	info, err := g.FS.Stat(path)
	return err == nil && info.Size() > 2*g.space.memTable
}

// retireOversizedLog begins the next log if any is oversized. A full disk takes too few writes for that log's turn to come.
func (s *Store) retireOversizedLog() {
	names, _ := s.fs.List(s.dir) // the caller tries again in a second
	if !slices.ContainsFunc(names, func(name string) bool { return s.guard.isOversizedLog(s.fs.PathJoin(s.dir, name)) }) || s.begin() != nil {
		return
	}
	defer s.refs.release()
	_, _ = engineOf(s).db.AsyncFlush() // a failure of the disk reaches the guard
}
