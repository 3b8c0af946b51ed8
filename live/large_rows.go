package live

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// Reads are time-sliced, and each holds its current row meanwhile, in several copies: in
// the store's block, in the record and decoded. If a hundred subscribers read one large
// message from history, all of them would hold it at once. Charging them for the memory is
// not enough, since a brief shortage would then end well-behaved subscriptions.
//
// So only a few reads work on large rows at a time, and at most one per user. A row's size is known
// only once it is loaded. A read that finds no free slot then gives up, waits for one while it
// holds nothing else, and starts again. A read that expects large rows takes the slot beforehand.

const (
	largeRowBytes = 128 << 10
	largeRowSlots = 3
)

var errLargeRow = errors.New("live: no slot for large rows is free")

// largeRowClaim is a subscription's state for the semaphore that limits reads of large rows.
type largeRowClaim struct {
	slot fair.Slot // the semaphore slot, if held; only the polling goroutine uses it
	// expected is set if the next read is likely to need a slot: the last read found
	// a large row, or Publish left one to be read from history.
	expected atomic.Bool
}

func isLarge(c *Change) bool { return payloadSize(c.Old)+payloadSize(c.New) > largeRowBytes }

// withLargeRows calls read. Only a few reads may hold a large row at once, so if read fails with
// errLargeRow, it waits until s may do so and calls read again.
func (s *Subscription) withLargeRows(ctx context.Context, read func() error) (err error) {
	c := &s.largeRows
	defer c.slot.Release()
	if !c.expected.Load() {
		if err = read(); !errors.Is(err, errLargeRow) {
			return err
		}
	}
	if c.slot, err = s.hub.largeRows.Acquire(ctx, s.claim()); err != nil {
		return err
	}
	c.expected.Store(false)
	return read()
}

// admitLargeRow makes s one of the few subscriptions that may hold a large row in memory at once.
// It does not wait, and returns errLargeRow if the limit has been reached.
func (s *Subscription) admitLargeRow() error {
	c := &s.largeRows
	if c.expected.Store(true); !c.slot.Held() {
		c.slot, _ = s.hub.largeRows.TryAcquire(s.claim())
	}
	if !c.slot.Held() {
		return errLargeRow
	}
	return nil
}
