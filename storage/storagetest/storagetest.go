package storagetest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/cleanstop"
)

// Damage changes one bit of the value stored with row in dir, which no store may have open. bit
// counts from the value's first bit, and wraps around at its end.
func Damage(fs vfs.FS, dir string, row []byte, bit int) error {
	return Change(fs, dir, func(db *pebble.DB) error {
		value, closer, err := db.Get(row)
		if err != nil {
			return fmt.Errorf("row %q: %w", row, err)
		}
		value = bytes.Clone(value)
		bit %= 8 * len(value)
		value[bit/8] ^= 1 << (bit % 8)
		return errors.Join(closer.Close(), db.Set(row, value, pebble.Sync))
	})
}

// Change opens the database without a store. If the last stop was clean it rewrites the marker,
// so that the store cannot notice the change.
func Change(fs vfs.FS, dir string, do func(*pebble.DB) error) error {
	if err := changeOnly(fs, dir, do); err != nil {
		return fmt.Errorf("damaging %s: %w", dir, err)
	}
	path := fs.PathJoin(dir, cleanstop.File)
	f, err := fs.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	marker, err := io.ReadAll(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	actor, whole := cleanstop.Actor(string(marker))
	if !whole {
		return fmt.Errorf("%s is not whole: %q", path, marker)
	}
	text, err := cleanstop.Text(fs, dir, actor)
	if err != nil {
		return err
	}
	if f, err = fs.Create(path, vfs.WriteCategoryUnspecified); err != nil {
		return err
	}
	_, err = io.WriteString(f, text)
	return errors.Join(err, f.Sync(), f.Close())
}

func changeOnly(fs vfs.FS, dir string, do func(*pebble.DB) error) error {
	db, err := pebble.Open(dir, &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatValueSeparation, Logger: quiet{}})
	if err != nil {
		return err
	}
	return errors.Join(do(db), db.Close())
}

// quiet is a logger of Pebble's that says nothing.
type quiet struct{}

func (quiet) Infof(string, ...any)  {}
func (quiet) Errorf(string, ...any) {}
func (quiet) Fatalf(format string, args ...any) {
	panic(fmt.Sprintf(format, args...)) // of a test
}
