package dml

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/opt"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/run"
)

// checkSafeUpdate applies MySQL's sql_safe_updates: an UPDATE or DELETE needs a LIMIT, a
// condition on a key for each table that it joins, or one that is never true.
func (s *statement) checkSafeUpdate() error {
	if session := s.x.Env.MySQL; session == nil || !session.SafeUpdates || s.Kind == rel.Insert ||
		s.limited || s.query == nil {
		return nil
	}
	if !readsByKey(s.query.Node) &&
		!slices.ContainsFunc(s.constants, func(t expr.Test) bool { return !t(&s.x.Frame) }) {
		return errUnsafeUpdate
	}
	return s.x.Err()
}

// constantConditions compiles the terms of WHERE in a logical plan that are the same for all rows.
func constantConditions(c *run.Compiler, n *rel.Node) (tests []expr.Test) {
	for ; len(n.Inputs) == 1; n = n.Inputs[0] {
		if filter, ok := n.Op.(*rel.Filter); ok {
			for _, condition := range filter.Conditions {
				if condition.IsConstant() {
					tests = append(tests, c.Test(condition))
				}
			}
			break
		}
	}
	return tests
}

var errUnsafeUpdate = fault.New(fault.InvalidSQL, "safe update mode is on, and the statement "+
	"reads a table without a WHERE clause that uses a key; add one or a LIMIT, or run "+
	"SET sql_safe_updates = 0").WithMySQL(fault.MySQLUnsafeUpdate)

// readsByKey reports whether a physical plan can read each of its tables, apart from those of its
// subqueries, with a filter on a key.
func readsByKey(n *rel.Node) bool {
	switch op := n.Op.(type) {
	case *rel.Scan:
		return opt.FiltersByKey(op)
	case *rel.Choice, *rel.HashLookup: // whose inputs are alternatives
		return slices.ContainsFunc(n.Inputs, readsByKey)
	}
	return !slices.ContainsFunc(n.Inputs, func(input *rel.Node) bool { return !readsByKey(input) })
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
