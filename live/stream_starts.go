package live

import "github.com/kalamdb/kalamdb-go/commons/clock"

// A snapshot of a STREAM table omits rows that have expired but are not yet removed,
// while earlier subscribers still have them. A cursor does not show which kind of
// subscriber it came from. So each shard records where subscribers started. One that
// resumes from a later cursor receives a Resync when a row that it may lack is removed.

// streamStart records that a subscriber to a STREAM table started at the seq from, without the row
// versions older than expiredBelow, which had already expired.
type streamStart struct {
	feed               feedKey
	from, expiredBelow clock.Seq
}

const maxStarts = 1024

// startList has a shard's most recent streamStarts, oldest first. shard.mu guards it.
type startList struct {
	list   []streamStart
	merged streamStart // a summary of the entries dropped from list; applies to every table
}

func (l *startList) add(s streamStart) {
	if n := len(l.list); n > 0 && l.list[n-1].feed == s.feed && l.list[n-1].from == s.from {
		l.list[n-1].expiredBelow = max(l.list[n-1].expiredBelow, s.expiredBelow)
		return
	}
	if len(l.list) == maxStarts {
		const half = maxStarts / 2 // merge half at once, to amortize the copy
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

// missingBelow returns the seq below which a subscriber that resumes from a
// cursor may lack row versions, or 0 if it lacks none.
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

// recordSnapshotStart records that the snapshot at seq, of which a page was just
// read, lacks the rows that have expired by now.
func (r *storeRead) recordSnapshotStart(seq clock.Seq) {
	ttl := r.query.Table.TTL
	now := r.hub.opts.Now()
	// Rows expire by the time of the latest commit, if that is ahead of the local clock.
	if at := r.applied.Time(); at.After(now) {
		now = at
	}
	sh := r.sub.shard
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.starts.add(streamStart{r.feed(), seq, r.hub.opts.Guard.ExpiredBelow(now, ttl)})
}

// recordResume determines which row versions a subscriber to a STREAM table may
// lack when it resumes from a cursor: those that had expired when it first
// subscribed, and those after the cursor that have expired by now. It records
// them as a streamStart, in case the subscriber resumes again.
func (r *storeRead) recordResume(cursor clock.Seq) {
	v, sh := r.sub.visible, r.sub.shard
	sh.mu.Lock()
	defer sh.mu.Unlock()
	v.unknownBelow = sh.starts.missingBelow(r.feed(), cursor)
	// If the subscriber started on another node or before a restart, there is no record of the rows
	// that it got. Assume that it may lack any row that has expired by now.
	if cursor < sh.firstViewSeq || r.sub.silentResume {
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
