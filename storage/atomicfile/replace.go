package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// Replace gives a file new contents, by renaming a synced copy over it. The file keeps its mode
// and its owner, and a symbolic link keeps pointing to it. A new file has the mode 0600.
func Replace(file string, contents []byte) error {
	if target, err := filepath.EvalSymlinks(file); err == nil {
		file = target
	}
	next, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(next.Name())
	_, err = next.Write(contents)
	if err := errors.Join(err, copyPermissions(file, next), next.Sync(), next.Close()); err != nil {
		return err
	}
	if err := os.Rename(next.Name(), file); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(file))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func copyPermissions(from string, to *os.File) error {
	info, err := os.Stat(from)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if was, ok := info.Sys().(*syscall.Stat_t); ok && to.Chown(int(was.Uid), int(was.Gid)) != nil {
		_ = to.Chown(-1, int(was.Gid)) // only root may give a file away, but a member of its group may keep that
	}
	return to.Chmod(info.Mode().Perm())
}
