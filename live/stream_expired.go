package live

import (
	"slices"
	"sort"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// When an expired row of a STREAM table is removed, subscribers receive a Delete,
// or an Update if an insert replaces the row first. History stores neither the
// removal nor the old row, because expired data must leave nothing behind. So
// each shard keeps the most recent of these rows in memory, for subscribers that
// replay history. A subscriber that is further behind receives a Resync.

// expiredRow is an expired STREAM row that a command has removed or replaced.
type expiredRow struct {
	feed    feedKey
	seq     clock.Seq // when the row was removed or replaced
	removed bool      // true if removed, false if replaced by an insert
	last    bool      // the last change of its commit for this table and owner
	pk      []byte
	old     row.Record
}

const maxExpiredBytes = 4 << 20

// expiredList has a shard's most recently removed expired rows, oldest first. shard.mu
// guards it. Rows are never modified, so a slice of them may be read without the lock.
type expiredList struct {
	rows       []expiredRow
	bytes      int
	droppedSeq clock.Seq // rows removed up to this seq may be missing from the list
}

func (x *expiredRow) size() int { return 160 + len(x.pk) + len(x.old.Payload) }

func (l *expiredList) add(c *Change) {
	x := expiredRow{
		feed: feedKey{c.Table, c.User}, seq: c.Seq, removed: c.New == nil, last: c.Last,
		pk: slices.Clone(c.PK), old: *c.Old,
	}
	x.old.Payload = slices.Clone(c.Old.Payload)
	l.rows, l.bytes = append(l.rows, x), l.bytes+x.size()
	if l.bytes <= maxExpiredBytes {
		return
	}
	first := 0
	for ; l.bytes > maxExpiredBytes/2; first++ { // drop half, to amortize the copy
		l.bytes -= l.rows[first].size()
		l.droppedSeq = l.rows[first].seq
	}
	l.rows = slices.Clone(l.rows[first:])
}

// between returns the expired rows of one table and owner removed or replaced in (lo, hi].
func (l *expiredList) between(f feedKey, lo, hi clock.Seq) []expiredRow {
	first := sort.Search(len(l.rows), func(i int) bool { return l.rows[i].seq > lo })
	var out []expiredRow
	for _, x := range l.rows[first:] {
		if x.seq > hi {
			break
		}
		if x.feed == f {
			out = append(out, x)
		}
	}
	return out
}

// maxEvictionDelay is the longest expected time from a row's expiry to its removal.
const maxEvictionDelay = time.Minute

// expiredAfter returns the expired rows that were removed or replaced after pos, or nil
// if the table has no TTL. It lowers r.applied to the seq up to which Publish has
// reported such rows. It returns errTrimmed if the list no longer reaches back to pos.
func (r *storeRead) expiredAfter(pos clock.Seq) ([]expiredRow, error) {
	if r.query.Table.TTL == 0 {
		return nil, nil
	}
	sh := r.sub.shard
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r.applied = max(min(r.applied, max(sh.published, sh.firstViewSeq)), pos)
	if pos < sh.expired.droppedSeq {
		return nil, errTrimmed
	}
	return sh.expired.between(r.feed(), pos, r.applied), nil
}

// checkExpiriesKnown returns errTrimmed if expired rows may have been removed
// after a cursor but before this node began to record removals.
func (r *storeRead) checkExpiriesKnown(cursor clock.Seq) error {
	ttl := r.query.Table.TTL
	sh := r.sub.shard
	sh.mu.Lock()
	born := sh.firstViewSeq
	sh.mu.Unlock()
	if ttl == 0 || cursor == 0 || cursor >= born {
		return nil
	}
	floor, err := r.rows.Trimmed(r.view)
	if err == nil && floor > 0 && cursor < clock.SeqAt(floor.Time().Add(ttl+maxEvictionDelay)) {
		err = errTrimmed
	}
	return err
}

// hideExpired withholds the rows that had expired at a cursor but were removed after it. A
// subscriber who has only just been allowed to read the stream may never have seen them, so their
// removal causes a new snapshot instead of a Delete with their contents.
func (r *storeRead) hideExpired(cursor clock.Seq) error {
	ok, err := r.sub.allowsCursor(clock.SeqAt(cursor.Time().Add(-maxEvictionDelay)))
	if v := r.sub.visible; !ok {
		v.unknownBelow = max(v.unknownBelow, clock.ExpiredBelow(cursor.Time(), r.query.Table.TTL))
	}
	return err
}
