package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/bind"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// TableColumns returns the columns of a table that can hold the rows of a SELECT, without running
// it. They have no ids, and their names are not validated. mysql is set if that table has MySQL's
// defaults. perOwner lists the tables of which the query reads only the current owner's rows.
// Errors are *fault.Error.
func (e *Engine) TableColumns(ctx context.Context, query string, mysql bool, env *result.Env) (
	columns []ddl.Column, perOwner []*ddl.Table, err error,
) {
	if env.Zone() != nil { // which would make a TIMESTAMP column an expression
		inUTC, session := *env, *env.MySQL
		session.Zone, session.TimeZone = nil, ""
		inUTC.MySQL, env = &session, &inUTC
	}
	x := e.newExecution(ctx, env)
	err = x.guard(func() error {
		if err := x.scan(query); err != nil {
			return err
		}
		if !x.Grow(bytesPerToken*x.text.NumTokens() + len(query)) {
			return x.Err()
		}
		tree, err := syntax.Parse(x.text)
		if err != nil {
			return err
		}
		b := &expr.Builder{Frame: &x.Frame}
		columns = bind.TableColumns(b, x.text, tree, x.open, mysql)
		for i := range x.Sources {
			t := x.Sources[i].Table
			if t != nil && t.Owner == syntax.DefaultOwner && t.Def.PerUser() &&
				!slices.Contains(perOwner, t.Def) {
				perOwner = append(perOwner, t.Def)
			}
		}
		return cmp.Or(x.Err(), x.Execution.Close())
	})
	return columns, perOwner, err
}
