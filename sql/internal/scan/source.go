// Package scan reads the rows of tables for the query engine. It merges hot rows, cold rows
// and a transaction's own writes, hides deleted and expired rows, and decodes only the columns
// that are needed.
//
// A transaction's pending row hides the stored row with the same key, and all of that row's
// index entries. It is read with the seq that its key has in the view, 0 for a new key, so that
// what a later statement expects of the stored row stays true.
package scan

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Source is a table reference in one execution, after the caller's rights were checked.
type Source struct {
	Table *rel.Table
	Owner ident.UserID // "" unless the table is per user
	Store table.Table
	// Expired is the seq below which the rows of a stream have expired.
	Expired clock.Seq
	// Groups has the source of each group for ns.groups.t.
	Groups []*Source
	// DeletedRuns may be set after Open.
	DeletedRuns *DeletedRuns
	// Redacts is set if the caller may not see the contents of deleted rows.
	Redacts bool
	// RefusesRedacted is set for AS OF in a statement that writes, which would store the NULLs.
	RefusesRedacted bool
	// CurrentOnly is set if the caller reads through the option READERS, and so sees no deleted rows.
	CurrentOnly bool
	// Changed is set if the statement updates or deletes the rows that it finds.
	Changed bool
	// FeedsWrite is set if the statement writes rows of the same owner that depend on these, and
	// ReadsTarget if it writes them to the same table.
	FeedsWrite, ReadsTarget bool

	temporary bool      // the table is a temporary one
	asOf      clock.Seq // see ReadAsOf

	// If restricted is set, a write to ns.*.t reads only the rows in keys; none if that is nil.
	restricted bool
	keys       *table.Span
	// others are the owners that are opened one by one during a scan, or nil.
	others result.OwnerSource

	searches *Search // a list
	env      *result.Env
}

// deletedRights is implemented by a result.Rights that restricts the contents of deleted rows.
type deletedRights interface {
	SeesDeleted(t *ddl.Table, owner ident.UserID) (bool, error)
}

// Open finds out whose rows a table reference means, and checks the caller's rights to them.
// Every execution must call it, because plans are shared between users.
func (s *Source) Open(
	ctx context.Context, env *result.Env, t *rel.Table, args []value.Value,
) error {
	*s = Source{Table: t, env: env}
	def := t.Stored()
	var named ident.UserID
	var err error
	switch {
	case def.Kind == ddl.TemporaryTable:
		env.TemporaryRows(def) // which tells the caller that the statement uses such a table
		s.Store.Part, s.temporary = store.EmptyPartition(), true
		return nil
	case t.Owner != syntax.DefaultOwner && !def.PerUser():
		// A caller who may not know of the table is told that it does not exist.
		if err := env.Rights.CheckTable(def, "", t.Write); err != nil {
			return err
		}
		return fault.New(fault.InvalidSQL, "table %s has no per-user rows; refer to it as %[1]s",
			def.FullName())
	case t.Owner == syntax.AllGroups:
		if err := s.openGroups(); err != nil {
			return err
		}
		return s.openRemoteGroups(ctx)
	case t.Owner == syntax.AllOwners, t.Owner == syntax.GroupMembers:
		return s.openOwners(ctx)
	case t.Owner == syntax.ValueOwner:
		return s.openOwnerValue()
	case t.Owner == syntax.ActingUser:
		named, err = env.ActingUser()
	case t.Owner == syntax.NamedOwner:
		if named, err = ident.ParseUserID(args[t.OwnerArg].Str()); err != nil {
			return err
		}
		if opened, err := s.openProfile(ctx, named); opened || err != nil {
			return err
		}
	}
	if err == nil {
		s.Owner, err = env.Open(def, named, t.Write)
	}
	switch {
	case err != nil:
		return err
	case def.Kind != ddl.SystemTable:
		return s.openPartition()
	case t.Write:
		return fault.New(fault.PermissionDenied, "system tables are read-only")
	}
	return nil
}

func (s *Source) openGroups() error {
	def := s.Table.Stored()
	if s.Table.Write {
		return fault.New(fault.InvalidSQL, "cannot write to %s in all groups at once; specify one "+
			"group, as in %s.\"id\".%s", def.FullName(), def.Namespace, def.Name)
	}
	owners, err := s.env.OpenGroups(def)
	if err != nil {
		return err
	}
	s.Owner = ident.EveryGroup
	for _, owner := range owners {
		group := &Source{Table: s.Table, Owner: owner, env: s.env}
		if err := group.openPartition(); err != nil {
			return err
		}
		s.Groups, s.Redacts = append(s.Groups, group), s.Redacts || group.Redacts
	}
	s.preloadGroups()
	return nil
}

