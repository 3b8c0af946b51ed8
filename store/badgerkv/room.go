package badgerkv

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/kalamdb/kalamdb-go/store"
)

// Badger maps its logs as long files without blocks, and writes into the mapping. A page that
// finds no block on the disk ends the process with SIGBUS, so a log gets its blocks before
// badger writes to it:
//
//   - Each memtable has a log, which badger makes in the middle of a write. It takes an empty
//     file that is there under the name, so one waits there with its blocks.
//   - The value log can't be made for it. It gets blocks before a value goes there.
//
// Tables are mapped too, and made and filled in one step, which nothing can come between.
// For these Options.Disk has room free.
const (
	logs      = "*.mem"
	valueLogs = "*.vlog"
	discards  = "DISCARD" // what may be freed in the value log
)

// smallDisk is how many logs of a memtable a disk has room for at least, for them to get
// all their blocks ahead: on a smaller one they would take what rows need. There, a log gets
// blocks for each batch and for smallStep bytes more, and the value log gets none.
const (
	smallDisk = 16
	smallStep = 1 << 20
)

// entryOverhead is the most that a log stores for an entry beyond its key and value.
const entryOverhead = 64

// room gives logs their blocks. A nil room leaves them to the moment.
type room struct {
	disk *store.Disk
	dir  string
	log  int64 // the most that badger writes to the log of a memtable

	next   string // the log that waits for badger
	values string // the value log that has blocks, up to
	upTo   int64

	// On a small disk:
	small     bool
	current   string // the log that badger writes to
	used      int64  // how much of it may be written
	allocated int64  // how much of it has blocks
	lastBatch int64  // bytes of the last batch, which may have started a new log
}

// newRoom returns the room for the logs in dir, or nil if the disk is not watched.
func newRoom(dir string, o Options) *room {
	// A log is left once it is as long as a memtable, by a batch of up to 15 % of that and
	// what stands between its pairs.
	r := &room{disk: o.Disk, dir: dir, log: o.MemTableBytes + o.MemTableBytes/4}
	if o.Disk == nil || !allocates {
		return nil
	}
	if r.small = o.Disk.Total() < smallDisk*r.log; r.small {
		r.log = smallStep
	}
	return r
}

// needs returns the bytes that open takes.
func (r *room) needs() int64 {
	if r == nil {
		return 0
	}
	return 2 * r.log
}

// open gives blocks to the logs of a database that was just opened.
func (r *room) open() error {
	if r == nil {
		return nil
	}
	name, err := newest(r.dir, logs)
	if err != nil {
		return err
	}
	return errors.Join(r.take(name, r.log), r.take(filepath.Join(r.dir, discards), 1<<20), r.ready())
}

// ready has a log wait for badger. It is called more often than logs are full.
func (r *room) ready() error {
	if r == nil {
		return nil
	}
	if info, err := os.Stat(r.next); err == nil && info.Size() == 0 {
		return nil
	}
	last, err := newest(r.dir, logs)
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(strings.TrimSuffix(filepath.Base(last), filepath.Ext(last)))
	if err != nil {
		return err
	}
	r.current, r.used, r.allocated = last, r.lastBatch, 0
	r.next = filepath.Join(r.dir, fmt.Sprintf("%05d", n+1)+filepath.Ext(logs))
	return r.take(r.next, r.log)
}

// forBatch gives blocks for b to the logs on a small disk. It does not know how many keys a range
// delete writes, so it only catches up with those afterwards.
func (r *room) forBatch(b *store.Batch) error {
	if r == nil || !r.small {
		return nil
	}
	r.lastBatch = int64(b.Bytes() + (b.Len()+2)*entryOverhead)
	size, err := store.FolderSize(r.current)
	if err != nil {
		return err
	}
	if r.allocated > 0 && size > r.allocated+smallStep/16 { // more than rounding to blocks
		r.used = size
	}
	if r.used += r.lastBatch; r.used > r.allocated {
		want := r.used + smallStep
		if err := r.grow(r.current, want, max(want-size, 0)); err != nil {
			return err
		}
		r.allocated = want
	}
	if r.lastBatch > r.log {
		return r.take(r.next, r.lastBatch)
	}
	return nil
}

// forValues has room in the value log for n bytes of values, which is all of a batch.
func (r *room) forValues(n int64) error {
	if r == nil || r.small || n == 0 {
		return nil
	}
	name, err := newest(r.dir, valueLogs)
	if err != nil {
		return err
	}
	upTo := valueLogFile + n + n/16 // it is left once it is longer than valueLogFile
	if name == r.values && upTo <= r.upTo {
		return nil
	}
	r.values, r.upTo = name, upTo
	return r.take(name, upTo)
}

// take gives the file its first n bytes on the disk, and waits until there is room for them.
func (r *room) take(name string, n int64) error { return r.grow(name, n, n) }

// grow is take for a file that lacks only some of those bytes.
func (r *room) grow(name string, n, missing int64) error {
	for {
		err := r.disk.Need(missing)
		if err == nil {
			err = allocate(name, n)
			if !errors.Is(err, syscall.ENOSPC) {
				return err
			}
		}
		if !r.disk.Await(missing) {
			return err
		}
	}
}

// close removes the log that waits.
func (r *room) close() error {
	if r == nil {
		return nil
	}
	return removeUnused(r.dir)
}

// removeUnused removes logs that no memtable has taken: badger opens none that is empty.
func removeUnused(dir string) error {
	names, err := filepath.Glob(filepath.Join(dir, logs))
	for _, name := range names {
		if info, statErr := os.Stat(name); statErr == nil && info.Size() == 0 {
			err = errors.Join(err, os.Remove(name))
		}
	}
	return err
}

// newest returns the last file of a kind. Badger numbers them.
func newest(dir, kind string) (string, error) {
	names, err := filepath.Glob(filepath.Join(dir, kind))
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("badgerkv: no file matches %s in %s", kind, dir)
	}
	if err != nil {
		return "", err
	}
	return slices.MaxFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	}), nil
}
