package live

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// sight is what a subscriber has of the rows of a query, where that is not all of them:
// it asked for the last rows only, or rows of a stream had expired that were still
// stored. What becomes of the others is not told. It is used by who polls.
type sight struct {
	// low is the first key of the last rows; "" when none were left out. later are the
	// rows below it that were told since.
	low   string
	later map[string]struct{}
	// laterBytes is the memory of later, and pageBytes that of pages.
	laterBytes, pageBytes int

	// Versions of a stream's rows that were written after had and before aged had
	// expired when the subscriber began. Of those up to had, it may lack the ones before
	// doubt; unsure says that one of these went, so that it has to begin again.
	had, aged, doubt clock.Seq
	unsure           bool

	shot  clock.Seq  // what the snapshot shows, 0 for none
	pages []pageRead // of the snapshot of a stream, until all is told that came meanwhile

	// passed says that rows went in the present commit that the subscriber lacks. It
	// gets a cursor behind that, since whoever resumes before it is taken to have them.
	passed bool

	held *Event // the last that is told of a commit that may have more
}

// pageRead says that the snapshot up to below was read at a seq.
type pageRead struct {
	below []byte // nil for the end
	at    clock.Seq
}

const (
	// maxLaterBytes bounds the keys that are remembered beside the last rows: about 15,000 short
	// ones. Beyond it the subscriber begins again.
	maxLaterBytes = 1 << 20
	// keyOverhead is the memory of a key in a map or a list, apart from its bytes.
	keyOverhead = 56
)

// newSight returns what a subscription begins with.
func newSight(s *Subscription, q *predicate.Query) *sight {
	if q.Kind() != predicate.Rows || s.opts.LastRows == nil && q.Table.TTL == 0 {
		return nil
	}
	return &sight{}
}

func (v *sight) lacks(version clock.Seq) bool { return v.had < version && version < v.aged }

func (v *sight) doubts(version clock.Seq) bool { return version <= v.had && version < v.doubt }

// has reports whether the subscriber had a row when it went.
func (v *sight) has(g *goneRow) bool {
	return !v.lacks(g.old.Seq) && (g.old.Seq > v.shot || v.showed(g.pk, g.seq))
}

// lost reports whether it is not known any more what the subscriber has.
func (v *sight) lost() bool { return v != nil && (v.unsure || v.laterBytes > maxLaterBytes) }

// size returns the memory that v keeps.
func (v *sight) size() int {
	if v == nil {
		return 0
	}
	return len(v.low) + v.laterBytes + v.pageBytes + v.held.memorySize()
}

func (v *sight) addPage(p pageRead) {
	v.pages, v.pageBytes = append(v.pages, p), v.pageBytes+keyOverhead+len(p.below)
}

// showed reports whether the snapshot was read before a row of it went at seq.
func (v *sight) showed(pk []byte, seq clock.Seq) bool {
	for _, p := range v.pages {
		if p.below == nil || string(pk) < string(p.below) {
			return p.at < seq
		}
	}
	return true
}

// see returns what an event is for the subscriber, nil for nothing.
func (v *sight) see(e *Event) *Event {
	if e.Type != Insert && e.old != 0 {
		lacks := v.lacks(e.old)
		switch {
		case v.doubts(e.old), lacks && e.Append != nil: // which has no whole row
			v.unsure = true
			return nil
		case lacks && e.Type == Delete:
			v.passed = true
			return nil
		case lacks:
			e = e.copied()
			e.Type, e.OldColumns, e.Old = Insert, nil, nil
		case e.same:
			return nil
		}
	}
	if e.id >= v.low {
		return e
	}
	_, told := v.later[e.id]
	switch {
	case e.Type == Insert && !told:
		if v.later == nil {
			v.later = make(map[string]struct{})
		}
		v.later[e.id] = struct{}{}
		v.laterBytes += keyOverhead + len(e.id)
	case !told:
		return nil
	case e.Type == Delete:
		delete(v.later, e.id)
		v.laterBytes -= keyOverhead + len(e.id)
	}
	return e
}

// tell puts what the subscriber is told of an event behind what it is told before. Where
// the last event of a commit is none for it, the one before ends the commit.
func (s *Subscription) tell(e *Event) {
	v := s.sight
	if v == nil {
		s.out = append(s.out, Changed{e})
		return
	}
	if v.unsure {
		return
	}
	if seen := v.see(e); seen != nil {
		if v.held != nil {
			s.out = append(s.out, Changed{v.held})
		}
		v.held = seen
	}
	if e.Commit {
		s.settle(e.Seq)
	}
}

// settle ends the commit that was told, or gives who was told nothing of it the cursor
// behind it where that matters.
func (s *Subscription) settle(seq clock.Seq) {
	v := s.sight
	if v == nil || v.unsure {
		return
	}
	switch {
	case v.held != nil:
		if !v.held.Commit {
			v.held = v.held.copied()
			v.held.Commit, v.held.Seq = true, seq
		}
		s.out = append(s.out, Changed{v.held})
	case v.passed:
		s.out = append(s.out, Progress{Seq: seq})
	}
	v.held, v.passed = nil, false
}

// copied returns an event that is changed for one subscriber.
func (e *Event) copied() *Event {
	return &Event{
		Type: e.Type, Reason: e.Reason, Columns: e.Columns, Rows: e.Rows, OldColumns: e.OldColumns,
		Old: e.Old, Append: e.Append, Seq: e.Seq, Commit: e.Commit, row: e.row, id: e.id, size: e.size,
	}
}
