package engine

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// This file has the additional rules for the statements of a live call; see Env.InLiveCall. The
// errors name no table or column, because the caller may not see the procedure's text.

// checkCallQuery refuses the last step of a live call if some change to its result wakes nobody.
func checkCallQuery(st *rel.Statement) error {
	for _, t := range st.Tables {
		switch {
		case t.Def.Kind == ddl.SharedTable, t.Def.Kind == ddl.SystemTable:
			return cannotLive("a live call can't read a SHARED or system table, because its changes " +
				"would not update the result; keep the data in a USER table of the same owner")
		case t.Owner == syntax.AllGroups, t.Owner == syntax.AllOwners, t.Owner == syntax.GroupMembers:
			return cannotLive("a live call must read the rows of one owner; replace groups, " +
				"@members or * by @group(value) or @user(value)")
		case t.Deleted:
			return cannotLive("a live call can't read deleted rows; remove _deleted from its SELECT")
		}
	}
	return nil
}

// checkUnchanging refuses an argument or an earlier step of a live call, which runs only once, if
// it could give another result later.
func checkUnchanging(st *rel.Statement) error {
	if len(st.Tables) > 0 {
		return cannotLive("only the last step of a live call may read a table; move the " +
			"condition into the WHERE or a JOIN of that SELECT")
	}
	for _, call := range st.SessionCalls {
		if !isFixedWhileLive(call.Name) {
			return changesInCall(call.Name)
		}
	}
	return nil
}

// changesInCall returns the error for a function whose result can change during a live call. Any
// caller can make up an argument, so that is no substitute for a fact about the caller.
func changesInCall(function string) error {
	advice := "to check a right, store it in a row of the owner, and compare that with " +
		"CURRENT_USER() in the WHERE or a JOIN of the last step"
	if builtin.IsTimeOrChance(function) {
		advice = "pass the value as an argument, unless it decides who may see the rows"
	}
	return cannotLive("function %s is not supported in a live call because its result can change; %s",
		strings.ToUpper(function), advice)
}

// keyOfJoin returns the outputs that hold one table's primary key, if that determines the rows of
// all other tables in a join, or else nil. A live call usually joins a table only as a guard, and
// must not have to show that table's key.
func keyOfJoin(st *rel.Statement) []int {
	tables, ok := joinedTables(st.Result.Unordered)
	if !ok {
		return nil
	}
	var allKeys []*expr.Expr
	for _, t := range tables {
		allKeys = append(allKeys, t.Key()...)
	}
	for _, t := range tables {
		var outputs []int
		for _, column := range t.Key() {
			outputs = append(outputs, slices.IndexFunc(st.Outputs, func(o rel.Output) bool {
				return !o.Hidden && o.Expr.Op == expr.OpColumn && o.Expr.Index == column.Index
			}))
		}
		known := rel.Determined(st.Result.Unordered, expr.FreeIn(t.Key()...))
		if !slices.Contains(outputs, -1) && expr.FreeIn(allKeys...).SubsetOf(known) {
			return outputs
		}
	}
	return nil
}

// joinedTables returns the tables of n, and whether n only joins, filters and projects their rows.
func joinedTables(n *rel.Node) (tables []*rel.Table, ok bool) {
	switch op := n.Op.(type) {
	case *rel.Scan:
		return []*rel.Table{op.Table}, len(op.Table.Def.PrimaryKey) > 0
	case *rel.Join:
		ok = op.Kind == rel.InnerJoin || op.Kind == rel.LeftJoin
	case *rel.Filter, *rel.Project:
		ok = true
	}
	for i := 0; ok && i < len(n.Inputs); i++ {
		var more []*rel.Table
		more, ok = joinedTables(n.Inputs[i])
		tables = append(tables, more...)
	}
	return tables, ok
}
