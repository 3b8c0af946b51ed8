// Package durable creates folders and small files so that they survive a power loss.
//
// A new name is on disk only once the folder that holds it has been synced. The functions of
// package os leave that to the caller.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// syncFile is replaced by tests, to record the order of syncs.
var syncFile = (*os.File).Sync

// MkdirAll is like os.MkdirAll, but syncs the parent of each folder that it creates. It also does
// so for the deepest folder that exists, whose creator may have crashed before its sync.
func MkdirAll(dir string, perm fs.FileMode) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	parent := filepath.Dir(dir)
	if info, err := os.Stat(dir); parent == dir || err == nil && info.IsDir() {
		return syncParent(parent)
	}
	if err := MkdirAll(parent, perm); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, perm); err != nil { // unlike Mkdir, it allows a concurrent call
		return err
	}
	return syncParent(parent)
}

// syncParent syncs a folder that may not be ours. It is no error if this process may not read the
// folder, or if its file system, such as a container's read-only root, can't sync folders.
func syncParent(dir string) error {
	err := SyncDir(dir)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) ||
		errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EROFS) {
		return nil
	}
	return err
}

// WriteFile replaces a file, which only its owner can read. A crash leaves either the old or the
// new content. Calls for one file must not overlap.
func WriteFile(name string, content []byte) error {
	f, err := os.OpenFile(name+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(content); err == nil {
		err = syncFile(f)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return Rename(name+".new", name)
}

// Rename is like os.Rename for two names in the same folder, and syncs that folder.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes the names in a folder durable.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(syncFile(f), f.Close())
}
