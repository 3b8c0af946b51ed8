package live

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// continueAfter begins s after old, whose table has got another schema or was
// truncated, and reports whether old's subscriber had been told anything. It
// had a cursor and its rows are still a base: they go on with what follows the
// cursor. Otherwise they begin again.
func (s *Subscription) continueAfter(old *Subscription, q *predicate.Query) bool {
	old.shard.mu.Lock()
	known, before := old.known, old.group.query
	old.shard.mu.Unlock()
	if known.Version == 0 {
		return false
	}
	cursor := known.Cursor
	s.known = Known{Version: known.Version, Cursor: cursor}
	s.out = []Message{schemaOf(q)}
	switch {
	case cursor != 0 && rowsStayValid(before, q):
		if old.visible != nil {
			s.visible = old.visible
			s.visible.held = nil // its commit is told again
		}
		s.opts.From, s.silentResume, s.state = &cursor, true, resuming
	case cursor == 0 && old.opts.From != nil && sameViews(before, q):
		// It had not resumed yet, and does now.
	default:
		s.startWithResync(RowsChanged)
	}
	return true
}

// rowsStayValid reports whether rows that were told for a query are what the same
// query over a later definition of its table would have told: no column has
// taken the place of another. One that is gone is none that the query names,
// since it still compiles, and so is one that came since.
func rowsStayValid(before, now *predicate.Query) bool {
	if now.Kind() != predicate.Rows || before.Table.ID != now.Table.ID || !sameViews(before, now) ||
		!slices.Equal(before.Columns, now.Columns) {
		return false
	}
	for i := range before.Table.Columns {
		was := &before.Table.Columns[i]
		at := now.Table.Column(was.Name)
		if at < 0 {
			continue
		}
		if is := &now.Table.Columns[at]; is.ID != was.ID || is.Type.Kind != was.Type.Kind ||
			!is.Type.SameCollation(&was.Type) {
			return false
		}
	}
	return true
}

// Known records what a subscriber has received, so that another node can continue from
// exactly that point. The zero value means that it has received nothing.
type Known struct {
	Version ident.SchemaVersion `json:"version,omitempty"` // schema version of the columns, or 0
	Cursor  clock.Seq           `json:"cursor,omitempty"`  // 0 for none
	// Last is the seq of the last change received. In the middle of a commit, it is
	// greater than Cursor.
	Last clock.Seq `json:"last,omitempty"`
	// Part reports that the subscriber has rows that no cursor describes: a partial
	// snapshot, or rows added to a window by LoadOlder.
	Part bool `json:"part,omitempty"`
	// Groups replaces Cursor in a subscription over all groups.
	Groups string `json:"groups,omitempty"`
}

// afterResync returns what is known by who is told to forget its rows.
func (k Known) afterResync() Known { return Known{Version: k.Version, Part: true} }

// Note updates k with a message that was delivered to the subscriber.
func (k *Known) Note(m Message) {
	switch m := m.(type) {
	case Ack:
		k.Version = m.SchemaVersion
	case Schema:
		k.Version = m.SchemaVersion
	case Changed:
		if k.Last = m.Seq; m.Commit {
			k.Cursor = max(k.Cursor, m.Seq)
		}
	case Batch:
		k.Cursor, k.Part = max(k.Cursor, m.LastSeq), m.LastSeq == 0 && m.Groups == ""
		k.Groups = cmp.Or(m.Groups, k.Groups)
	case Progress:
		k.Cursor, k.Groups = max(k.Cursor, m.Seq), cmp.Or(m.Groups, k.Groups)
	case Resync:
		*k = k.afterResync()
	}
}

// Known returns a record of what the subscriber has received.
func (s *Subscription) Known() Known {
	if s.via != nil {
		return s.via.Known()
	}
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	k := s.known
	if rs := s.resultSub; rs != nil && (rs.olderWanted > 0 || rs.size != rs.result.size) {
		k.Part = true
	}
	return k
}

// continueFromKnown begins s behind what its subscriber knows, and reports whether it knows
// anything. Only what can't be gone on from is told, by a Schema or a Resync.
func (s *Subscription) continueFromKnown(k *Known, q *predicate.Query) bool {
	if k.Version == 0 {
		return false
	}
	s.known = *k
	// k has no versions of views.
	changed := k.Version != q.Table.DefinitionVersion() || q.Views != nil
	if changed {
		s.out = []Message{schemaOf(q)}
	}
	switch {
	case changed && (k.Cursor != 0 || k.Part):
		s.startWithResync(RowsChanged)
	case k.Part, s.opts.LastRows != nil && k.Cursor != 0, // which rows are shown is not known
		k.Last > k.Cursor && s.resultSub != nil,                             // a part of a difference
		k.Last > k.Cursor && (s.opts.Policy == Conflate || q.Table.TTL > 0): // what went is gone
		s.startWithResync(StateNotKept)
	case k.Cursor != 0:
		s.opts.From, s.silentResume, s.state = &k.Cursor, true, resuming
	}
	return true
}

func schemaOf(q *predicate.Query) Schema {
	return Schema{Columns: q.Columns, Key: q.Key, SchemaVersion: q.Table.DefinitionVersion()}
}

// startWithResync has s begin with a snapshot, whatever its subscriber knows.
func (s *Subscription) startWithResync(why ResyncReason) {
	s.known = s.known.afterResync() // also when s ends before it is polled
	s.opts.From, s.state = nil, loading
	s.out = append(s.out, Resync{Reason: why})
}
