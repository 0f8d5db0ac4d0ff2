package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/storage/seal"
)

// inventory lists the files that the next Open needs, so that the store notices when another
// program takes them away. No write reports that: an open file that was unlinked, or hidden by a
// mount, still accepts writes and syncs, and loses them all when the process ends.
//
// guardFS adds a file after creating it and drops it before removing it, so a file in the inventory
// is on disk at every moment. Writes never touch the inventory.
type inventory struct {
	fs  vfs.FS
	dir string

	mu sync.Mutex
	// files maps names to identities. Only files that are open for writing have an identity, the
	// others 0: an open inode is not reused, and keeps its number on network file systems, too.
	files map[string]uint64
}

// isVital reports whether the store loses data, or does not open, without the file of this name.
func isVital(name string) bool {
	return name == formatFile || strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob") || seal.Covers(name)
}

// scan adds the files that exist already. Pebble must not be changing the directory.
func (v *inventory) scan() error {
	names, err := v.fs.List(v.dir)
	for _, name := range names {
		v.add(name)
	}
	return err
}

// add records a file that is not open for writing.
func (v *inventory) add(path string) { v.put(path, 0) }

// addOpen records a file that is open for writing, with its identity.
func (v *inventory) addOpen(path string) {
	var id uint64
	if info, err := v.fs.Stat(path); err == nil {
		id = inode(info)
	}
	v.put(path, id)
}

func (v *inventory) put(path string, id uint64) {
	if name := v.fs.PathBase(path); isVital(name) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.files[name] = id
	}
}

// closing forgets the identity of a file that is about to be closed.
func (v *inventory) closing(path string) {
	name := v.fs.PathBase(path)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.files[name] != 0 {
		v.files[name] = 0
	}
}

// drop forgets a file that is about to be removed or renamed.
func (v *inventory) drop(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.files, v.fs.PathBase(path))
}

func (v *inventory) snapshot() map[string]uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.files)
}

// verify returns an error that wraps ErrGone if a file is missing or was replaced. It reads the
// directory once, and the attributes of the few open files. Errors that prove no loss, such as too
// many open files, are ignored: if the disk fails, the next write says so.
func (v *inventory) verify() error {
	expected := v.snapshot()
	names, err := v.fs.List(v.dir)
	if isAbsent(err) {
		return fmt.Errorf("%w: it was removed, renamed or unmounted", ErrGone)
	}
	if err != nil {
		return nil
	}
	slices.Sort(names)
	var lost []string
	for _, name := range slices.Sorted(maps.Keys(expected)) {
		_, listed := slices.BinarySearch(names, name)
		if (!listed || expected[name] != 0) && v.isLost(name, expected[name]) {
			lost = append(lost, name)
		}
	}
	current := v.snapshot() // the store itself may have closed or removed files meanwhile
	lost = slices.DeleteFunc(lost, func(name string) bool {
		id, ok := current[name]
		return !ok || id != expected[name]
	})
	switch len(lost) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%w: its file %s was deleted or replaced", ErrGone, lost[0])
	}
	return fmt.Errorf("%w: %d of its files, such as %s, were deleted, replaced or unmounted", ErrGone, len(lost), lost[0])
}

// isLost reports whether a file is absent, or is not the file of identity id.
func (v *inventory) isLost(name string, id uint64) bool {
	info, err := v.fs.Stat(v.fs.PathJoin(v.dir, name))
	return isAbsent(err) || err == nil && id != 0 && inode(info) != id
}

// isAbsent reports whether err says that a path leads nowhere.
func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
}
