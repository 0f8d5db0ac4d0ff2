package inventory

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Inventory lists the vital files of a directory. Its owner adds a file after creating it and drops
// it before removing it, so a listed file is on disk at every moment. It may be used concurrently.
type Inventory struct {
	fs      vfs.FS
	dir     string
	isVital func(name string) bool

	mu sync.Mutex
	// files maps names to inode numbers. Only files that are open for writing have one, the others
	// 0: an open inode is not reused, and keeps its number on network file systems, too.
	files map[string]uint64
}

// New returns an empty inventory of dir. It ignores the files for which isVital returns false.
func New(fsys vfs.FS, dir string, isVital func(name string) bool) *Inventory {
	return &Inventory{fs: fsys, dir: dir, isVital: isVital, files: map[string]uint64{}}
}

// Scan adds the files that exist already. The directory must not change meanwhile.
func (v *Inventory) Scan() error {
	names, err := v.fs.List(v.dir)
	for _, name := range names {
		v.Add(name)
	}
	return err
}

// Add records a file that is not open for writing.
func (v *Inventory) Add(path string) { v.put(path, 0) }

// AddOpen records a file that is open for writing, with its inode.
func (v *Inventory) AddOpen(path string) {
	var id uint64
	if info, err := v.fs.Stat(path); err == nil {
		id = inode(info)
	}
	v.put(path, id)
}

func (v *Inventory) put(path string, id uint64) {
	if name := v.fs.PathBase(path); v.isVital(name) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.files[name] = id
	}
}

// Closing forgets the inode of a file that is about to be closed.
func (v *Inventory) Closing(path string) {
	name := v.fs.PathBase(path)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.files[name] != 0 {
		v.files[name] = 0
	}
}

// Drop forgets a file that is about to be removed or renamed.
func (v *Inventory) Drop(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.files, v.fs.PathBase(path))
}

// Files returns a copy of the inventory: names, and the inodes of open files.
func (v *Inventory) Files() map[string]uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.files)
}

// Verify returns an error if a file is missing or was replaced. It reads the
// directory once, and the attributes of the few open files. Errors that prove no loss, such as too
// many open files, are ignored: if the disk fails, the next write says so.
func (v *Inventory) Verify() error {
	expected := v.Files()
	names, err := v.fs.List(v.dir)
	if IsAbsent(err) {
		return errors.New("it was removed, renamed or unmounted")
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
	current := v.Files() // the store itself may have closed or removed files meanwhile
	lost = slices.DeleteFunc(lost, func(name string) bool {
		id, ok := current[name]
		return !ok || id != expected[name]
	})
	switch len(lost) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("its file %s was deleted or replaced", lost[0])
	}
	return fmt.Errorf("%d of its files, such as %s, were deleted, replaced or unmounted", len(lost), lost[0])
}

// isLost reports whether a file is absent, or has another inode than id.
func (v *Inventory) isLost(name string, id uint64) bool {
	info, err := v.fs.Stat(v.fs.PathJoin(v.dir, name))
	return IsAbsent(err) || err == nil && id != 0 && inode(info) != id
}

// IsAbsent reports whether err says that a path leads nowhere.
func IsAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ESTALE)
}
