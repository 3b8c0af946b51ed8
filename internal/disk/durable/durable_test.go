package durable

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

// These tests are in the package itself, to observe its syncs.

// recordSyncs lists the paths that are synced, relative to root. Each sync returns result.
func recordSyncs(t *testing.T, root string, result error) *[]string {
	var synced []string
	syncFile = func(f *os.File) error {
		path, err := filepath.Rel(root, f.Name())
		synced = append(synced, path)
		return errors.Join(err, result)
	}
	t.Cleanup(func() { syncFile = (*os.File).Sync })
	return &synced
}

func TestMkdirAll(t *testing.T) {
	root := t.TempDir()
	for _, want := range [][]string{{"..", ".", "a", "a/b"}, {"a/b"}} { // new, and then existing
		synced := recordSyncs(t, root, nil)
		if err := MkdirAll(filepath.Join(root, "a/b/c")+"/", 0o700); err != nil || !slices.Equal(*synced, want) {
			t.Errorf("synced %v, want %v: %v", *synced, want, err)
		}
	}
	recordSyncs(t, root, syscall.EIO)
	if err := MkdirAll(filepath.Join(root, "d"), 0o700); !errors.Is(err, syscall.EIO) {
		t.Errorf("with a sync that fails: %v", err)
	}
	recordSyncs(t, root, syscall.EINVAL)
	if err := MkdirAll(filepath.Join(root, "d"), 0o700); err != nil {
		t.Errorf("on a file system that can't sync folders: %v", err)
	}
}

func TestWriteFile(t *testing.T) {
	root := t.TempDir()
	name := filepath.Join(root, "secret")
	synced := recordSyncs(t, root, nil)
	if err := WriteFile(name, []byte("old")); err != nil || !slices.Equal(*synced, []string{"secret.new", "."}) {
		t.Errorf("synced %v: %v", *synced, err)
	}
	if err := MkdirAll(name, 0o700); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("a folder in place of a file: %v", err)
	}
	recordSyncs(t, root, syscall.EIO)
	if err := WriteFile(name, []byte("new")); !errors.Is(err, syscall.EIO) {
		t.Errorf("with a sync that fails: %v", err)
	}
	if content, err := os.ReadFile(name); err != nil || string(content) != "old" {
		t.Errorf("after a failed write, the file has %q: %v", content, err)
	}
}
