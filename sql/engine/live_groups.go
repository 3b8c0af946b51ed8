package engine

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// system.groups and system.group_members are the only system tables that support live queries.
// They compile to a Rerun with two extras for the caller, which supplies the rows and notices their
// changes: Query.Equal names the group whose members are listed, and Rerun.Incremental has a single
// source that lists the columns in use. The caller must remove Incremental, which can't be run.

// Positions of columns in system.group_members.
const (
	memberGroupColumn = 0
	memberUserColumn  = 1
)

// isGroupTable reports whether t is system.groups or system.group_members.
func isGroupTable(t *rel.Table) bool {
	name := system.Table(t.Def.Name)
	return t.Def.Kind == ddl.SystemTable && (name == system.Groups || name == system.GroupMembers)
}

// compileGroupTable compiles a live query that reads a table for which isGroupTable holds.
func (x *execution) compileGroupTable(b *expr.Builder, st *rel.Statement) (
	q *predicate.Query, err error,
) {
	if len(st.Tables) > 1 {
		return nil, cannotLive("a live query on system.groups or system.group_members can't read " +
			"a second table; subscribe to each table separately")
	}
	t := st.Tables[0]
	q = &predicate.Query{Table: t.Def, Columns: x.columns(st.Outputs)}
	q.Warnings = predicate.RenameDuplicates(q.Columns)
	if q.Text, err = x.canonicalText(st, q.Columns); err != nil {
		return nil, err
	}
	key := st.Result.Key
	if system.Table(t.Def.Name) == system.GroupMembers {
		var filter predicate.Query
		x.narrow(b, &singleTable{table: t, conditions: scanFilter(st.Root)}, &filter)
		if len(filter.Equal) == 0 || filter.Equal[0].Column != memberGroupColumn {
			return nil, cannotLive("a live query on system.group_members must name one group; " +
				"add WHERE group_id = 'id'")
		}
		if q.Equal = filter.Equal[:1]; len(key) == 0 {
			key = memberKey(st)
		}
	}
	for i := range q.Columns {
		q.Columns[i].Key = slices.Contains(key, i)
	}
	for _, i := range key {
		q.Key = append(q.Key, q.Columns[i].Name)
	}
	q.Rerun = &predicate.Rerun{
		Follows: []*ddl.Table{t.Def}, Ordered: st.Result.Ordered, One: st.Result.OneRow,
		Incremental: &predicate.Incremental{Sources: []predicate.Source{{Reads: columnsRead(st)}}},
	}
	q.Sharing.Private = privateReason(st, q.Rerun)
	return q, x.Err()
}

// scanFilter returns the conditions that apply directly to the rows of a query's only table.
func scanFilter(n *rel.Node) []*expr.Expr {
	for ; len(n.Inputs) == 1; n = n.Inputs[0] {
		filter, isFilter := n.Op.(*rel.Filter)
		if _, isScan := n.Inputs[0].Op.(*rel.Scan); isFilter && isScan {
			return filter.Conditions
		}
	}
	return nil
}

// memberKey returns the position of user_id in a list of one group's members, where that column
// alone identifies a row. It returns nil if there is none.
func memberKey(st *rel.Statement) []int {
	s, ok := asSingleTable(st)
	if !ok || s.aggregate != nil {
		return nil
	}
	for i, e := range s.inline(st.Exprs()) {
		if column, ok := s.position(e); ok && column == memberUserColumn {
			return []int{i}
		}
	}
	return nil
}

// columnsRead returns the positions of the columns that a query reads from its only table.
func columnsRead(st *rel.Statement) (columns []int) {
	effects, _, _ := routes(st)
	for _, e := range effects {
		columns = append(columns, e.Reads...)
	}
	return columns
}
