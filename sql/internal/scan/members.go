package scan

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// memberLister is a result.SystemRows that can list the members of one group. Without it, a query
// for one group would read the members of all groups, and miss those past the listing's limit.
type memberLister interface {
	MembersOf(ctx context.Context, group string) ([][]value.Value, error)
}

// compileGroup finds the filter group_id = constant of a scan of system.group_members.
func (s *Spec) compileGroup(c *expr.Compiler, onFirstColumn []rel.Constraint) {
	def := s.Table.Def
	if def.Kind != ddl.SystemTable || system.Table(def.Name) != system.GroupMembers {
		return
	}
	for _, k := range onFirstColumn {
		if k.IsSingle() && len(k.Free()) == 0 {
			s.group = c.CompileAll(k.Values)[0]
		}
	}
}

// systemRows returns the rows of a system table, among which are all that pass the filters.
func (c *Cursor) systemRows() ([][]value.Value, error) {
	f := c.frame
	if lister, ok := f.Env.System.(memberLister); ok && c.spec.group != nil {
		switch id := c.spec.group(f); id.Kind() {
		case value.Null:
			return nil, nil
		case value.Text:
			return lister.MembersOf(f.Ctx, id.Str())
		}
	}
	if lister, ok := f.Env.System.(usageLister); ok && c.spec.usage != nil {
		return c.usageRows(lister)
	}
	return f.Env.System.SystemRows(f.Ctx, system.Table(c.spec.Table.Def.Name))
}
