package pebblekv

import (
	"bytes"
	"cmp"
	"context"
	"hash/maphash"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// A deleted key stays as a tombstone until a compaction takes it to the last level, and each scan
// steps over it. Pebble starts compactions only for writes, so the head of a queue's index can have
// 100,000 tombstones for as long as the memtable has room. Scans therefore report such steps, and a
// range is compacted once they have cost about as much as that will.

const (
	// leastWastedSteps is how many steps over deleted keys a scan reports; they take 0.5 ms.
	leastWastedSteps = 4096
	// A compaction costs as much as so many steps, and one more for every bytesPerStep in its range.
	compactionSteps = 400_000
	bytesPerStep    = 8
	// maxWastefulRanges bounds the ranges that are tracked.
	maxWastefulRanges = 256
	// After a compaction, the next one waits for so many times its duration.
	compactionPause = 10
)

// wastefulRange is a range of keys in which scans have stepped over deleted ones.
type wastefulRange struct {
	lo, hi []byte
	steps  int
}

// tombstoneTracker adds up the reports of scans. It is safe for concurrent use.
type tombstoneTracker struct {
	due  chan wastefulRange // a report is dropped if one is waiting
	stop context.CancelFunc // ends compactTombstones

	seed  maphash.Seed
	mu    sync.Mutex
	steps map[uint64]int // by a hash of the bound at which the scans start, which can be very long
}

func newTombstoneTracker() *tombstoneTracker {
	return &tombstoneTracker{due: make(chan wastefulRange, 1), seed: maphash.MakeSeed(),
		steps: make(map[uint64]int)}
}

func (t *tombstoneTracker) report(start []byte, r wastefulRange) {
	hash := maphash.Bytes(t.seed, start)
	t.mu.Lock()
	if len(t.steps) >= maxWastefulRanges {
		clear(t.steps)
	}
	r.steps += t.steps[hash]
	t.steps[hash] = r.steps
	t.mu.Unlock()
	if r.steps >= compactionSteps {
		r.lo, r.hi = bytes.Clone(r.lo), bytes.Clone(r.hi)
		select {
		case t.due <- r:
		default:
		}
	}
}

func (t *tombstoneTracker) forget(r wastefulRange) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.steps, maphash.Bytes(t.seed, r.lo))
	delete(t.steps, maphash.Bytes(t.seed, r.hi))
}

// wastedSteps returns the steps of the iterator so far that did not lead to a key.
func (i *iterator) wastedSteps() int {
	s := i.it.Stats()
	return s.ForwardStepCount[pebble.InternalIterCall] - s.ForwardStepCount[pebble.InterfaceCall] +
		s.ReverseStepCount[pebble.InternalIterCall] - s.ReverseStepCount[pebble.InterfaceCall]
}

// reportTombstones reports the part of its current range that a scan has passed, if that was slow.
func (i *iterator) reportTombstones() {
	if !i.started || i.finds > 0 {
		return
	}
	r := wastefulRange{lo: i.lo, hi: i.hi, steps: i.wastedSteps() - i.wastedBefore}
	if r.steps < leastWastedSteps {
		return
	}
	start, end := r.lo, &r.hi
	if i.reverse {
		start, end = r.hi, &r.lo
	}
	if i.it.Valid() {
		*end = i.it.Key()
	}
	if bytes.Compare(r.lo, r.hi) < 0 {
		i.tombstones.report(start, r)
	}
}

// compactTombstones compacts the ranges that are due, until ctx ends.
func (e *Engine) compactTombstones(ctx context.Context, o Options) {
	for {
		var r wastefulRange
		select {
		case r = <-e.tombstones.due:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		size, err := e.RangeSize(r.lo, r.hi)
		if err == nil && (int64(r.steps) < compactionSteps+size/bytesPerStep ||
			o.Disk != nil && o.Disk.Admit(true) != nil) {
			continue
		}
		if err == nil {
			err = e.compactRange(ctx, r)
		}
		if err != nil && ctx.Err() == nil {
			o.Log.Warn("can't compact a range of deleted keys; scans of it stay slow", "error", err)
		}
		if retry.Sleep(ctx, compactionPause*time.Since(began)) != nil {
			return
		}
		select {
		case <-e.tombstones.due: // it may be from before the compaction
		default:
		}
		e.tombstones.forget(r)
	}
}

// compactRange rotates the log, which panics if it fails. Only that counts as a failed write.
func (e *Engine) compactRange(ctx context.Context, r wastefulRange) (err error) {
	broken := e.write("compact deleted keys", func() error {
		err = e.db.Compact(ctx, r.lo, r.hi, false)
		return nil
	})
	return cmp.Or(broken, err)
}
