package live

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// Reads take turns on the processors, and each holds its current row meanwhile, several times over:
// in the store's block, in the record and decoded. If a hundred subscribers read one large message
// from history, all of them would hold it at once. Charging them is not enough, since a passing
// shortage would then end honest subscriptions.
//
// So only a few reads work on large rows at a time, one for each user. A row's size is known only
// once it is loaded. A read that finds no free slot then gives up, waits for one while it holds
// nothing else, and starts again. A read that expects large rows takes the slot beforehand.

const (
	largeRowBytes = 128 << 10
	largeRowSlots = 3
)

// errLargeRow stops a read that needs a slot for large rows.
var errLargeRow = errors.New("live: no slot for large rows is free")

// largeRowClaim is a subscription's use of those slots.
type largeRowClaim struct {
	slot fair.Slot // only the poller uses it
	// expected is set if the last read has met a large row, or Publish has postponed one.
	expected atomic.Bool
}

func isLarge(c *Change) bool { return payloadSize(c.Old)+payloadSize(c.New) > largeRowBytes }

// withLargeRows calls read, and again with a slot if it fails with errLargeRow.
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

// admitLargeRow returns errLargeRow unless s has or gets a slot.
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
