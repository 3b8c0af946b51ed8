package exec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/gather"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// noteOwnTable remembers a USER table of which a dba reads their own rows, and a table that a dump
// reads without having chosen an owner. It is not called for the role user.
func (r *run) noteOwnTable(t *ddl.Table, owner ident.UserID) {
	if s := r.req.MySQL; s != nil && s.Dumping && t.PerUser() && r.id.As == "" && r.id.Group == "" &&
		owner == r.id.Caller {
		r.owners.dumpedTable = t
	}
	if r.id.Role == ident.RoleDBA && r.id.As == "" && owner == r.id.Caller &&
		t.Kind == ddl.UserTable && !t.ListsFiles() {
		r.owners.ownTable = t
	}
}

// checkDump refuses a query of mysqldump that would leave out the rows of other owners.
func (r *run) checkDump(ctx context.Context) error {
	t, search := r.owners.dumpedTable, r.x.Wiring.HasRowsOfOthers
	// A query for LOCK TABLES returns no rows, and even mysqldump --no-data sends it, so allow it.
	onlyLocks := r.req.Hosted != nil && r.req.Hosted.KeepTableLock
	if t == nil || search == nil || onlyLocks {
		return nil
	}
	if found, err := search(ctx, t, r.id.Caller); err != nil || !found {
		return err
	}
	return fault.New(fault.NotEmpty, "table %s has rows of other users or groups, which this dump "+
		"would lack; use kalam dump or a backup, or choose one owner with "+
		`--init-command="SET SESSION kalam_user = 'id'"`, t.FullName())
}

// warnOfOwnRows adds a warning to a dba's SELECT that finds nothing, because its sender probably
// expects the rows of all users. An aggregate over no rows counts as nothing. Warnings are sent
// before the rows, so it reads ahead.
func (r *run) warnOfOwnRows(
	ctx context.Context, s *reading.State, out *Result, rowsRead func() int64,
) {
	rows := &readAhead{Rows: out.Rows}
	out.Rows = rows
	if rows.read(ctx) && rowsRead() == 0 {
		rows.ahead[0] = slices.Clone(rows.ahead[0])
		rows.read(ctx)
	}
	found := !errors.Is(rows.err, io.EOF) || len(rows.ahead) > 0 && rowsRead() > 0
	t := r.owners.ownTable
	if !found && !r.isOnlyOwner(s, t) && !plan.Summarize(r.st.Text).NamesOwner() {
		out.Warnings = append(out.Warnings, fmt.Sprintf("%s is a USER table, so this read only the "+
			"rows of %s; read those of all users and groups from %s.*.%s, or one owner's from "+
			`%[3]s."id".%[4]s`, t.FullName(), r.id.Caller, t.Namespace, t.Name))
	}
}

// isOnlyOwner reports whether the caller, and nobody else, is known to have rows in a table.
func (r *run) isOnlyOwner(s *reading.State, t *ddl.Table) (only bool) {
	for _, shard := range s.View.Layout().Users() {
		part, ok := s.View.Partition(t.Partition(shard))
		if !ok {
			return false
		}
		owner, err := gather.NextOwner(s.View, part, "")
		if owner == r.id.Caller && err == nil {
			only = true
			owner, err = gather.NextOwner(s.View, part, owner)
		}
		if owner != "" || err != nil {
			return false
		}
	}
	return only
}

// readAhead wraps rows whose first ones have already been read, and returns those first.
type readAhead struct {
	result.Rows
	ahead [][]value.Value
	err   error // returned after the rows in ahead
}

func (r *readAhead) read(ctx context.Context) bool {
	var row []value.Value
	if row, r.err = r.Rows.Next(ctx); r.err == nil {
		r.ahead = append(r.ahead, row)
	}
	return r.err == nil
}

func (r *readAhead) Next(ctx context.Context) (row []value.Value, err error) {
	switch {
	case len(r.ahead) > 0:
		row, r.ahead = r.ahead[0], r.ahead[1:]
		return row, nil
	case r.err != nil:
		return nil, r.err
	}
	return r.Rows.Next(ctx)
}
