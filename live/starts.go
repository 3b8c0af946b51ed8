package live

import "github.com/kalamdb/kalamdb-go/commons/clock"

// A snapshot of a stream lacks the rows that have expired and are not removed yet, which
// who began before has. A cursor does not tell the one from the other. So each shard
// remembers where subscribers began, and who resumes behind such a place begins again when
// a row goes that it may lack.

// start says that somebody who began at a seq lacks versions before expired.
type start struct {
	feed          feedKey
	from, expired clock.Seq
}

// maxStarts bounds the starts that a shard remembers one by one.
const maxStarts = 1024

// startList are the latest starts on a shard, the oldest first. shard.mu guards it.
type startList struct {
	list []start
	rest start // what the list has no room for, as one of all feeds
}

func (l *startList) add(s start) {
	if n := len(l.list); n > 0 && l.list[n-1].feed == s.feed && l.list[n-1].from == s.from {
		l.list[n-1].expired = max(l.list[n-1].expired, s.expired)
		return
	}
	if len(l.list) == maxStarts {
		const half = maxStarts / 2 // not one for each that comes
		for _, old := range l.list[:half] {
			if l.rest.expired == 0 || old.from < l.rest.from {
				l.rest.from = old.from
			}
			l.rest.expired = max(l.rest.expired, old.expired)
		}
		l.list = l.list[:copy(l.list, l.list[half:])]
	}
	l.list = append(l.list, s)
}

// lacking returns the seq before which who has a cursor may lack versions, 0 for none.
func (l *startList) lacking(f feedKey, cursor clock.Seq) (expired clock.Seq) {
	if l.rest.from <= cursor {
		expired = l.rest.expired
	}
	for _, s := range l.list {
		if s.feed == f && s.from <= cursor {
			expired = max(expired, s.expired)
		}
	}
	return expired
}

// began notes that a page of a snapshot was read, which lacks what had expired by now.
func (r *reading) began(seq clock.Seq) {
	ttl := r.query.Table.TTL
	now := r.sub.hub.opts.Now()
	if at := r.applied.Time(); at.After(now) { // rows are removed by the clock of commits
		now = at
	}
	sh := r.sub.shard
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.starts.add(start{r.feed(), seq, clock.ExpiredBelow(now, ttl)})
}

// resumed notes what a subscriber to a stream has who resumes behind a cursor: all up to
// it, but maybe not what had expired when it began; and nothing later that has expired.
func (r *reading) resumed(cursor clock.Seq) {
	v, sh := r.sub.sight, r.sub.shard
	sh.mu.Lock()
	defer sh.mu.Unlock()
	v.doubt = sh.starts.lacking(r.feed(), cursor)
	if cursor < sh.born || r.sub.quiet { // it began elsewhere, or before this process
		v.doubt = r.expired
	}
	lacking := v.doubt
	if r.expired > cursor {
		lacking = r.expired
	}
	if lacking > 0 {
		sh.starts.add(start{r.feed(), cursor, lacking})
	}
}

func (r *reading) feed() feedKey { return feedKey{r.query.Table.ID, r.user} }
