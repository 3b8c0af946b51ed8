package dml

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// In a cluster, the rows of a target may be outdated. The commit checks each row that is written,
// and the caller plans again on current rows after an error or if nothing is written. A statement
// whose result also depends on other rows of a target must call requireCurrent.

func (s *statement) requireCurrent() error {
	if s.x.Env.Replica == nil {
		return nil
	}
	return s.x.Env.Replica.RequireCurrent()
}

// readsOneKey reports whether a physical plan looks up one primary key of one owner.
func readsOneKey(n *rel.Node) bool {
	for len(n.Inputs) == 1 {
		n = n.Inputs[0]
	}
	scan, ok := n.Op.(*rel.Scan)
	allowsSeveral := func(column []rel.Constraint) bool {
		return !slices.ContainsFunc(column, func(c rel.Constraint) bool { return c.IsSingle() })
	}
	return ok && scan.Point && scan.Index == nil && len(scan.Ranges) == 1 &&
		!slices.ContainsFunc(scan.Ranges[0], allowsSeveral) &&
		scan.Table.Def.Bare == nil && !scan.Table.Deleted
}

// checkResolved is called after each row of an upsert, with the number of writes before it. The
// commit checks the decision about the row only if that has added one write, of its own key.
func (in *inserter) checkResolved(pk []byte, conflicts []*storedRow, before int) error {
	switch writes := in.set.Len(); {
	case writes == 0 && in.block.rows == 0: // the statement writes nothing
	case writes != before+1, len(conflicts) > 0 && !bytes.Equal(conflicts[0].pk, pk):
		return in.requireCurrent()
	}
	return nil
}
