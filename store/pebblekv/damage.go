package pebblekv

import (
	"errors"
	"io"
	"io/fs"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/internal/records/wal"
)

// replayFS records which log Pebble has read last, since its errors don't name the file.
type replayFS struct {
	vfs.FS
	lastLog atomic.Uint64
}

// Unwrap implements vfs.FS.
func (r *replayFS) Unwrap() vfs.FS { return r.FS }

// Open implements vfs.FS.
func (r *replayFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if number := wal.LogNumber(name); number != 0 {
		r.lastLog.Store(number)
	}
	return r.FS.Open(name, opts...)
}

// openChecked opens a database unless a log is damaged. With discard, it cuts the log there.
func openChecked(dir string, o *pebble.Options, discard bool) (*pebble.DB, error) {
	files := &replayFS{FS: o.FS}
	o.FS = files
	logs := wal.Pebble{Dir: dir, List: files.List,
		Open: func(name string) (io.ReadCloser, error) { return files.FS.Open(name) }}
	handle := (*wal.Damage).Err
	if discard {
		handle = (*wal.Damage).Discard
	}
	damage, err := logs.Check()
	if damage != nil {
		err = handle(damage)
	}
	if err != nil {
		return nil, err
	}
	err = files.Remove(files.PathJoin(dir, wal.MarkFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	db, err := pebble.Open(dir, o)
	if !wal.IsReplayError(err) {
		return db, err
	}
	if damage, _, err = logs.Scan(files.lastLog.Load()); err == nil {
		err = handle(damage)
	}
	if err != nil {
		return nil, err
	}
	return pebble.Open(dir, o)
}

// markedLog is a log that records how much of it is synced.
type markedLog struct {
	*logFile
	marks  vfs.File
	marker wal.Marker
}

func markLog(files vfs.FS, name string, log *logFile) (vfs.File, error) {
	marks, err := files.OpenReadWrite(files.PathJoin(files.PathDir(name), wal.MarkFile),
		vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return &markedLog{log, marks, wal.Marker{File: marks, Log: wal.LogNumber(name)}}, nil
}

// SyncData implements vfs.File. Pebble syncs its logs with this method.
func (f *markedLog) SyncData() error {
	err := f.logFile.SyncData()
	if err == nil {
		f.marker.Synced(f.written)
	}
	return err
}

// Close implements vfs.File.
func (f *markedLog) Close() error { return errors.Join(f.logFile.Close(), f.marks.Close()) }
