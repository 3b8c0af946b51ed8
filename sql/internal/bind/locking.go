package bind

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// lockingClause binds the FOR UPDATE of a query, whose FROM clause is in s.
func (b *binder) lockingClause(sel *syntax.Select, s *scope) {
	if !sel.ForUpdate {
		return
	}
	b.out.Locks, b.locksAll = true, b.locksAll || sel.LockOf == nil
	var named []*source
	for _, name := range sel.LockOf {
		switch src := s.source(name.Namespace, name.Name.Name); {
		case src == nil:
			b.fail(name.Name.Pos, fault.New(fault.InvalidSQL, "the locking clause names %s, which is "+
				"not in the query's FROM clause; if the table has an alias, use that", name.Name.Written).
				WithMySQL(fault.MySQLUnresolvedTableLock))
		case slices.Contains(named, src):
			b.fail(name.Name.Pos, fault.New(fault.InvalidSQL, "the locking clause names %s twice; "+
				"remove one", name.Name.Written).WithMySQL(fault.MySQLDuplicateTableLock))
		default:
			named = append(named, src)
			markLocked(src.reads)
		}
	}
}

func markLocked(tables []*rel.Table) {
	for _, t := range tables {
		t.Locked = true
	}
}
