package live

import (
	"slices"
	"sort"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A row of a stream that has expired is told as deleted when it is removed, or as
// replaced by what is inserted in its place before. History keeps neither, since what
// expires is to leave nothing behind. So each shard keeps the last of these rows here, for
// subscribers who read history; who is further behind begins again.

// expiredRow is a row that had expired when a command removed or replaced it.
type expiredRow struct {
	feed    feedKey
	seq     clock.Seq // of the command
	removed bool      // nothing is in its place
	last    bool      // of its command for the feed
	pk      []byte
	old     row.Record
}

// maxExpiredBytes bounds the rows that a shard keeps.
const maxExpiredBytes = 4 << 20

// expiredList are the rows that went on a shard, the oldest first. shard.mu guards it; who
// has a slice of rows may go on reading it.
type expiredList struct {
	rows       []expiredRow
	bytes      int
	droppedSeq clock.Seq // some that went up to it are not there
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
	for ; l.bytes > maxExpiredBytes/2; first++ { // not one for each that comes
		l.bytes -= l.rows[first].size()
		l.droppedSeq = l.rows[first].seq
	}
	l.rows = slices.Clone(l.rows[first:])
}

// between returns the rows of a feed that went after lo, up to hi.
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

// maxEvictionDelay is how long after it has expired a row may still be removed.
const maxEvictionDelay = time.Minute

// expiredAfter returns what went of a stream after pos, nothing of another table. From here
// on the reading ends where that is known to. It fails with errTrimmed when too much
// went.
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

// checkExpiriesKnown fails with errTrimmed when rows may have gone after a cursor that this node was
// not told of.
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

// hideExpired protects the rows that had expired at a cursor but were removed after it. A
// subscriber who has only just been allowed to read the stream may never have seen them, so their
// removal causes a new snapshot instead of a Delete with their contents.
func (r *storeRead) hideExpired(cursor clock.Seq) error {
	ok, err := r.sub.allowsCursor(clock.SeqAt(cursor.Time().Add(-maxEvictionDelay)))
	if v := r.sub.visible; !ok {
		v.unknownBelow = max(v.unknownBelow, clock.ExpiredBelow(cursor.Time(), r.query.Table.TTL))
	}
	return err
}
