package schema

import (
	"context"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A new column with a default such as UUID_V7() needs a copy, which gives each row its own id. An
// empty table keeps its partitions and its history instead. A rewrite that only verifies then makes
// sure that the table stays empty until the new definition is in force. If it meets a row, it is
// undone, and the statement starts again.

var errNoLongerEmpty = fault.New(fault.TransactionConflict, "rows were inserted while the column "+
	"was being added, and the table is unchanged; run the statement again")

// addedColumn returns a column that next has added to t and that matches, or nil.
func addedColumn(t, next *ddl.Table, matches func(*ddl.Column) bool) *ddl.Column {
	for i := range next.Columns {
		c := &next.Columns[i]
		existed := slices.ContainsFunc(t.Columns, func(o ddl.Column) bool { return o.ID == c.ID })
		if !existed && matches(c) {
			return c
		}
	}
	return nil
}

func needsIDs(c *ddl.Column) bool { return c.Default.DiffersPerRow() && c.Fill == nil }

// needsEmptyTable reports whether the unpublished rewrite of t has no values for existing rows.
func needsEmptyTable(t *ddl.Table) bool {
	return t.Rewrite.Work == ddl.VerifyRows && addedColumn(t, t.Rewrite.Target, needsIDs) != nil
}

// workForIDs returns the planned work, or CopyRows if t has rows that need ids in a new column.
func (s *steps) workForIDs(ctx context.Context, t, next *ddl.Table, work ddl.RowWork) (
	ddl.RowWork, error,
) {
	column := addedColumn(t, next, needsIDs)
	if work != ddl.VerifyRows || column == nil {
		return work, nil
	}
	if s.Verifier == nil {
		return ddl.CopyRows, nil
	}
	if found, err := s.Verifier.HasRows(ctx, t); err != nil || !found {
		return work, err
	}
	if !canCopy(t) {
		return work, fault.New(fault.Unsupported, "the existing rows of %s can't get their own %s in "+
			"column %s, because STREAM tables and %s can't be copied; add the column without NOT NULL "+
			"and DEFAULT, then run ALTER TABLE %[1]s ALTER %[3]s SET DEFAULT %[2]s",
			t.FullName(), column.Default.SQL(), column.Name, ddl.FilesTable)
	}
	return ddl.CopyRows, nil
}

func canCopy(t *ddl.Table) bool { return t.Kind != ddl.StreamTable && !t.ListsFiles() }

// warnOfCallerDefault warns that a new column names the caller, not the writers of existing rows.
func (s *steps) warnOfCallerDefault(
	ctx context.Context, c *statement.Call, t, next *ddl.Table,
) error {
	column := addedColumn(t, next, func(c *ddl.Column) bool {
		return c.Default != nil && c.Default.Func == ddl.FuncCurrentUserID && c.Fill != nil
	})
	if column == nil || s.Verifier == nil {
		return nil
	}
	found, err := s.Verifier.HasRows(ctx, t)
	if found {
		warn(c, fmt.Sprintf("column %s has your own id in all existing rows of %s, whoever wrote "+
			"them; UPDATE them if they need another", column.Name, t.FullName()))
	}
	return err
}
