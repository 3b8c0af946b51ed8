package store

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
)

// reserveFile is the file in a data directory that keeps room on its disk.
const reserveFile = "RESERVE"

// Bounds of a Disk.
const (
	leastLow   = 4 << 20                // of free bytes, below which nothing is added
	lookEvery  = 50 * time.Millisecond  // how old an answer of the system may be for Admit
	awaitEvery = 200 * time.Millisecond // how often Await looks
	awaitTell  = time.Minute            // how often Await says that it waits
)

// DiskOptions configures a [Disk].
type DiskOptions struct {
	// Reserve is the size in bytes of a file that is deleted to free space when the
	// disk fills up. It is capped at a sixteenth of the disk. 0 means no reserve.
	Reserve int64
	// Low is the free space, in bytes, that the engine needs to finish writes it has
	// already accepted. It is capped at a third of the disk. Use 0 for an engine that
	// can wait for space.
	Low    int64
	Logger *slog.Logger // nil discards log output
	Now    func() time.Time
}

func (o DiskOptions) withDefaults() DiskOptions {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return o
}

// Disk monitors the free space on a data directory's disk, so that the store does not
// run out in the middle of a write. It is in one of three states:
//
//   - Normal: the reserve file exists, and all writes are allowed.
//   - Full: the reserve file has been deleted. Its space is for deletes and background
//     work, and writes that add data are rejected.
//   - Stuck: that space is used up too, and all writes are rejected.
//
// It returns to normal automatically once there is space for the reserve file plus a
// margin. A Disk is safe for concurrent use and starts no goroutines.
type Disk struct {
	dir     string
	opts    DiskOptions
	measure func(dir string) (free, total int64, err error)
	health  *diskhealth.Monitor

	looked atomic.Int64 // when, in nanoseconds of the wall clock
	closed chan struct{}
	once   sync.Once

	total int64

	mu    sync.Mutex
	size  int64 // of the reserve
	low   int64
	free  int64
	held  bool // the file is there
	since time.Time
	full  atomic.Pointer[fault.Error] // why nothing is added; nil when roomy
	stuck atomic.Pointer[fault.Error] // why nothing is written
}

// OpenDisk returns a Disk for the file system that holds dir. The directory must exist.
func OpenDisk(dir string, o DiskOptions) (*Disk, error) {
	d := &Disk{dir: dir, opts: o.withDefaults(), measure: diskRoom, closed: make(chan struct{})}
	d.health = diskhealth.New(d.opts.Logger)
	_, total, err := d.measure(dir)
	if err != nil {
		return nil, EngineFault(err, false, "check free space in the data directory")
	}
	d.total = total
	d.size = min(o.Reserve, total/16)
	d.low = max(d.size/4, min(o.Low, total/3), min(leastLow, total/16))
	info, err := os.Stat(d.file())
	switch {
	case err == nil:
		d.held = info.Size() == d.size
		if !d.held { // another size is wanted, or it was not finished
			err = os.Remove(d.file())
		}
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	}
	if err != nil {
		return nil, EngineFault(err, false, "open the reserve file in the data directory")
	}
	d.Look()
	return d, nil
}

func (d *Disk) file() string { return filepath.Join(d.dir, reserveFile) }

// Health returns the monitor to which the engines on this disk report failures and stalls, or nil
// if d is nil. It is for the engine; programs don't need it.
func (d *Disk) Health() *diskhealth.Monitor {
	if d == nil {
		return nil
	}
	return d.health
}

// Total returns the size of the disk in bytes.
func (d *Disk) Total() int64 { return d.total }

// Need checks that n bytes are free for startup, deleting the reserve file if
// necessary. If they are not, it returns STORAGE_FULL.
func (d *Disk) Need(n int64) error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.measured()
	if d.free < n && d.held {
		d.release()
		d.measured()
	}
	if d.free >= n {
		return nil
	}
	return fault.New(fault.StorageFull,
		"the disk of %s is full: %s is free, but %s is needed to start; free some space and "+
			"start again", d.dir, mebibytes(d.free), mebibytes(n))
}

// Look measures the free space and updates the state.
func (d *Disk) Look() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.looked.Store(time.Now().UnixNano())
	if !d.measured() {
		return
	}
	if d.held && d.free < d.low {
		d.release()
		d.measured()
	}
	if !d.held && d.free >= d.wanted() {
		d.hold()
	}
	d.judge()
}

// Watch calls [Disk.Look] at the given interval until ctx is done, so that the state
// stays current without writes. If stuck is not nil, it is called each time the disk
// enters the stuck state.
func (d *Disk) Watch(ctx context.Context, every time.Duration, stuck func()) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	told := false
	for {
		select {
		case <-tick.C:
			d.Look()
			is := d.Admit(false) != nil
			if is && !told && stuck != nil {
				stuck()
			}
			told = is
		case <-ctx.Done():
			return
		}
	}
}

// wanted is how much has to be free for the reserve to be made again: somewhat more than what
// it was given up for.
func (d *Disk) wanted() int64 { return d.size + d.low + d.low/4 }

