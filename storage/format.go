package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The format file names the format of a data directory. The number rises whenever a release can
// store something that the release before cannot read, so that an older program refuses the
// directory instead of taking its rows for damaged. testdata/formats lists what each format has.
const (
	formatPrefix = "dynaring data directory, format "

	formatNoChecksums = 1 // rows have no checksums; refused
	formatNoHighWater = 2 // rows have no high-water marks; raised when it is opened
	formatHighWater   = 3 // this and later ones are kept until RaiseFormat

	formatBlobs = 5 // the first with blob files (blob.go), whose space older programs would not count

	// From formatCoveredMarks on, each high-water mark of the current incarnation is covered by its row's
	// cell or by its slot's floor. Older releases do not see to that, so this format begins an incarnation.
	formatCoveredMarks = 5

	// FormatCancelledLeaves is the first format whose membership log may cancel a leave, or rewind
	// a change of weight. An older program would ignore these events, and compute another ring.
	FormatCancelledLeaves = 7

	// FormatSiblingRows is the first format in which the values of siblings may have rows of their own (long_strings.go).
	FormatSiblingRows = 8

	// FormatStrictKeys is the first format whose settings may have strict-prefixes. An older program would keep
	// that setting, and write the keys as ordinary ones.
	FormatStrictKeys = 10

	// Format is the newest format. A release that stores no new bytes keeps it.
	Format = 10

	adviceOlder = "replace one node after the other: move its directory away, start it with an empty one, under its name and with --join, " +
		"and wait until DCLUSTER SETTLED says 1; or start the version of dynaring that wrote it"
)

// harmlessFiles may lie in a directory that counts as empty: file systems and an interrupted
// first Open leave them there.
var harmlessFiles = []string{lockFile, formatFile + tempSuffix, "lost+found"}

// Format returns the format of the directory.
func (s *Store) Format() int { return int(s.format.Load()) }

// RaiseFormat durably gives the directory a format, unless it has that or a newer one. Cells must not be
// written before that, because there are no writers of older formats. It must not be called concurrently with itself.
func (s *Store) RaiseFormat(format int) error {
	if format <= s.Format() {
		return nil
	}
	if s.Format() < formatCoveredMarks && format >= formatCoveredMarks {
		if _, err := s.NextIncarnation(); err != nil { // first: a crash may come between the two
			return err
		}
	}
	if err := s.beginWrite(); err != nil {
		return err
	}
	defer s.refs.release()
	return s.writeFormat(format)
}

func (s *Store) writeFormat(format int) error {
	if err := writeMarker(s.fs, s.dir, formatFile, formatLine(format)); err != nil {
		return err
	}
	s.format.Store(int32(format))
	return nil
}

// loadFormat makes sure that this program reads the directory, and turns an empty directory into a
// data directory of maxFormat.
func (s *Store) loadFormat(maxFormat int) error {
	content, err := readMarker(s.fs, s.dir, formatFile)
	if err != nil {
		return err
	}
	if content == nil {
		if err := checkEmpty(s.fs, s.dir); err != nil {
			return err
		}
		return s.writeFormat(maxFormat)
	}
	format, err := parseFormat(content, maxFormat)
	s.format.Store(int32(format))
	return err
}

// ReadFormat returns the format of a data directory, which may be in use; 0 if there is none yet. It refuses the formats
// that Open refuses with that [Options.MaxFormat].
func ReadFormat(dir string, maxFormat int) (int, error) {
	content, err := readMarker(vfs.Default, dir, formatFile)
	if err != nil || content == nil {
		return 0, err
	}
	return parseFormat(content, maxFormat)
}

func checkEmpty(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	for _, name := range names {
		if !slices.Contains(harmlessFiles, name) {
			return fmt.Errorf("%w: it holds %s but no %s file; give an empty directory", ErrForeign, name, formatFile)
		}
	}
	return err
}

// parseFormat returns the format that a format file names, if this program reads it, and it is not above maxFormat.
func parseFormat(content []byte, maxFormat int) (int, error) {
	number, ok := strings.CutPrefix(string(bytes.TrimSpace(content)), formatPrefix)
	format, err := strconv.Atoi(number)
	switch {
	case !ok:
		return 0, fmt.Errorf("%w: its %s file says %.40q", ErrForeign, formatFile, content)
	case format == formatNoChecksums:
		return 0, fmt.Errorf("%w: it is in format %d, whose rows have no checksums, and this program reads formats %d to %d; %s",
			ErrFormat, format, formatNoHighWater, Format, adviceOlder)
	case err != nil || format < formatNoHighWater || format > Format:
		return 0, fmt.Errorf("%w: it is in format %.20s and this program reads formats %d to %d; start the version of dynaring that wrote it, or a newer one",
			ErrFormat, number, formatNoHighWater, Format)
	case format > maxFormat:
		return 0, fmt.Errorf("%w: it is in format %d already, and the release that --compatible-with names reads formats up to %d; "+
			"start without that flag, or restore a backup into a new cluster to go back", ErrFormat, format, maxFormat)
	}
	return format, nil
}

func formatLine(format int) string { return fmt.Sprintf("%s%d\n", formatPrefix, format) }

// Find returns the names of the data directories in a folder, sorted. There are none if the folder
// does not exist.
func Find(folder string) (names []string, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot look for data directories: %w", err)
	}
	for _, e := range entries {
		if _, err := os.Stat(filepath.Join(folder, e.Name(), formatFile)); err == nil {
			names = append(names, e.Name())
		}
	}
	return names, nil
}
