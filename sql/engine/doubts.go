package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// CheckDoubts describes how a constraint from an earlier release differs from the same one defined
// today. It fails if the constraint can't be evaluated. It is for the database engine.
func (e *Engine) CheckDoubts(ctx context.Context, t *ddl.Table, c *ddl.Check) ([]string, error) {
	compiled, err := e.compileCheck(ctx, t, c)
	if err != nil {
		return nil, err
	}
	return compiled.doubts, nil
}

// ColumnDoubts is CheckDoubts for the expression that computes the column at a position, if any.
func (e *Engine) ColumnDoubts(ctx context.Context, t *ddl.Table, position int) ([]string, error) {
	if formulaText(&t.Columns[position]) == "" {
		return nil, nil
	}
	compiled, err := e.formula(ctx, t, position)
	if err != nil {
		return nil, err
	}
	return compiled.doubts, nil
}
