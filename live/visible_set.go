package live

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// visibleSet is what a subscriber has of the rows of a query, where that is not all of them:
// it asked for the last rows only, or rows of a stream had expired that were still
// stored. What becomes of the others is not told. It is used by who polls.
type visibleSet struct {
	// firstKey is the first key of the last rows; "" when none were left out. later are the
	// rows below it that were told since.
	firstKey  string
	extraKeys map[string]struct{}
	// extraBytes is the memory of later, and pageBytes that of pages.
	extraBytes, pageBytes int

	// Versions of a stream's rows that were written after had and before aged had
	// expired when the subscriber began. Of those up to had, it may lack the ones before
	// doubt; unsure says that one of these went, so that it has to begin again.
	resumeSeq, expiredBelow, unknownBelow clock.Seq
	uncertain                             bool

	snapshotSeq clock.Seq  // what the snapshot shows, 0 for none
	pages       []pageRead // of the snapshot of a stream, until all is told that came meanwhile

	// skippedRemoval says that rows went in the present commit that the subscriber lacks. It
	// gets a cursor behind that, since whoever resumes before it is taken to have them.
	skippedRemoval bool

	held *Event // the last that is told of a commit that may have more
}

// pageRead says that the snapshot up to below was read at a seq.
type pageRead struct {
	below []byte // nil for the end
	at    clock.Seq
}

const (
	// maxExtraBytes bounds the keys that are remembered beside the last rows: about 15,000 short
	// ones. Beyond it the subscriber begins again.
	maxExtraBytes = 1 << 20
	// keyOverhead is the memory of a key in a map or a list, apart from its bytes.
	keyOverhead = 56
)

// newVisibleSet returns what a subscription begins with.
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

// has reports whether the subscriber had a row when it went.
func (v *visibleSet) has(x *expiredRow) bool {
	return !v.lacks(x.old.Seq) && (x.old.Seq > v.snapshotSeq || v.readBefore(x.pk, x.seq))
}

// needsResync reports whether it is not known any more what the subscriber has.
func (v *visibleSet) needsResync() bool {
	return v != nil && (v.uncertain || v.extraBytes > maxExtraBytes)
}

// size returns the memory that v keeps.
func (v *visibleSet) size() int {
	if v == nil {
		return 0
	}
	return len(v.firstKey) + v.extraBytes + v.pageBytes + v.held.memorySize()
}

func (v *visibleSet) addPage(p pageRead) {
	v.pages, v.pageBytes = append(v.pages, p), v.pageBytes+keyOverhead+len(p.below)
}

// readBefore reports whether the snapshot was read before a row of it went at seq.
func (v *visibleSet) readBefore(pk []byte, seq clock.Seq) bool {
	for _, p := range v.pages {
		if p.below == nil || string(pk) < string(p.below) {
			return p.at < seq
		}
	}
	return true
}

// filter returns what an event is for the subscriber, nil for nothing.
func (v *visibleSet) filter(e *Event) *Event {
	if e.Type != Insert && e.oldSeq != 0 {
		lacks := v.lacks(e.oldSeq)
		switch {
		case v.mayLack(e.oldSeq), lacks && e.Append != nil: // which has no whole row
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

// emit puts what the subscriber is told of an event behind what it is told before. Where
// the last event of a commit is none for it, the one before ends the commit.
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

// endCommit ends the commit that was told, or gives who was told nothing of it the cursor
// behind it where that matters.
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

// clone returns an event that is changed for one subscriber.
func (e *Event) clone() *Event {
	return &Event{
		Type: e.Type, Reason: e.Reason, Columns: e.Columns, Rows: e.Rows, OldColumns: e.OldColumns,
		Old: e.Old, Append: e.Append, Seq: e.Seq, Commit: e.Commit,
		rowSeq: e.rowSeq, id: e.id, size: e.size,
	}
}
