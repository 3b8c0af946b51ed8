package scan

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/restored"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// AS OF walks the present records by primary key, and replaces each newer one with its version at
// that time. This finds every row, because a deleted row keeps its record for as long as the
// history has its deletion. Indexes and the statistics of segments describe only the present, and
// are not used.

// clockTolerance is how far a client's idea of "now" may be ahead.
const clockTolerance = 5 * time.Second

// timeLayout formats a time so that AS OF reads it in any session's time zone.
const timeLayout = "2006-01-02T15:04:05.000Z"

// OpenOwner opens the rows of a known owner, and checks the caller's rights like Open.
func (s *Source) OpenOwner(env *result.Env, t *rel.Table, owner ident.UserID) error {
	*s = Source{Table: t, Owner: owner, env: env}
	def := t.Stored()
	if err := env.ReadsOwner(def, owner, false); err != nil {
		return err
	}
	if err := env.Rights.CheckTable(def, owner, t.Write); err != nil {
		return err
	}
	return s.openPartition()
}

// RemovedHistory returns the seq up to which the owner's changes have expired or can't be read.
func (s *Source) RemovedHistory() (clock.Seq, error) {
	removed, err1 := s.Store.HistoryFloor(s.env.View, s.Owner)
	original, err2 := s.restoredHistory()
	removed = max(removed, original.Removed)
	expired := s.env.Guard.ExpiredBefore(s.now(), s.Table.Stored().History)
	return max(removed, clock.SeqAt(expired)-1), cmp.Or(err1, err2)
}

func (s *Source) restoredHistory() (restored.History, error) {
	return restored.Parse(s.env.View.Get(s.Store.Part, row.MetaKey(restored.Counter)))
}

// HistoryStart returns the earliest seq as of which the owner's rows can be read.
func (s *Source) HistoryStart() (clock.Seq, error) {
	removed, err1 := s.RemovedHistory()
	begun, err2 := s.Store.Begun(s.env.View)
	erased, err3 := s.Store.ErasedUpTo(s.env.View, s.Owner)
	original, err4 := s.restoredHistory()
	begun = cmp.Or(original.Begun, max(begun, s.Table.Stored().Since))
	return max(removed, begun, erased), errors.Join(err1, err2, err3, err4)
}

// now returns the later of the statement's time and that of the clock which gives out seqs.
func (s *Source) now() time.Time {
	if s.env.ReadAt.After(s.env.Now) {
		return s.env.ReadAt
	}
	return s.env.Now
}

// pastOpener is implemented by a result.Groups that can read the past of ns.*.t.
type pastOpener interface {
	// OpenPast is called for each table with AS OF. all is nil unless the table is ns.*.t. Otherwise
	// it checks the caller's rights and the history, and makes other nodes send past records.
	OpenPast(ctx context.Context, env *result.Env, all result.OwnerSource, asOf clock.Seq) error
}

// ReadAsOf makes scans return the rows as they were at the end of a millisecond.
func (s *Source) ReadAsOf(ctx context.Context, at time.Time) error {
	def := s.Table.Stored()
	s.asOf = clock.SeqAt(at.Add(time.Millisecond)) - 1
	if at.Equal(s.env.Now.Truncate(time.Microsecond)) {
		s.asOf = math.MaxInt64 // NOW(6) means the present, even if seqs are ahead of it after a crash
	}
	isFuture := at.After(s.now().Add(clockTolerance))
	opener, hasOpener := s.env.Groups.(pastOpener)
	switch {
	case s.Table.Owner == syntax.AllOwners && isFuture:
		return fault.New(fault.ValueOutOfRange, "the time of AS OF, %s, is in the future; check its "+
			"time zone", at.UTC().Format(timeLayout))
	case s.Table.Owner == syntax.AllOwners && hasOpener:
		return opener.OpenPast(ctx, s.env, s.others, s.asOf)
	case s.CurrentOnly:
		return fault.New(fault.PermissionDenied, "READERS shows only the current rows of table %s; "+
			"remove AS OF", def.FullName())
	case s.others != nil:
		return fault.New(fault.Unsupported, "AS OF cannot read table %s for all of these owners at "+
			"once; name one owner, as in %s.\"id\".%s", def.FullName(), def.Namespace, def.Name)
	case s.Table.Def.Bare != nil:
		for _, group := range s.Groups {
			if err := group.ReadAsOf(ctx, at); err != nil {
				return err
			}
		}
		if s.Owner == ident.EveryGroup {
			return nil
		}
	}
	start, err := s.HistoryStart()
	if err != nil {
		return err
	}
	if s.asOf < start || isFuture {
		return fault.New(fault.ValueOutOfRange, "the history of table %s does not include %s; use a "+
			"time between %s and now", def.FullName(), at.UTC().Format(timeLayout),
			start.Time().UTC().Format(timeLayout))
	}
	if hasOpener {
		return opener.OpenPast(ctx, s.env, nil, s.asOf)
	}
	return nil
}

// pastRecord returns the current row as of the source's time, or nil if it did not exist then.
func (c *Cursor) pastRecord() *row.Record {
	s, rec := c.owner, c.stored
	if rec.Seq > s.asOf {
		past, found, err := s.Store.AsOf(c.frame.Env.View, s.Owner, c.storedPK(), *rec, s.asOf)
		if c.frame.Fail(err); !found {
			return nil
		}
		c.pendingRecord, rec = past, &c.pendingRecord
	}
	if rec.Deleted {
		return nil
	}
	return rec
}

// isOldVersion reports whether rec is a row of AS OF that has been changed or deleted since.
func (c *Cursor) isOldVersion(rec *row.Record) bool {
	return c.spec.Table.AsOf != nil && rec == &c.pendingRecord
}
