package bind

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// columnUses collects the columns that a statement's own text refers to.
type columnUses struct {
	list  []dependant.Column
	count map[string]int // by spelling
}

func newColumnUses() *columnUses { return &columnUses{count: make(map[string]int)} }

// StatementWithUses is like Statement, and also returns the columns that the statement uses.
func StatementWithUses(
	builder *expr.Builder, text *syntax.Text, st *syntax.Statement, open Open,
) (*rel.Statement, []dependant.Column) {
	b := newBinder(builder, text, st, open, origin{})
	b.uses = newColumnUses()
	if b.statement(st); b.Err() != nil || b.out.Write == nil {
		return b.out, b.uses.list
	}
	for _, target := range b.out.Write.Targets {
		t := target.Table
		for _, i := range b.out.Write.Columns {
			b.noteUse("(insert)", &column{name: t.Def.Columns[i].Name, table: t, position: i}, true)
		}
		for _, a := range target.Set {
			i := a.Column
			b.noteUse("(set)", &column{name: t.Def.Columns[i].Name, table: t, position: i}, true)
		}
	}
	return b.out, b.uses.list
}

// noteUse records that the next occurrence of a spelling refers to c.
func (b *binder) noteUse(spelling string, c *column, written bool) {
	if b.uses == nil || b.inView != nil {
		return
	}
	b.uses.count[spelling]++
	use := dependant.Column{Place: fmt.Sprint(spelling, " ", b.uses.count[spelling]),
		Identity: fmt.Sprint(c.name, " ", c.id), Name: c.name, Written: written}
	if t := c.table; t != nil && c.position < len(t.Def.Columns) {
		use.Namespace, use.Table, use.Name = t.Def.Namespace, t.Def.Name, c.stored().Name
		use.Identity = fmt.Sprint(t.Alias, " ", t.Def.FullName(), " ", c.stored().ID)
	} else if c.id != 0 {
		use.Namespace, use.Table = b.policyOf.Namespace, b.policyOf.Name
	}
	b.uses.list = append(b.uses.list, use)
}

// noteStarUses records the columns that * stands for. Their order matters only if they are
// inserted.
func (b *binder) noteStarUses(columns []*column) {
	if b.uses == nil || b.policyOf != nil { // in a policy, * is usually that of EXISTS
		return
	}
	for _, c := range columns {
		if b.Assigning {
			b.noteUse("*", c, false)
		} else {
			b.noteUse("* "+c.expr.Name, c, false)
		}
	}
}
