package dml

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/internal/opt"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// checkSafeUpdate applies MySQL's sql_safe_updates: an UPDATE or DELETE needs a LIMIT, or a
// condition on a key for each table that it joins.
func (s *statement) checkSafeUpdate() error {
	if session := s.x.Env.MySQL; session == nil || !session.SafeUpdates || s.Kind == rel.Insert ||
		s.limited || s.query == nil {
		return nil
	}
	byKey := make(map[*rel.Table]bool)
	noteScans(s.query.Node, byKey)
	for _, ok := range byKey {
		if !ok {
			return errUnsafeUpdate
		}
	}
	return nil
}

var errUnsafeUpdate = fault.New(fault.InvalidSQL, "safe update mode is on, and the statement "+
	"reads a table without a WHERE clause that uses a key; add one or a LIMIT, or run "+
	"SET sql_safe_updates = 0").WithMySQL(fault.MySQLUnsafeUpdate)

// noteScans records for each table of a physical plan, apart from its subqueries, whether it is
// filtered by a key. The inner side of a join may have a full scan beside such a one.
func noteScans(n *rel.Node, byKey map[*rel.Table]bool) {
	if scan, ok := n.Op.(*rel.Scan); ok {
		byKey[scan.Table] = byKey[scan.Table] || opt.FiltersByKey(scan)
	}
	for _, input := range n.Inputs {
		noteScans(input, byKey)
	}
}

// hasLimit reports whether the logical plan of an UPDATE or DELETE has a LIMIT of its own.
func hasLimit(n *rel.Node) bool {
	for ; len(n.Inputs) == 1; n = n.Inputs[0] {
		if _, ok := n.Op.(*rel.Limit); ok {
			return true
		}
	}
	return false
}
