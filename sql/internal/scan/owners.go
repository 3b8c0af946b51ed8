package scan

import (
	"bytes"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// openOwners opens ns.*.t and ns.@members.t.
func (s *Source) openOwners(ctx context.Context) (err error) {
	env, def := s.env, s.Table.Stored()
	owners, ok := env.Groups.(result.Owners)
	switch {
	case !ok:
		return fault.New(fault.Unsupported, "the rows of several owners cannot be used here")
	case s.Table.Owner == syntax.AllOwners && s.Table.Write:
		s.restricted = true
		if s.keys, err = owners.OpenTarget(env, def); err != nil || s.keys == nil {
			return err
		}
		s.Owner, s.restricted = env.Target, s.keys.Lo != nil || s.keys.Hi != nil
		return s.openPartition()
	case s.Table.Write:
		return fault.New(fault.InvalidSQL, "cannot write to the members' rows of %s; users change "+
			"their own rows, as %s.user.%s", def.FullName(), def.Namespace, def.Name)
	case s.Table.Owner == syntax.AllOwners:
		s.others, err = owners.OpenOwners(ctx, env, def, result.AllOwners)
	default:
		s.Owner = env.Group.Owner()
		s.others, err = owners.OpenOwners(ctx, env, def, result.GroupMembers)
	}
	return err
}

// ownerValues is implemented by a result.Groups that knows the owners which a procedure has named
// by a value. Its method is like result.Env.Open.
type ownerValues interface {
	OpenOwnerValue(env *result.Env, t *ddl.Table, number int, write bool) (ident.UserID, error)
}

// openOwnerValue opens ns.@user(value).t and ns.@group(value).t.
func (s *Source) openOwnerValue() (err error) {
	owners, ok := s.env.Groups.(ownerValues)
	if !ok {
		return steps.ErrOwnerValue
	}
	s.Owner, err = owners.OpenOwnerValue(s.env, s.Table.Stored(), s.Table.OwnerArg, s.Table.Write)
	if err != nil {
		return err
	}
	return s.openPartition()
}

// openRemoteGroups adds the groups on other nodes to ns.groups.t.
func (s *Source) openRemoteGroups(ctx context.Context) (err error) {
	if owners, ok := s.env.Groups.(result.Owners); ok {
		s.others, err = owners.OpenOwners(ctx, s.env, s.Table.Stored(), result.JoinedGroups)
	}
	return err
}

// openProfile opens ns."user".t if only the option READERS lets the caller read it.
func (s *Source) openProfile(ctx context.Context, user ident.UserID) (opened bool, err error) {
	def := s.Table.Stored()
	owners, ok := s.env.Groups.(result.Owners)
	if !ok || def.Readers == ddl.NoReaders || s.Table.Write {
		return false, nil
	}
	if s.others, opened, err = owners.OpenProfile(ctx, s.env, def, user); !opened || err != nil {
		return false, err
	}
	if s.Owner, s.CurrentOnly = user, true; s.others != nil {
		return true, nil
	}
	return true, s.openPartition()
}

// Remote reports whether the source is one owner whose rows are on another node. They arrive in
// the order of the primary key, whatever path the plan chooses.
func (s *Source) Remote() bool { return s.others != nil && s.Table.Def.Bare == nil }

// othersHaveIndex is IndexComplete for the owners that are opened during the scan. Other nodes
// decide for themselves whether to use an index.
func (s *Source) othersHaveIndex(x *ddl.Index) (bool, error) {
	if s.others == nil {
		return true, nil
	}
	for _, shard := range s.others.Shards() {
		part, ok := s.env.View.Partition(s.Table.Stored().Partition(shard))
		if !ok {
			return false, nil
		}
		complete, err := table.Table{Part: part}.IndexComplete(s.env.View, x.ID)
		if err != nil || !complete {
			return false, err
		}
	}
	return true, nil
}

// restrict cuts spans of the primary key to the keys that a write may change, in place.
func (s *Source) restrict(spans []Span) []Span {
	kept := spans[:0]
	if s.keys == nil {
		return kept
	}
	for _, span := range spans {
		if bytes.Compare(span.Lo, s.keys.Lo) < 0 {
			span.Lo, span.Whole = s.keys.Lo, false
		}
		if hi := s.keys.Hi; hi != nil && (span.Hi == nil || bytes.Compare(hi, span.Hi) < 0) {
			span.Hi = hi
		}
		if span.Hi == nil || bytes.Compare(span.Lo, span.Hi) < 0 {
			kept = append(kept, span)
		}
	}
	return kept
}

// otherOwners is a cursor's position among the owners that are opened during the scan.
type otherOwners struct {
	next      func(context.Context) (result.OwnerRows, bool, error) // nil after the last owner
	current   Source
	records   []row.Record // of current, if it is on another node
	pageBytes int          // charged for the largest list of records
}

var errLocksOthers = fault.New(fault.Unsupported, "FOR UPDATE cannot lock the rows of other "+
	"users, or rows on other nodes; read them in a separate SELECT")

// startOthers prepares to read the source's other owners for the current spans.
func (c *Cursor) startOthers() {
	f, spec := c.frame, c.spec
	q := &result.OwnerScan{Columns: spec.ids, Deleted: spec.Table.Deleted}
	if spec.Index != nil {
		q.Index = spec.Index.ID
	}
	for _, s := range c.spans {
		q.Spans = append(q.Spans, table.Span{Lo: s.Lo, Hi: s.Hi})
	}
	if spec.Owners != nil {
		q.Only = make([]string, 0, len(spec.Owners))
		for _, eval := range spec.Owners {
			if v := eval(f); !v.IsNull() {
				q.Only = append(q.Only, v.Str())
			}
		}
		slices.Sort(q.Only)
		q.Only = slices.Compact(q.Only)
	}
	c.recordAllOwners(q)
	if c.others == nil {
		c.others = &otherOwners{}
	}
	if c.others.next, c.others.records = nil, nil; len(q.Spans) > 0 {
		c.others.next = c.source.others.Scan(q)
	}
}

// readsAhead is implemented by a result.OwnerSource that loads several owners' cold rows at once.
type readsAhead interface {
	// Cold returns the reader for the owner that was yielded last.
	Cold() table.Cold
}

// nextOther moves to the next of the other owners, and reports whether there is one.
func (c *Cursor) nextOther() bool {
	f, o := c.frame, c.others
	if o == nil || o.next == nil || !f.Tick() {
		return false
	}
	rows, ok, err := o.next(f.Ctx)
	if f.Fail(err); !ok || err != nil {
		o.next = nil
		return false
	}
	f.Fail(c.reader.close())
	o.current = Source{Table: c.source.Table, Owner: rows.Owner, env: c.source.env,
		asOf: c.source.asOf, CurrentOnly: rows.Visibility == result.CurrentRows}
	c.owner, o.records = &o.current, rows.Records
	if rows.Records == nil {
		f.Fail(o.current.openStore())
		if ahead, ok := c.source.others.(readsAhead); ok {
			o.current.Store.Cold = ahead.Cold()
		}
		c.left = c.spans
	}
	o.current.setExpired()
	o.current.Redacts = rows.Visibility != result.AllRows
	size := 0
	for i := range rows.Records {
		size += len(rows.Records[i].Payload) + recordBytes
	}
	return f.Reserve(&o.pageBytes, size) && f.Err() == nil
}

// recordBytes estimates the memory of a record from another node, without its payload.
const recordBytes = 160

// hasRecords reports whether there are unread records from another node.
func (c *Cursor) hasRecords() bool { return c.others != nil && len(c.others.records) > 0 }

// loadRecord is load for the next record from another node.
func (c *Cursor) loadRecord() bool {
	f, t, rec := c.frame, c.spec.Table, &c.others.records[0]
	c.others.records = c.others.records[1:]
	f.RowsRead++
	if !c.owner.Live(rec) && (!t.Deleted || c.owner.CurrentOnly) {
		return false
	}
	if t.Def.Bare != nil {
		f.Regs[t.First()] = value.NewText(c.owner.Owner.Shown())
	}
	SetSystemColumns(c.regs, rec.Seq, rec.Deleted)
	return c.decodeRecord(rec)
}