// preloadGroups lets a scan read the cold rows of many groups at once.
func (s *Source) preloadGroups() {
	preloader, ok := s.env.Cold.(table.Preloader)
	if !ok {
		return
	}
	owners := make([]table.Owner, len(s.Groups))
	for i, group := range s.Groups {
		owners[i] = table.Owner{Part: group.Store.Part, User: group.Owner}
	}
	cold := preloader.ForOwners(owners)
	for _, group := range s.Groups {
		group.Store.Cold = cold
	}
}

func (s *Source) openStore() error {
	env, def := s.env, s.Table.Stored()
	find := env.DB.Partition
	if env.View != nil { // describing a statement or compiling a live query needs none
		find = env.View.Partition
	}
	part, ok := find(def.Partition(def.ShardIn(env.Layout(), s.Owner)))
	if !ok {
		return fault.New(fault.TransactionConflict,
			"table %s was dropped or truncated while the statement ran; run it again", def.FullName())
	}
	s.Store = table.Table{Part: part, Cold: env.Cold}
	return nil
}

func (s *Source) setExpired() {
	if env, def := s.env, s.Table.Stored(); def.TTL > 0 {
		now := env.ReadAt
		if now.IsZero() {
			now = env.Now
		}
		s.Expired = env.Guard.ExpiredBelow(now, def.TTL)
	}
}

func (s *Source) openPartition() error {
	env, def := s.env, s.Table.Stored()
	if err := s.openStore(); err != nil {
		return err
	}
	s.setExpired()
	if rights, ok := env.Rights.(deletedRights); ok && s.Table.Deleted {
		sees, err := rights.SeesDeleted(def, s.Owner)
		s.Redacts = !sees
		return err
	}
	return nil
}

// IndexComplete reports whether an index may be read in the execution's view. For nil, it reports
// whether the keys of all owners are on this node, which a merge of groups needs.
func (s *Source) IndexComplete(x *ddl.Index) (bool, error) {
	if x == nil {
		return s.others == nil, nil
	}
	if s.temporary {
		return true, nil
	}
	if s.restricted || s.Table.InKeyRanges { // only the primary key can be cut to a step's keys
		return false, nil
	}
	if x.Kind == ddl.FullTextIndex && s.others != nil { // a search starts with all owners open
		return false, nil
	}
	if s.Table.Def.Bare == nil && s.others == nil {
		return s.Store.IndexComplete(s.env.View, x.ID)
	}
	for _, group := range s.Groups {
		if complete, err := group.Store.IndexComplete(s.env.View, x.ID); err != nil || !complete {
			return false, err
		}
	}
	return s.othersHaveIndex(x)
}

// Overlay returns the writes that lie over the stored rows, or nil: those of the transaction, or
// all rows of a temporary table.
func (s *Source) Overlay() *writeset.Set {
	if s.temporary {
		return s.env.TemporaryRows(s.Table.Stored())
	}
	return s.env.Pending
}

// Pending returns the overlay's write of a key, or nil.
func (s *Source) Pending(pk []byte) *writeset.Write {
	if set := s.Overlay(); set != nil {
		return set.Lookup(s.Table.Stored().ID, s.Owner, pk)
	}
	return nil
}

// pendingIn returns the overlay's rows in a span of a scan's path, in ascending order.
func (s *Source) pendingIn(spec *Spec, span Span) (held []writeset.Held) {
	set, id := s.Overlay(), s.Table.Stored().ID
	switch {
	case set == nil:
		return nil
	case spec.Index != nil:
		return set.HeldIn(id, s.Owner, spec.Index.ID, span.Lo, span.Hi)
	}
	for _, w := range set.Range(id, s.Owner, span.Lo, span.Hi) {
		if Exists(w) {
			held = append(held, writeset.Held{Key: w.PK, Write: w})
		}
	}
	return held
}

// TracksReads reports whether reading the source locks rows, waits for locks or records ranges.
func (s *Source) TracksReads() bool {
	return s.Table.Locked || s.env.ValidatesReads || s.recordsOwnReads() ||
		s.Changed && s.env.AwaitKey != nil
}

// Exists reports whether a write leaves a row behind.
func Exists(w *writeset.Write) bool { return w.Op == row.Insert || w.Op == row.Update }

// RecordOf returns the row that a write leaves behind.
func RecordOf(w *writeset.Write) row.Record {
	return row.Record{Seq: w.Expect, Schema: w.Table.Version, Codec: w.Table.Codec, Payload: w.Payload}
}

// Live reports whether a stored record is a row: neither deleted nor expired.
func (s *Source) Live(rec *row.Record) bool { return !rec.Deleted && rec.Seq >= s.Expired }
