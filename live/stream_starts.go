package live

import "github.com/kalamdb/kalamdb-go/commons/clock"

// A snapshot of a stream lacks the rows that have expired and are not removed yet, which
// who began before has. A cursor does not tell the one from the other. So each shard
// remembers where subscribers began, and who resumes behind such a place begins again when
// a row goes that it may lack.

// streamStart says that somebody who began at a seq lacks versions before expired.
type streamStart struct {
	feed               feedKey
	from, expiredBelow clock.Seq
}

// maxStarts bounds the starts that a shard remembers one by one.
const maxStarts = 1024

// startList are the latest starts on a shard, the oldest first. shard.mu guards it.
type startList struct {
	list   []streamStart
	merged streamStart // what the list has no room for, as one of all feeds
}

func (l *startList) add(s streamStart) {
	if n := len(l.list); n > 0 && l.list[n-1].feed == s.feed && l.list[n-1].from == s.from {
		l.list[n-1].expiredBelow = max(l.list[n-1].expiredBelow, s.expiredBelow)
		return
	}
	if len(l.list) == maxStarts {
		const half = maxStarts / 2 // not one for each that comes
		for _, old := range l.list[:half] {
			if l.merged.expiredBelow == 0 || old.from < l.merged.from {
				l.merged.from = old.from
			}
			l.merged.expiredBelow = max(l.merged.expiredBelow, old.expiredBelow)
		}
		l.list = l.list[:copy(l.list, l.list[half:])]
	}
	l.list = append(l.list, s)
}

// missingBelow returns the seq before which who has a cursor may lack versions, 0 for none.
func (l *startList) missingBelow(f feedKey, cursor clock.Seq) (expired clock.Seq) {
	if l.merged.from <= cursor {
		expired = l.merged.expiredBelow
	}
	for _, s := range l.list {
		if s.feed == f && s.from <= cursor {
			expired = max(expired, s.expiredBelow)
		}
	}
	return expired
}

// recordSnapshotStart notes that a page of a snapshot was read, which lacks what had expired by now.
func (r *storeRead) recordSnapshotStart(seq clock.Seq) {
	ttl := r.query.Table.TTL
	now := r.sub.hub.opts.Now()
	if at := r.applied.Time(); at.After(now) { // rows are removed by the clock of commits
		now = at
	}
	sh := r.sub.shard
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.starts.add(streamStart{r.feed(), seq, clock.ExpiredBelow(now, ttl)})
}

// recordResume notes what a subscriber to a stream has who resumes behind a cursor: all up to
// it, but maybe not what had expired when it began; and nothing later that has expired.
func (r *storeRead) recordResume(cursor clock.Seq) {
	v, sh := r.sub.visible, r.sub.shard
	sh.mu.Lock()
	defer sh.mu.Unlock()
	v.unknownBelow = sh.starts.missingBelow(r.feed(), cursor)
	if cursor < sh.firstViewSeq || r.sub.silentResume { // it began elsewhere, or before this process
		v.unknownBelow = r.expiredBelow
	}
	lacking := v.unknownBelow
	if r.expiredBelow > cursor {
		lacking = r.expiredBelow
	}
	if lacking > 0 {
		sh.starts.add(streamStart{r.feed(), cursor, lacking})
	}
}

func (r *storeRead) feed() feedKey { return feedKey{r.query.Table.ID, r.user} }
