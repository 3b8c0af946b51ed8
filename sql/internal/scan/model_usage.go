package scan

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// usageLister is a result.SystemRows that can list a part of system.model_usage: the rows of one
// user, from a first to a last day. An empty argument restricts nothing.
type usageLister interface {
	ModelUsage(ctx context.Context, user, first, last string) ([][]value.Value, error)
}

// usageFilter computes the arguments of a usageLister. Each field may be nil.
type usageFilter struct{ user, first, last expr.Eval }

// compileUsage finds the filters on user_id and day of a scan of system.model_usage.
func (s *Spec) compileUsage(c *expr.Compiler, constraints map[int][]rel.Constraint) {
	const dayColumn, userColumn = 0, 2
	def := s.Table.Def
	if def.Kind != ddl.SystemTable || system.Table(def.Name) != system.ModelUsage {
		return
	}
	bound := func(column int, without expr.Cmp) expr.Eval {
		for _, k := range constraints[column] {
			if k.Cmp&without == 0 && len(k.Values) == 1 && !k.Approximate && len(k.Free()) == 0 {
				return c.Compile(k.Values[0])
			}
		}
		return nil
	}
	s.usage = &usageFilter{user: bound(userColumn, expr.Lt|expr.Gt),
		first: bound(dayColumn, expr.Lt), last: bound(dayColumn, expr.Gt)}
}

func (c *Cursor) usageRows(lister usageLister) ([][]value.Value, error) {
	text := func(e expr.Eval) string {
		if e == nil {
			return ""
		}
		switch v := e(c.frame); v.Kind() {
		case value.Text:
			return v.Str()
		case value.Date:
			return time.Unix(v.Int()*24*60*60, 0).UTC().Format(time.DateOnly)
		case value.DateTime:
			return time.UnixMicro(v.Int()).UTC().Format(time.DateOnly)
		}
		return ""
	}
	u := c.spec.usage
	return lister.ModelUsage(c.frame.Ctx, text(u.user), text(u.first), text(u.last))
}
