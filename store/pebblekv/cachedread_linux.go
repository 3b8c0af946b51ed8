package pebblekv

import (
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// maxCachedRead bounds a raw read, during which the thread can't be preempted.
const maxCachedRead = 64 << 10

// cachedReads is a file system that reads a table's blocks without involving Go's scheduler, if
// they are in the system's page cache. An ordinary read wakes the runtime's monitor thread, which
// costs more than the copy.
type cachedReads struct{ vfs.FS }

func withCachedReads(fs vfs.FS) vfs.FS {
	if fs != vfs.Default { // another one may not want its reads to be bypassed
		return fs
	}
	return cachedReads{fs}
}

// Unwrap implements vfs.FS.
func (fs cachedReads) Unwrap() vfs.FS { return fs.FS }

// Open implements vfs.FS.
func (fs cachedReads) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return f, err
	}
	return &tableFile{File: f, fd: f.Fd()}, nil
}

// tableFile is a table's file. Pebble closes it only after all of its reads.
type tableFile struct {
	vfs.File
	fd          uintptr
	unsupported atomic.Bool // by the kernel or the file system
}

// ReadAt implements io.ReaderAt. The ordinary read repeats one that is short or fails.
func (f *tableFile) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) == 0 || len(p) > maxCachedRead || offset < 0 || f.unsupported.Load() {
		return f.File.ReadAt(p, offset)
	}
	buffer := unix.Iovec{Base: &p[0]}
	buffer.SetLen(len(p))
	n, _, errno := unix.RawSyscall6(unix.SYS_PREADV2, f.fd, uintptr(unsafe.Pointer(&buffer)), 1,
		uintptr(offset), uintptr(offset>>32), unix.RWF_NOWAIT)
	if errno == 0 && int(n) == len(p) {
		return len(p), nil
	}
	if errno != 0 && errno != unix.EAGAIN && errno != unix.EINTR {
		f.unsupported.Store(true)
	}
	return f.File.ReadAt(p, offset)
}
