package local

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// maxLog is the size above which a node's log is renamed to FILE.old when the node is
	// started.
	maxLog = 16 << 20
	// shownLines is how many lines of its log are shown when a node is given up.
	shownLines = 10
	// shownBytes bounds the size of these lines.
	shownBytes = 8 << 10
)

// openLog opens a node's log to append to it.
func openLog(path string) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("no folder for the nodes' logs: %w", err)
	}
	if info, err := os.Stat(path); err == nil && info.Size() > maxLog {
		if err := os.Rename(path, path+".old"); err != nil {
			return nil, fmt.Errorf("cannot rotate a full log: %w", err)
		}
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, fmt.Errorf("a node's log: %w", err)
	}
	return f, nil
}

// lastLines returns the last n lines of a file, without repeated ones. If it cannot read the
// file, it returns the reason.
func lastLines(path string, n int) string {
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	if _, err := f.Seek(-shownBytes, io.SeekEnd); err != nil {
		_, _ = f.Seek(0, io.SeekStart) // it is shorter than that
	}
	text, err := io.ReadAll(io.LimitReader(f, shownBytes))
	if err != nil {
		return err.Error()
	}
	lines := slices.Compact(strings.Split(strings.TrimRight(string(text), "\n"), "\n"))
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
