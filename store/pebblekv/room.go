package pebblekv

import (
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
	"github.com/kalamdb/kalamdb-go/store"
)

// roomFS is a file system on which the disk may be full. A write that finds no room gives
// up the reserve of the disk and is made again. Where that does not help, one to the log or
// to the list of files waits for room, since pebble stops for good when it fails, while one
// of a flush or a compaction fails: what it wrote is removed then, and pebble does it anew.
// A compaction fails before it takes the room that the log needs.
type roomFS struct {
	vfs.FS
	disk   *store.Disk
	health *diskhealth.Monitor
	// opening has a token once a write has found no room, which ends Open.
	opening chan struct{}
}

// tryPause is how long pebble is held up before it does a flush or a compaction anew that
// has failed for want of room: it would try without a break.
const tryPause = time.Second

// What pebble calls the writes that may fail.
const (
	flushing   vfs.DiskWriteCategory = "pebble-memtable-flush"
	compacting vfs.DiskWriteCategory = "pebble-compaction"
	rewriting  vfs.DiskWriteCategory = "pebble-blob-file-rewrite"
)

func compacts(c vfs.DiskWriteCategory) bool { return c == compacting || c == rewriting }

// Unwrap implements vfs.FS.
func (fs *roomFS) Unwrap() vfs.FS { return fs.FS }

// again is asked after a write that failed, and reports whether to make it once more.
func (fs *roomFS) again(err error, c vfs.DiskWriteCategory) bool {
	if !diskhealth.IsFull(err) {
		return false
	}
	if compacts(c) {
		return false
	}
	if fs.disk.Yield(1) {
		return true
	}
	select {
	case fs.opening <- struct{}{}:
	default:
	}
	if c == flushing {
		fs.disk.Pause(tryPause)
		return false
	}
	return fs.disk.Await(1)
}

func (fs *roomFS) open(name string, c vfs.DiskWriteCategory, open func() (vfs.File, error),
) (vfs.File, error) {
	if compacts(c) && !fs.disk.Spare() {
		fs.disk.Pause(tryPause)
	}
	monitored := func() (vfs.File, error) {
		defer fs.health.Begin("creation", name)()
		return open()
	}
	f, err := monitored()
	for err != nil && fs.again(err, c) {
		f, err = monitored()
	}
	if err != nil {
		return nil, err
	}
	return &roomFile{File: f, fs: fs, name: name, category: c}, nil
}

// Create implements vfs.FS.
func (fs *roomFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.open(name, c, func() (vfs.File, error) { return fs.FS.Create(name, c) })
}

// OpenReadWrite implements vfs.FS.
func (fs *roomFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption,
) (vfs.File, error) {
	return fs.open(name, c, func() (vfs.File, error) { return fs.FS.OpenReadWrite(name, c, opts...) })
}

// ReuseForWrite implements vfs.FS.
func (fs *roomFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.open(name, c, func() (vfs.File, error) { return fs.FS.ReuseForWrite(old, name, c) })
}

// roomFile is a file that is being written on a roomFS.
type roomFile struct {
	vfs.File
	fs       *roomFS
	name     string
	category vfs.DiskWriteCategory
}

// Write implements vfs.File.
func (f *roomFile) Write(p []byte) (int, error) {
	if compacts(f.category) && !f.fs.disk.Spare() {
		return 0, syscall.ENOSPC
	}
	for n := 0; ; {
		more, err := f.fs.health.Write(f.name, func() (int, error) { return f.File.Write(p[n:]) })
		if n += more; err == nil || !f.fs.again(err, f.category) {
			return n, err
		}
	}
}

// Preallocate implements vfs.File. On a full disk, a new log must not take the space for deletes.
func (f *roomFile) Preallocate(offset, length int64) error {
	if f.fs.disk.Admit(true) != nil {
		return nil
	}
	defer f.fs.health.Begin("write", f.name)()
	return f.File.Preallocate(offset, length)
}

// openRoomy opens a database. Pebble writes what its log holds into tables then, and tries
// that for ever on a full disk. Who is told of the full disk ends the process or opens the
// folder later: once there is room, the goroutine that is left here closes the database.
func openRoomy(dir string, o *pebble.Options, room *roomFS, discard bool) (*pebble.DB, error) {
	type opened struct {
		db  *pebble.DB
		err error
	}
	done, left := make(chan opened), make(chan struct{})
	go func() {
		defer o.Cache.Unref() // the database has a reference of its own
		var db *pebble.DB
		err := guard(func() (err error) {
			if o.FormatMajorVersion, err = formatOf(dir, room.FS); err == nil {
				db, err = openChecked(dir, o, discard)
			}
			return err
		})
		select {
		case done <- opened{db, err}:
		case <-left:
			if err == nil {
				_ = db.Close() // nobody has written to it
			}
		}
	}()
	select {
	case o := <-done:
		return o.db, o.err
	case <-room.opening:
		close(left)
		return nil, syscall.ENOSPC
	}
}
