package bind

import (
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// asOf returns the time at which a table or view is read, or nil for the present. The AS OF of a
// view applies to all of its tables that have none of their own.
func (b *binder) asOf(name *syntax.TableName) *expr.Expr {
	switch {
	case name.AsOf == nil && b.inView != nil:
		return b.inView.asOf
	case name.AsOf == nil:
		return nil
	case b.policyOf != nil || b.open == nil:
		return b.fail(name.Name.Pos, unsupported("AS OF is not supported in a policy or a definition"))
	case name.CTE != nil:
		return b.fail(name.Name.Pos, unsupported("AS OF cannot follow the name of a WITH query; put "+
			"it after the tables in that query"))
	case b.writes[name]:
		return b.fail(name.Name.Pos, invalid("the past cannot be changed; use AS OF only for tables "+
			"that the statement reads"))
	}
	time := b.scalar(name.AsOf, &scope{clause: "AS OF"})
	if b.Err() == nil && !time.IsConstant() {
		b.fail(name.Name.Pos, unsupported("the time of AS OF must be made of literals, parameters "+
			"and functions such as NOW()"))
	}
	b.expect(time, expr.Text)
	return time
}

// checkPastTables refuses what can't be done with the tables that have AS OF.
func (b *binder) checkPastTables() {
	for _, t := range b.out.Tables {
		if t.AsOf != nil && t.Locked {
			b.fail(t.Pos, unsupported("past rows cannot be locked; remove AS OF, or name the other "+
				"tables in FOR UPDATE OF"))
		}
	}
}

// requireHistory checks a table that has been opened for AS OF. ns.*.t needs no HISTORY, since it
// also reads the versions that are kept for live queries.
func requireHistory(t *rel.Table) error {
	if t.AsOf == nil || t.Owner == syntax.AllOwners && t.Stored().HasColdTier() {
		return nil
	}
	return t.Stored().RequireHistory()
}
