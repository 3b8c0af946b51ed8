package commit

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// In a table with an AUTHOR column, a group's members with the role writer may update and delete
// only the rows that they inserted, while its admins may change any row. Every planned write is
// checked here before it joins a command or a transaction. The check uses the row that the
// statement has read. That is safe because the command is refused if the row's seq has changed.

// authorize fails if the statement changes a group's row that another user has
// inserted, unless its user is an admin. pending holds the earlier writes of
// its transaction, or is nil. It returns extra conditions for the command.
func (w *Writer) authorize(ctx context.Context, st *Statement, pending *writeset.Set) (
	checks []command.Write, err error,
) {
	var roleIn ident.GroupID
	var role ident.MemberRole
	for one := range st.Planned.Writes.All() {
		group, ok := one.User.Group()
		if !ok || one.Table.Author == 0 || st.User == "" || one.Keys != nil && one.Keys.Cascaded {
			continue
		}
		if group != roleIn {
			if role, err = w.MemberRole(st.View, group, st.User); err != nil {
				return nil, err
			}
		}
		if roleIn = group; role == ident.Admin {
			continue
		}
		seq, vals, err := w.currentRow(ctx, st, pending, one)
		if err != nil {
			return nil, err
		}
		if vals != nil {
			author := vals[one.Table.AuthorColumn()]
			if author != value.NewText(string(st.User)) {
				return nil, notAuthor(one, author, role)
			}
		}
		if err := w.checkRestoredAuthor(st, one, role); err != nil {
			return nil, err
		}
		if one.Op == row.Append {
			// An append has no expected seq, so require that the checked row is unchanged.
			checks = append(checks, command.Write{Table: one.Table.ID, Schema: one.Table.Version,
				Op: command.Check, User: one.User, PK: one.PK, Expect: seq})
		}
	}
	return checks, nil
}

// checkRestoredAuthor refuses an undo that would write a row in another member's name.
func (w *Writer) checkRestoredAuthor(st *Statement, one *writeset.Write, role ident.MemberRole,
) error {
	if st.Origin == nil || st.Origin.Kind != row.ByUndo || one.Op == row.Delete {
		return nil
	}
	t := one.Table
	vals, err := w.newRow(one)
	if err != nil || vals[t.AuthorColumn()] == value.NewText(string(st.User)) {
		return err
	}
	return fault.New(fault.PermissionDenied, "the undo would restore another member's row of table "+
		"%s, which a group's %s may not do; nothing was changed: ask an admin of the group for the "+
		"role admin", t.FullName(), role)
}

func notAuthor(one *writeset.Write, author value.Value, role ident.MemberRole) error {
	t := one.Table
	row := "the row of table " + t.FullName() + " with " + t.KeyText(one.PK)
	switch {
	case !t.Grant(ddl.Grantee(role), ddl.SelectPrivilege).Allowed:
		row = "a row of table " + t.FullName() + " is not yours"
	case author.IsNull():
		row += " has no author"
	default:
		row += " was written by " + author.Text()
	}
	return fault.New(fault.PermissionDenied, "%s, and a group's writers may only change their own "+
		"rows; nothing was changed: exclude the row, or ask an admin of the group", row)
}

// currentRow returns the seq and values of the row that a write replaces, or nil values
// if there is no such row. The seq is 0 if the row is an uncommitted write in pending.
func (w *Writer) currentRow(
	ctx context.Context, st *Statement, pending *writeset.Set, one *writeset.Write,
) (clock.Seq, []value.Value, error) {
	t := one.Table
	if pending != nil {
		if p := pending.Lookup(t.ID, one.User, one.PK); p != nil {
			if p.Op != row.Insert && p.Op != row.Update {
				return 0, nil, nil
			}
			vals, err := w.decodeRow(t, row.Record{
				Schema: p.Table.Version, Codec: p.Table.Codec, Payload: p.Payload,
			})
			return 0, vals, err
		}
	}
	if one.Expect == 0 && one.Op != row.Append {
		return 0, nil, nil
	}
	part, ok := st.View.Partition(t.Partition(t.ShardIn(st.View.Layout(), one.User)))
	if !ok {
		return 0, nil, nil // the table was dropped, so the shard will refuse the write
	}
	rows := table.Table{Part: part, Cold: w.cold(st.View)}
	rec, found, err := rows.Get(ctx, st.View, one.User, one.PK)
	expired := rec.Seq < w.Guard.ExpiredBelow(w.Clock.Time(), t.TTL)
	if err != nil || !found || rec.Deleted || expired {
		return 0, nil, err
	}
	vals, err := w.decodeRow(t, rec)
	return rec.Seq, vals, err
}

// decodeRow decodes a record of any schema version into the columns of t.
func (w *Writer) decodeRow(t *ddl.Table, rec row.Record) ([]value.Value, error) {
	reader, err := w.Catalog.Snapshot().Reader(t, rec.Schema)
	if err != nil {
		return nil, err
	}
	vals := make([]value.Value, len(t.Columns))
	return vals, reader.Read(rec, vals)
}

// A plan checks a user's membership in its snapshot. The command repeats the check as a condition,
// so that no write to a group's rows is applied after the member's removal or the group's deletion.

// checkMembership checks that the statement may write to each group whose rows it changes. It calls
// add with the conditions that the group and the user's membership are unchanged.
func (w *Writer) checkMembership(st *Statement, add func(ident.ShardID, command.Write)) error {
	var seen []ident.GroupID
	for one := range st.Planned.Writes.All() {
		g, ok := one.User.Group()
		if !ok || slices.Contains(seen, g) {
			continue
		}
		seen = append(seen, g)
		var m group.Member
		var err error
		if st.User != "" {
			if m, err = (group.Reader{DB: w.DB}).Member(st.View, g, st.User); err != nil {
				return err
			}
		}
		if err := m.CheckWrite(g); err != nil {
			return err
		}
		for _, condition := range group.Unchanged(g, m) {
			add(w.shardOf(one.User), condition)
		}
	}
	return nil
}
