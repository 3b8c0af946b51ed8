package live

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// visibleSet tracks which of a query's matching rows a subscriber has, when that is not all of
// them: the LastRows option omitted some, or rows of a STREAM table had expired but were still
// stored. Changes to the other rows are not delivered. Only the polling goroutine uses it.
type visibleSet struct {
	// firstKey is the first primary key of a snapshot that LastRows limited, or "" if no rows
	// were omitted. extraKeys has the lower keys that have been delivered as inserts since.
	firstKey  string
	extraKeys map[string]struct{}
	// The memory of extraKeys and of pages, in bytes.
	extraBytes, pageBytes int

	// In a STREAM table, the subscriber lacks the row versions with a seq between resumeSeq (its
	// cursor) and expiredBelow, which had expired when it subscribed. It may or may not have those
	// up to resumeSeq and below unknownBelow. A change to such a row sets uncertain, which forces
	// the subscriber to start again from a new snapshot (a Resync).
	resumeSeq, expiredBelow, unknownBelow clock.Seq
	uncertain                             bool

	snapshotSeq clock.Seq  // seq of the snapshot; 0 if there was none
	pages       []pageRead // key ranges of a STREAM table's snapshot, until history is replayed

	// skippedRemoval is set if the current commit removed rows that the subscriber
	// lacks. It must then receive a cursor after the commit, because on resuming
	// from an earlier one it would be assumed to have those rows.
	skippedRemoval bool

	held *Event // the latest visible event, held back until its commit ends
}

// pageRead is one page of a snapshot: it has the keys less than below, as of the seq at.
type pageRead struct {
	below []byte // nil for the last page
	at    clock.Seq
}

const (
	// maxExtraBytes limits the memory of visibleSet.extraKeys, to about 15,000 short
	// keys. Beyond it, the subscriber receives a Resync.
	maxExtraBytes = 1 << 20
	// keyOverhead is the memory of a key in a map or a list, apart from its bytes.
	keyOverhead = 56
)

// newVisibleSet returns an empty visibleSet, or nil if the subscriber will have all matching rows.
func newVisibleSet(s *Subscription, q *predicate.Query) *visibleSet {
	if q.Kind() != predicate.Rows || s.opts.LastRows == nil && q.Table.TTL == 0 {
		return nil
	}
	return &visibleSet{}
}

func (v *visibleSet) lacks(version clock.Seq) bool {
	return v.resumeSeq < version && version < v.expiredBelow
}

func (v *visibleSet) mayLack(version clock.Seq) bool {
	return version <= v.resumeSeq && version < v.unknownBelow
}

// has reports whether the subscriber had the expired row x when it was removed or replaced.
func (v *visibleSet) has(x *expiredRow) bool {
	return !v.lacks(x.old.Seq) && (x.old.Seq > v.snapshotSeq || v.readBefore(x.pk, x.seq))
}

// needsResync reports whether v can no longer track which rows the subscriber has. v may be nil.
func (v *visibleSet) needsResync() bool {
	return v != nil && (v.uncertain || v.extraBytes > maxExtraBytes)
}

func (v *visibleSet) size() int {
	if v == nil {
		return 0
	}
	return len(v.firstKey) + v.extraBytes + v.pageBytes + v.held.memorySize()
}

func (v *visibleSet) addPage(p pageRead) {
	v.pages, v.pageBytes = append(v.pages, p), v.pageBytes+keyOverhead+len(p.below)
}

// readBefore reports whether the snapshot page with the key pk was read before
// seq, so that it included a row which was removed at seq.
func (v *visibleSet) readBefore(pk []byte, seq clock.Seq) bool {
	for _, p := range v.pages {
		if p.below == nil || string(pk) < string(p.below) {
			return p.at < seq
		}
	}
	return true
}

// filter returns the event to deliver for e, or nil for none, and updates the
// set. An Update of a row that the subscriber lacks becomes an Insert.
func (v *visibleSet) filter(e *Event) *Event {
	if e.Type != Insert && e.oldSeq != 0 {
		lacks := v.lacks(e.oldSeq)
		switch {
		// The subscriber needs a new snapshot if it is unknown whether it has the old row, or if it
		// lacks the row and the event has only appended text, from which no Insert can be built.
		case v.mayLack(e.oldSeq), lacks && e.Append != nil:
			v.uncertain = true
			return nil
		case lacks && e.Type == Delete:
			v.skippedRemoval = true
			return nil
		case lacks:
			e = e.clone()
			e.Type, e.OldColumns, e.Old = Insert, nil, nil
		case e.unchanged:
			return nil
		}
	}
	if e.id >= v.firstKey {
		return e
	}
	_, known := v.extraKeys[e.id]
	switch {
	case e.Type == Insert && !known:
		if v.extraKeys == nil {
			v.extraKeys = make(map[string]struct{})
		}
		v.extraKeys[e.id] = struct{}{}
		v.extraBytes += keyOverhead + len(e.id)
	case !known:
		return nil
	case e.Type == Delete:
		delete(v.extraKeys, e.id)
		v.extraBytes -= keyOverhead + len(e.id)
	}
	return e
}

// emit adds an event to the output, unless it concerns a row that the subscriber lacks. If a
// commit's last event is omitted, the previous one is marked as the end of the commit instead.
func (s *Subscription) emit(e *Event) {
	v := s.visible
	if v == nil {
		s.out = append(s.out, Changed{e})
		return
	}
	if v.uncertain {
		return
	}
	if seen := v.filter(e); seen != nil {
		if v.held != nil {
			s.out = append(s.out, Changed{v.held})
		}
		v.held = seen
	}
	if e.Commit {
		s.endCommit(e.Seq)
	}
}

// endCommit emits a commit's last visible event, which emit has delayed to mark it as the last. If
// there is none, but the commit removed rows that the subscriber lacks, it emits the cursor seq.
func (s *Subscription) endCommit(seq clock.Seq) {
	v := s.visible
	if v == nil || v.uncertain {
		return
	}
	switch {
	case v.held != nil:
		if !v.held.Commit {
			v.held = v.held.clone()
			v.held.Commit, v.held.Seq = true, seq
		}
		s.out = append(s.out, Changed{v.held})
	case v.skippedRemoval:
		s.out = append(s.out, Progress{Seq: seq})
	}
	v.held, v.skippedRemoval = nil, false
}

// clone returns a shallow copy of a shared event, without its encoding, which can
// be modified for one subscriber.
func (e *Event) clone() *Event {
	return &Event{
		Type: e.Type, Reason: e.Reason, Columns: e.Columns, Rows: e.Rows, OldColumns: e.OldColumns,
		Old: e.Old, Append: e.Append, Seq: e.Seq, Commit: e.Commit,
		rowSeq: e.rowSeq, id: e.id, size: e.size,
	}
}
