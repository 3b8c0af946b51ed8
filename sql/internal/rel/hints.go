package rel

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// Hints are the USE, FORCE and IGNORE INDEX clauses of a table. The zero value allows all indexes.
type Hints []Hint

// Hint is one such clause, without the names of unknown indexes.
type Hint struct {
	Kind    syntax.HintKind
	Scope   syntax.HintScope
	Indexes []*ddl.Index // nil stands for the primary key
}

// Searches reports whether an index, or the primary key for nil, may be used to find rows.
func (h Hints) Searches(x *ddl.Index) bool { return h.allow(x, syntax.ForSearch) }

// Orders reports whether an index, or the primary key for nil, may be used for ORDER BY or
// GROUP BY.
func (h Hints) Orders(x *ddl.Index) bool { return h.allow(x, syntax.ForOrder) }

// Forced reports whether the table may be scanned only if no allowed index applies.
func (h Hints) Forced() bool {
	return slices.ContainsFunc(h, func(hint Hint) bool { return hint.Kind == syntax.ForceIndex })
}

// allow combines hints as MySQL does: the lists of USE and FORCE add up, and IGNORE overrides them.
func (h Hints) allow(x *ddl.Index, scope syntax.HintScope) bool {
	restricted, listed := false, false
	for _, hint := range h {
		named := slices.ContainsFunc(hint.Indexes, func(y *ddl.Index) bool {
			return x == y || x != nil && y != nil && x.ID == y.ID
		})
		switch {
		case hint.Scope != syntax.ForAll && hint.Scope != scope:
		case hint.Kind != syntax.IgnoreIndex:
			restricted, listed = true, listed || named
		case named:
			return false
		}
	}
	return listed || !restricted
}
