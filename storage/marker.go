package storage

import (
	"errors"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/cleanstop"
)

// errMarkerMismatch is the cause of the error for a file that does not match the marker of a
// clean stop.
var errMarkerMismatch = errors.New("it is not as the last clean stop has left it")

// writeCleanStop writes the marker of a clean stop of actor. Pebble must be closed, and its
// files synced.
func writeCleanStop(fsys vfs.FS, dir, actor string) error {
	// Files that Pebble has removed must not come back after a power cut: the marker does not
	// list them.
	if err := syncDir(fsys, dir); err != nil {
		return err
	}
	text, err := cleanstop.Text(fsys, dir, actor)
	if err != nil {
		return err
	}
	return writeMarker(fsys, dir, cleanstop.File, text)
}

// consumeCleanStop durably removes the marker of a clean stop, and returns the actor that
// stopped, "" if there was no marker. If the files do not match the marker, the marker stays
// and the error is ErrDamaged.
func consumeCleanStop(fsys vfs.FS, dir string) (actor string, err error) {
	content, err := readMarker(fsys, dir, cleanstop.File)
	if err != nil || content == nil {
		return "", err
	}
	actor, whole := cleanstop.Actor(string(content))
	if whole {
		now, err := cleanstop.Text(fsys, dir, actor)
		if err != nil {
			return "", err
		}
		if file := cleanstop.Difference(string(content), now); file != "" {
			return "", &damagedError{file: file, cause: errMarkerMismatch}
		}
	}
	_, err = consumeMarker(fsys, dir, cleanstop.File)
	return actor, err
}

// Files of a data directory beside Pebble's own. The format file is written first, so a
// directory without it is not ours. The copied file marks a checkpoint that has not been opened
// yet. Package cleanstop describes one more marker.
const (
	formatFile = "DYNARING"
	copiedFile = "COPIED"
	lockFile   = "LOCK" // Pebble's
	tempSuffix = ".tmp"

	maxMarkerBytes = 4 << 20
)

// makeDir makes dir and syncs the directories that hold the new names.
func makeDir(fsys vfs.FS, dir string) error {
	var parents []string
	for path := dir; ; path = fsys.PathDir(path) {
		if _, err := fsys.Stat(path); err == nil || fsys.PathDir(path) == path {
			break
		}
		parents = append(parents, fsys.PathDir(path))
	}
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, parent := range parents {
		if err := syncDir(fsys, parent); err != nil {
			return err
		}
	}
	return nil
}

func syncDir(fsys vfs.FS, dir string) error {
	d, err := fsys.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// readMarker returns a small file's content, nil if there is none.
func readMarker(fsys vfs.FS, dir, name string) ([]byte, error) {
	f, err := fsys.Open(fsys.PathJoin(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.LimitReader(f, maxMarkerBytes))
	return content, errors.Join(err, f.Close())
}

// consumeMarker durably removes a small file and returns its content, nil if there was none.
func consumeMarker(fsys vfs.FS, dir, name string) ([]byte, error) {
	content, err := readMarker(fsys, dir, name)
	if err != nil || content == nil {
		return nil, err
	}
	if err := fsys.Remove(fsys.PathJoin(dir, name)); err != nil {
		return nil, err
	}
	return content, syncDir(fsys, dir)
}

// writeMarker writes a small file durably and atomically.
func writeMarker(fsys vfs.FS, dir, name, content string) error {
	temp := fsys.PathJoin(dir, name+tempSuffix)
	f, err := fsys.Create(temp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, content)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := fsys.Rename(temp, fsys.PathJoin(dir, name)); err != nil {
		return err
	}
	return syncDir(fsys, dir)
}

// SaveFile leaves a small file in the data directory, for the next start's ConsumeFile.
func (s *Store) SaveFile(name string, content []byte) error {
	return writeMarker(s.fs, s.dir, name, string(content))
}

// ConsumeFile durably removes a file of SaveFile, which works on a full disk too. It returns the
// first maxMarkerBytes, or nil if there was no such file.
func (s *Store) ConsumeFile(name string) ([]byte, error) { return consumeMarker(s.fs, s.dir, name) }