// measured asks the system. Where it does not answer, what was known before stays.
func (d *Disk) measured() bool {
	free, _, err := d.measure(d.dir)
	if err != nil {
		d.opts.Logger.Warn("failed to check free disk space", "dir", d.dir, "error", err)
		return false
	}
	d.free = free
	return true
}

// hold makes the file of the reserve.
func (d *Disk) hold() {
	if d.size > 0 {
		if err := allocate(d.file(), d.size); err != nil {
			d.opts.Logger.Warn("failed to create the reserve file; will retry",
				"dir", d.dir, "error", err)
			_ = os.Remove(d.file()) // it is not whole, which the next start sees too
			return
		}
	}
	d.held = true
}

func (d *Disk) release() {
	if err := os.Remove(d.file()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.opts.Logger.Error("failed to remove the reserve file", "dir", d.dir, "error", err)
	}
	d.held = false
}

// judge notes what may be written now, and tells the log of a change.
func (d *Disk) judge() {
	before := d.full.Load()
	if d.held {
		d.full.Store(nil)
		d.stuck.Store(nil)
		if before != nil {
			d.opts.Logger.Info("the disk has free space again; writes have resumed", "dir", d.dir,
				"free", mebibytes(d.free), "after", d.opts.Now().Sub(d.since).Round(time.Second).String())
		}
		return
	}
	full := fault.New(fault.StorageFull,
		"the disk of the data directory is full (%s free, %s needed); no data can be added until "+
			"you free some space, but reads and deletes still work",
		mebibytes(d.free), mebibytes(d.wanted()))
	d.full.Store(full)
	if d.free < d.low/2 {
		d.stuck.Store(fault.New(fault.StorageFull,
			"the disk of the data directory is full (%s free); all writes, including deletes, "+
				"are rejected until you free some space", mebibytes(d.free)))
	} else {
		d.stuck.Store(nil)
	}
	if before == nil {
		d.since = d.opts.Now()
		d.opts.Logger.Error(full.Message, "dir", d.dir)
	}
}

// Admit returns STORAGE_FULL if a write is not allowed now. adds says whether the write
// adds data: such a write is rejected when the disk is full, and any write when it is
// stuck.
func (d *Disk) Admit(adds bool) error {
	if d == nil {
		return nil
	}
	d.lookAgain()
	why := d.stuck.Load()
	if why == nil && adds {
		why = d.full.Load()
	}
	if why == nil {
		return nil
	}
	return why
}

// lookAgain looks unless it was done just before.
func (d *Disk) lookAgain() {
	if time.Now().UnixNano()-d.looked.Load() > int64(lookEvery) {
		d.Look()
	}
}

// Spare reports whether there is enough free space for optional work, beyond the work
// that frees space.
func (d *Disk) Spare() bool {
	if d == nil {
		return true
	}
	d.lookAgain()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.held || d.free >= d.low
}

// Pause sleeps for t, or until the Disk is closed.
func (d *Disk) Pause(t time.Duration) {
	if d == nil {
		return
	}
	select {
	case <-time.After(t):
	case <-d.closed:
	}
}

// Full returns the reason why no data can be added, and since when. why is nil if data
// can be added.
func (d *Disk) Full() (why *fault.Error, since time.Time) {
	if d == nil {
		return nil, time.Time{}
	}
	d.Look()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.full.Load(), d.since
}

// Free returns the free bytes at the last measurement, not counting the reserve.
func (d *Disk) Free() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free
}

// Yield deletes the reserve file and reports whether n bytes are now free. An engine
// calls it when a write runs out of space.
func (d *Disk) Yield(n int64) bool {
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.held {
		d.release()
	}
	room := d.measured() && d.free >= n
	d.judge()
	return room
}

// Await is like [Disk.Yield], for a write that must not fail. It blocks until n bytes
// are free and returns true, or returns false once the Disk is closed.
func (d *Disk) Await(n int64) bool {
	if d == nil {
		return false
	}
	var told time.Time
	for !d.Yield(n) {
		if time.Since(told) >= awaitTell {
			told = time.Now()
			d.opts.Logger.Error("a write is waiting for disk space; free some space", "dir", d.dir)
		}
		d.Pause(awaitEvery)
		select {
		case <-d.closed:
			return false
		default:
		}
	}
	return true
}

// Close unblocks all calls to Await and Pause. It leaves the reserve file in place.
func (d *Disk) Close() {
	if d != nil {
		d.once.Do(func() { close(d.closed) })
	}
}

// fill writes size bytes that no file system takes for a hole.
func fill(f *os.File, size int64) error {
	piece := make([]byte, 1<<20)
	for i := range piece {
		piece[i] = byte(i*31 + i>>8)
	}
	for size > 0 {
		n, err := f.Write(piece[:min(size, int64(len(piece)))])
		if err != nil {
			return err
		}
		size -= int64(n)
	}
	return f.Sync()
}

func mebibytes(n int64) string {
	return strconv.FormatFloat(float64(n)/(1<<20), 'f', 1, 64) + " MiB"
}
