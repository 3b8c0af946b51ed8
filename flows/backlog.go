package flows

import (
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// serveLagging lets one lagging owner catch up by a page, if one has room. The order of the map
// gives each of them a chance.
func (t *stream) serveLagging(f *Flow) (more bool, err error) {
	t.mu.Lock()
	var chosen *share
	hasDue, room := false, 0
	for _, s := range t.lagging {
		if hasDue = len(s.due) > 0; hasDue {
			room = t.room(s, s.due[0].bytes)
		} else if room = t.roomForChanges(s, s.wants); f.Stopped != "" || room < s.used.runs {
			room = 0 // it waits until it can read many changes at once
		}
		if room > 0 && !t.full() {
			chosen = s
			break
		}
	}
	t.mu.Unlock()
	switch {
	case chosen == nil:
		return false, nil
	case hasDue:
		err = t.loadParked(f, chosen)
		return err == nil, err
	}
	return t.refill(f, chosen, min(room, pageRuns))
}

// loadParked loads the due runs of a share for which there is room now.
func (t *stream) loadParked(f *Flow, s *share) error {
	for range pageRuns {
		t.mu.Lock()
		if len(s.due) == 0 || t.room(s, s.due[0].bytes) <= 0 {
			t.mu.Unlock()
			return nil
		}
		a := s.due[0]
		s.due[0], s.due = nil, s.due[1:]
		t.count(s, a.usage(), -1)
		t.mu.Unlock()
		if err := t.loadRun(f, a); err != nil {
			return err
		}
	}
	return nil
}

// refill turns up to limit unread changes of a lagging owner into runs.
func (t *stream) refill(f *Flow, s *share, limit int) (more bool, err error) {
	t.mu.Lock()
	from, upTo := s.cursor, t.read
	t.mu.Unlock()
	page, err := t.readPage(f, nil, from, limit,
		func(key flowrun.OwnerKey) bool { return key == s.key })
	if fault.Is(err, fault.CursorTooOld) {
		page.Next, err = t.afterOwnerGap(f, s)
	}
	if err != nil || page.Next == 0 {
		return false, err
	}
	changes := slices.DeleteFunc(page.Changes, func(c feed.Change) bool { return c.Seq > upTo })
	refused, err := t.startRuns(f, changes)
	if err != nil {
		return false, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(refused) == 0 {
		s.cursor, s.wants = max(min(page.Next, upTo), from), 0
	}
	t.rejoin(s)
	return len(refused) > 0 || s.cursor > from || !s.behind, nil
}

// rejoin ends an owner's lag once the stream's own cursor covers its unread changes: the owner has
// caught up, or the stream was rewound. REQUIRES: t.mu is held.
func (t *stream) rejoin(s *share) {
	if s.behind && s.cursor >= t.read {
		s.behind = false
		t.tidy(s)
	}
}

// gapAction marks a dead letter that stands for changes that were never read.
const gapAction = "GAP"

// afterOwnerGap is afterGap for a lagging owner. One owner must not stop a flow that serves others,
// so the loss is reported as a dead letter instead.
func (t *stream) afterOwnerGap(f *Flow, s *share) (clock.Seq, error) {
	t.mu.Lock()
	from, owner := s.cursor, s.owner
	t.mu.Unlock()
	next, err := t.earliest(t.id)
	if err != nil {
		return 0, err
	}
	if f.Own || s.key == flowrun.KeyOf("") || next <= from || f.Replay > 0 && from <= f.Replayed {
		return t.afterGap(f, from)
	}
	r := f.run(fmt.Sprintf("%s-%x", runID(f, t.id, from+1), s.key),
		event{Shard: t.id, Seq: from + 1, Owner: owner, Action: gapAction, Time: from.Time().UTC()})
	r.fail(t.Now(), fmt.Errorf("one owner's changes from %s to %s have started no runs, because that "+
		"owner's backlog was older than live.history_retention; raise that setting or the flow's "+
		"owner_concurrency", shownTime(from.Time()), shownTime(next.Time())))
	reported, err := t.readRun(t.id, r.ID)
	if err == nil && reported == nil {
		t.add(r)
	}
	return next, err
}

// staleRun is the age from which a run without a document holds back only its owner's stored
// cursor, not that of the flow.
const staleRun = time.Minute

// position returns up to where the changes are done with or have a document, given that the shard
// has seen the journal up to seen. behind is false if that covers all changes.
func (t *stream) position(seen clock.Seq) (b flowrun.Backlog, behind bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if b.Read, behind = t.read, t.read < t.target; !behind {
		b.Read = max(t.read, seen)
	}
	b.Owners = make(map[flowrun.OwnerKey]clock.Seq)
	for key, s := range t.lagging {
		if s.behind {
			b.Owners[key], behind = s.cursor, true
		}
	}
	stale := clock.SeqAt(b.Read.Time().Add(-staleRun))
	for _, r := range t.runs {
		if r.kept > 0 {
			continue
		}
		behind = true
		key := r.changeKey()
		if at, lags := b.Owners[key]; lags {
			b.Owners[key] = min(at, r.Event.Seq-1)
		} else if r.Event.Seq < stale {
			b.Owners[key] = r.Event.Seq - 1
		} else {
			b.Read = min(b.Read, r.Event.Seq-1)
		}
	}
	return b, behind
}

// resume continues from a stored position.
func (t *stream) resume(b flowrun.Backlog, seen clock.Seq) {
	t.delayed = true
	t.rewind(b.Read, seen)
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, cursor := range b.Owners {
		s := t.shareOf(key)
		s.behind, s.cursor = true, cursor
		t.tidy(s)
	}
}

// lagMessage says for SHOW FLOWS why changes wait, "" if none does. REQUIRES: t.mu is held.
func (t *stream) lagMessage() string {
	if t.read < t.target && t.overloaded() {
		return fmt.Sprintf("shard %d has no capacity for more runs: changes since %s will be "+
			"processed when some of its %d runs finish", t.id, shownTime(t.read.Time()),
			t.used.runs+t.used.waiting)
	}
	owners, oldest := 0, t.read
	for _, s := range t.lagging {
		if s.behind {
			owners, oldest = owners+1, min(oldest, s.cursor)
		}
	}
	if owners == 0 {
		return ""
	}
	return fmt.Sprintf("owners with a backlog in shard %d: %d; their changes since %s will be "+
		"processed as their runs finish", t.id, owners, shownTime(oldest.Time()))
}

// unreadOwners returns the owners whose changes the stream's own cursor passes over.
// REQUIRES: t.mu is held.
func (t *stream) unreadOwners() map[flowrun.OwnerKey]bool {
	keys := make(map[flowrun.OwnerKey]bool)
	for key, s := range t.lagging {
		if t.rejoin(s); s.behind {
			keys[key] = true
		}
	}
	return keys
}
