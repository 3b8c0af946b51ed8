package listing

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/sqlchanges"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func (r *Rows) upgradeWarnings(ctx context.Context) (rows [][]value.Value, err error) {
	if f := r.Flows(); f != nil {
		if rows, err = f.Rows(ctx, system.UpgradeWarnings, r.by.ID); err != nil {
			return nil, err
		}
	}
	for _, t := range r.by.Catalog.All() {
		for _, c := range t.Checks {
			if row := r.checkWarning(ctx, t, c); row != nil {
				rows = append(rows, row)
			}
		}
	}
	return rows, ctx.Err()
}

// checkWarning returns the row for a CHECK whose meaning may have changed, or nil.
func (r *Rows) checkWarning(ctx context.Context, t *ddl.Table, c ddl.Check) []value.Value {
	if c.Dialect == ddl.CheckDialect() {
		return nil
	}
	columns := sqlchanges.Columns{}
	for _, column := range t.Columns {
		columns[column.Name] = []value.Kind{column.Type.Kind}
	}
	effects := sqlchanges.Since02(c.Expr, columns)
	failure := r.compileCheck(ctx, *t, c)
	if failure != nil {
		effects = []string{fault.From(failure).Message}
	}
	if len(effects) == 0 {
		return nil
	}
	redefine := "ALTER TABLE " + quote.Ident(string(t.Namespace)) + "." + quote.Ident(string(t.Name)) +
		" DROP CHECK " + quote.Ident(c.Name) + ", ADD " + c.SQL()
	return []value.Value{result.Text("check"), result.Text(t.FullName() + "." + c.Name),
		value.NewBool(failure != nil), result.Text(strings.Join(effects, "; ")), result.Text(redefine)}
}

func (r *Rows) compileCheck(ctx context.Context, t ddl.Table, c ddl.Check) error {
	compiler, ok := r.by.Engine.(interface {
		CompileChecks(context.Context, *ddl.Table) error
	})
	if !ok {
		return nil // this query engine does not evaluate constraints
	}
	t.Checks = []ddl.Check{c}
	return compiler.CompileChecks(ctx, &t)
}
