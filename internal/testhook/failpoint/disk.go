package failpoint

import (
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"time"
)

// DiskVariable names a control file, with which a test breaks the syncs of the store and of the
// Raft log while the process runs. The file holds a SyncFault and, after a space, a part of the
// paths to which it applies: "hang /cluster/". While the file is missing, syncs work.
//
// With the variable set, write-ahead logs keep their unsynced bytes in memory. So whatever ends the
// process loses them, as a power loss would.
const DiskVariable = "FAILPOINT_DISK"

// SyncFault is what happens to a sync.
type SyncFault string

// The faults of syncs.
const (
	SyncFails SyncFault = "fail" // it returns EIO; the data may or may not be on disk
	SyncHangs SyncFault = "hang" // it waits until the control file changes
	SyncLost  SyncFault = "lose" // the process is killed before the data reaches the disk
)

var diskControl = getenv(DiskVariable)

// Sync calls sync, which syncs a file, unless the control file has a fault for it.
func Sync(file string, sync func() error) error {
	for diskControl != "" {
		text, _ := os.ReadFile(diskControl) // no file, no fault
		fault, part, _ := strings.Cut(string(text), " ")
		if fault == "" || !strings.Contains(file, part) {
			break
		}
		switch SyncFault(fault) {
		case SyncFails:
			if rand.IntN(2) == 0 {
				_ = sync() // it fails either way
			}
			return &fs.PathError{Op: "sync", Path: file, Err: syscall.EIO}
		case SyncHangs:
			time.Sleep(20 * time.Millisecond)
		case SyncLost:
			kill()
		default:
			refuse(string(text))
		}
	}
	return sync()
}

// DiskCache holds a log's unsynced bytes if DiskVariable is set. The zero value is ready to use.
type DiskCache struct{ unsynced []byte }

// Write holds p until Flush, or else writes it to w.
func (c *DiskCache) Write(w io.Writer, p []byte) (int, error) {
	if diskControl == "" {
		return w.Write(p)
	}
	c.unsynced = append(c.unsynced, p...)
	return len(p), nil
}

// Flush writes the bytes that are held to w. Call it before a sync.
func (c *DiskCache) Flush(w io.Writer) (err error) {
	if len(c.unsynced) > 0 {
		_, err = w.Write(c.unsynced)
		c.unsynced = c.unsynced[:0]
	}
	return err
}
