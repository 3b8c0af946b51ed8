package embedfill

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/internal/records/keysize"
)

// Many users write to one group or SHARED table, and its queue is bounded. So the rows of a payer
// who has no calls left leave a full queue, and are found again later. Finding them means reading
// them all, so the more there are, the longer that waits. A share takes an hour to refill, so the
// longest wait wastes none of it.
const (
	minSkipTime    = time.Minute
	skipTimePerRow = 20 * time.Millisecond
	maxSkipTime    = 30 * time.Minute
)

// skippedRows describes the rows that have left a queue without a vector.
type skippedRows struct {
	count   int
	since   time.Time
	first   clock.Seq // the earliest change of those that no scan has found, or 0
	scanned bool      // a scan has found some
}

// skipWaiting removes the waiting rows, except those that hold up only their payer's other rows.
func (q *ownerQueue) skipWaiting(now time.Time) {
	for pk, p := range q.pending {
		if p.charged || p.refusedAt.IsZero() ||
			p.payer == (payer{budget: q.owner}) && (p.scanned || isUser(q.owner)) {
			continue
		}
		delete(q.pending, pk)
		q.skipped.add(p, now)
	}
}

func (s *skippedRows) add(p *pendingRow, now time.Time) {
	if s.count++; s.count == 1 {
		s.since = now
	}
	if p.scanned {
		s.scanned = true
	} else if s.first == 0 || p.seq < s.first {
		s.first = p.seq
	}
}

// maxLongKeyBytes bounds the long primary keys of all pending rows, each of which is held twice.
// Further rows with long keys are skipped, so they don't hold up those with short ones.
const maxLongKeyBytes = 8 << 20

// admit makes a row pending that a scan or a change has led to, or skips it.
func (c *column) admit(q *ownerQueue, r *unfilledRow, scanned bool) {
	if len(r.pk) > keysize.Short && q.pending[string(r.pk)] == nil {
		if c.longKeyBytes >= maxLongKeyBytes {
			q.skipped.add(&pendingRow{seq: r.record.Seq, scanned: scanned}, c.now())
			return
		}
		c.longKeyBytes += len(r.pk)
	}
	if p := c.track(q, r); scanned {
		p.scanned = true
	}
}

// recountLongKeys frees the room of the rows that are no longer pending, before it is needed.
func (f *Filler) recountLongKeys() {
	if f.longKeyBytes < maxLongKeyBytes/2 {
		return
	}
	f.longKeyBytes = 0
	for _, c := range f.columns {
		for _, q := range c.owners {
			for pk := range q.pending {
				if len(pk) > keysize.Short {
					f.longKeyBytes += len(pk)
				}
			}
		}
	}
}

// revisitSkipped goes back to the skipped rows, once they have waited and all others were read.
func (q *ownerQueue) revisitSkipped(now time.Time) {
	s := q.skipped
	wait := min(minSkipTime+time.Duration(s.count)*skipTimePerRow, maxSkipTime)
	if s.count == 0 || q.hasChanges || s.scanned && q.scanning || now.Sub(s.since).Abs() < wait {
		return
	}
	if q.skipped = (skippedRows{}); s.scanned {
		q.scanning, q.scanFrom = true, nil
	} else {
		q.hasChanges, q.cursor = true, s.first-1
	}
}
