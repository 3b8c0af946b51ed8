package schema

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// expressionTyper is the part of sql/engine.Engine that indexes on expressions need.
type expressionTyper interface {
	TypeIndexExpressions(ctx context.Context, previous, t *ddl.Table) (changed bool, err error)
}

// typeIndexExpressions completes the hidden columns of next's indexes, and reports whether the rows
// have to be copied for them. previous is nil for a new table.
func (s *steps) typeIndexExpressions(ctx context.Context, previous, next *ddl.Table) (bool, error) {
	if next == previous ||
		!slices.ContainsFunc(next.Columns, func(c ddl.Column) bool { return c.ForIndex }) {
		return false, nil
	}
	typer, ok := s.Checks.(expressionTyper)
	if !ok {
		return false, fault.New(fault.Unsupported,
			"this program's query engine does not support indexes on expressions")
	}
	changed, err := typer.TypeIndexExpressions(ctx, previous, next)
	switch {
	case err != nil || !changed:
		return false, err
	case previous != nil && next.Kind == ddl.StreamTable:
		return false, fault.New(fault.Unsupported, "an index on an expression cannot be added to or "+
			"changed in STREAM table %s; declare it in CREATE TABLE", next.FullName())
	}
	return true, next.Validate()
}
