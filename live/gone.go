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

// goneRow is a row that had expired when a command removed or replaced it.
type goneRow struct {
	feed    feedKey
	seq     clock.Seq // of the command
	removed bool      // nothing is in its place
	last    bool      // of its command for the feed
	pk      []byte
	old     row.Record
}

// goneBytes bounds the rows that a shard keeps.
const goneBytes = 4 << 20

// goneList are the rows that went on a shard, the oldest first. shard.mu guards it; who
// has a slice of rows may go on reading it.
type goneList struct {
	rows  []goneRow
	bytes int
	lost  clock.Seq // some that went up to it are not there
}

func (g *goneRow) size() int { return 160 + len(g.pk) + len(g.old.Payload) }

func (l *goneList) add(c *Change) {
	g := goneRow{
		feed: feedKey{c.Table, c.User}, seq: c.Seq, removed: c.New == nil, last: c.Last,
		pk: slices.Clone(c.PK), old: *c.Old,
	}
	g.old.Payload = slices.Clone(c.Old.Payload)
	l.rows, l.bytes = append(l.rows, g), l.bytes+g.size()
	if l.bytes <= goneBytes {
		return
	}
	first := 0
	for ; l.bytes > goneBytes/2; first++ { // not one for each that comes
		l.bytes -= l.rows[first].size()
		l.lost = l.rows[first].seq
	}
	l.rows = slices.Clone(l.rows[first:])
}

// between returns the rows of a feed that went after lo, up to hi.
func (l *goneList) between(f feedKey, lo, hi clock.Seq) []goneRow {
	first := sort.Search(len(l.rows), func(i int) bool { return l.rows[i].seq > lo })
	var out []goneRow
	for _, g := range l.rows[first:] {
		if g.seq > hi {
			break
		}
		if g.feed == f {
			out = append(out, g)
		}
	}
	return out
}

// evictTime is how long after it has expired a row may still be removed.
const evictTime = time.Minute

// expiries returns what went of a stream after pos, nothing of another table. From here
// on the reading ends where that is known to. It fails with errTrimmed when too much
// went.
func (r *reading) expiries(pos clock.Seq) ([]goneRow, error) {
	if r.query.Table.TTL == 0 {
		return nil, nil
	}
	sh := r.sub.shard
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r.applied = max(min(r.applied, max(sh.published, sh.born)), pos)
	if pos < sh.gone.lost {
		return nil, errTrimmed
	}
	return sh.gone.between(r.feed(), pos, r.applied), nil
}

// heard fails with errTrimmed when rows may have gone after a cursor that this node was
// not told of.
func (r *reading) heard(cursor clock.Seq) error {
	ttl := r.query.Table.TTL
	sh := r.sub.shard
	sh.mu.Lock()
	born := sh.born
	sh.mu.Unlock()
	if ttl == 0 || cursor == 0 || cursor >= born {
		return nil
	}
	floor, err := r.rows.Trimmed(r.view)
	if err == nil && floor > 0 && cursor < clock.SeqAt(floor.Time().Add(ttl+evictTime)) {
		err = errTrimmed
	}
	return err
}

// hideExpired protects the rows that had expired at a cursor but were removed after it. A
// subscriber who has only just been allowed to read the stream may never have seen them, so their
// removal causes a new snapshot instead of a Delete with their contents.
func (r *reading) hideExpired(cursor clock.Seq) error {
	ok, err := r.sub.allowsCursor(clock.SeqAt(cursor.Time().Add(-evictTime)))
	if v := r.sub.sight; !ok {
		v.doubt = max(v.doubt, clock.ExpiredBelow(cursor.Time(), r.query.Table.TTL))
	}
	return err
}
