package raft

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/vfs"
	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"

	"github.com/kalamdb/kalamdb-go/internal/records/wal"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
)

// dragonboat stores the Raft log in an older Pebble, which treats any damage in its
// newest write-ahead log as the end of that file. The node would silently forget
// entries and votes. So we record how much of each write-ahead log is synced, and
// check that part at the next start; see internal/records/wal.

func newCheckedHost(c config.NodeHostConfig) (*dragonboat.NodeHost, error) {
	err := filepath.WalkDir(c.NodeHostDir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() != wal.MarkFile {
			return err
		}
		damage, err := wal.Pebble{Dir: filepath.Dir(path), List: vfs.Default.List,
			Open: func(name string) (io.ReadCloser, error) { return os.Open(name) }}.Check()
		if damage != nil {
			return damage.Err()
		} else if err != nil {
			return fmt.Errorf("check the write-ahead log: %w", err)
		}
		return os.Remove(path)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	host, err := dragonboat.NewNodeHost(c)
	if wal.IsReplayError(err) {
		return nil, wal.Damaged("in " + c.NodeHostDir)
	}
	return host, err
}

// markedFiles is a file system whose write-ahead logs record how much of them is synced.
type markedFiles struct{ vfs.FS }

func (m markedFiles) Create(name string) (vfs.File, error) {
	f, err := m.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return markLog(name, f)
}

func (m markedFiles) ReuseForWrite(old, name string) (vfs.File, error) {
	f, err := m.FS.ReuseForWrite(old, name)
	if err != nil {
		return nil, err
	}
	return markLog(name, f)
}

func markLog(name string, f vfs.File) (vfs.File, error) {
	number := wal.LogNumber(name)
	if number == 0 {
		return f, nil
	}
	marks, err := os.OpenFile(filepath.Join(filepath.Dir(name), wal.MarkFile),
		os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	// markedLog hides the file descriptor, with which Pebble would bypass Sync. Pebble
	// then can't call fdatasync and fallocate, so NewSyncingFile does it instead.
	f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{PreallocateSize: writeBufferBytes * 11 / 10})
	return &markedLog{File: f, marks: marks, marker: wal.Marker{File: marks, Log: number}}, nil
}

// markedLog is a write-ahead log that records its length in wal.MarkFile after each
// sync. It is written sequentially from offset 0, by one goroutine at a time.
type markedLog struct {
	vfs.File
	marks   *os.File
	marker  wal.Marker
	written int64
	cache   failpoint.DiskCache
}

func (f *markedLog) Write(p []byte) (int, error) {
	n, err := f.cache.Write(f.File, p)
	f.written += int64(n)
	return n, err
}

func (f *markedLog) Sync() error {
	err := f.cache.Flush(f.File)
	if err == nil {
		err = f.File.Sync()
	}
	if err == nil {
		f.marker.Synced(f.written)
	}
	return err
}

func (f *markedLog) Close() error { return errors.Join(f.File.Close(), f.marks.Close()) }
