package bind

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// boundCTE is a common table expression. It becomes a derived table if it is used once or can be
// copied for each use. Otherwise, or if it is recursive, it is stored.
type boundCTE struct {
	query  *query
	stored *rel.CTE
	types  []*expr.Expr // the stored columns; nil until the first operand is bound
	limit  *rel.Limit   // of a recursive query; its rows are computed on demand

	binding  bool // references are to the rows of the previous round
	selfRefs int

	// For binding a copy.
	outer     *scope
	assigning bool
	exact     bool  // ExactParams
	bytes     int64 // including those of the CTEs that it uses
	used      bool
}

func (b *binder) with(list []*syntax.CTE, outer *scope) {
	for _, def := range list {
		c := &boundCTE{outer: outer, assigning: b.Assigning, exact: b.ExactParams}
		b.ctes[def] = c
		if def.Recursive {
			b.recursiveCTE(def, c, outer)
			continue
		}
		before := b.Used() + b.reusedBytes
		c.query = b.query(def.Query, outer, false)
		c.bytes = min(b.Used()+b.reusedBytes-before, maxCopiedBytes+1)
		if def.Refs > 1 && !b.reserveCopies(c, def.Refs) {
			rows := [][]*expr.Expr{exprsOf(c.query.columns)}
			c.types = b.unifyColumns(rows)
			c.stored = &rel.CTE{Name: def.Name.Name, Regs: regsOf(c.types)}
			c.stored.Body = b.node(&rel.SetOp{Regs: c.stored.Regs, Columns: rows}, c.query.node)
			c.stored.Free = c.stored.Body.Free
		}
	}
}

func (b *binder) cteRelation(name *syntax.TableName) relation {
	c, def, alias := b.ctes[name.CTE], name.CTE, name.Alias
	if alias.Name == "" {
		alias = name.Name
	}
	switch {
	case c == nil || c.query == nil:
		b.fail(name.Name.Pos, invalid("the recursive query %s must start with a SELECT that does "+
			"not refer to it, followed by UNION or UNION ALL", def.Name.Written))
		return relation{node: b.oneRow()}
	case c.stored == nil:
		return b.derived(b.mergedQuery(def, c), alias, def.Columns, false)
	case c.binding:
		c.selfRefs++
	}
	columns := make([]*expr.Expr, len(c.types))
	for i, e := range c.types {
		columns[i] = expr.Column(b.NewRegs(1), e.Type, "", e.NotNull && !def.Recursive)
		if b.operands != nil && !def.Recursive {
			b.operands[columns[i].Index] = []*expr.Expr{e}
		}
	}
	node := b.node(&rel.CTEScan{CTE: c.stored, Regs: regsOf(columns), Working: c.binding})
	if limit := c.limit; limit != nil {
		node = b.node(&rel.Derived{Name: alias.Name, Regs: regsOf(columns)}, b.node(limit, node))
	}
	return sourceRelation(node, b.namedSource(alias, c.query.columns, def.Columns, columns))
}

// recursiveCTE binds a UNION whose later operands read the rows that the previous round added.
// The columns' types come from the operands that don't. If the others need wider types, as
// after a NULL in the first operand, everything is bound again with those.
func (b *binder) recursiveCTE(def *syntax.CTE, c *boundCTE, outer *scope) {
	q := def.Query
	for q.Nested != nil && q.With == nil && q.OrderBy == nil && q.Limit == nil {
		q = q.Nested
	}
	if q.SetOp == nil || q.SetOp.Op != "UNION" || q.OrderBy != nil {
		b.fail(def.Name.Pos, invalid("the recursive query %s must be a UNION or UNION ALL without "+
			"ORDER BY", def.Name.Written))
		return
	}
	b.with(q.With, outer)
	c.stored, c.binding = &rel.CTE{Name: def.Name.Name, Round: b.NewRegs(1)}, true
	var anchors, steps []*query
	// Types only get wider, so this ends.
	for widened := true; widened && b.Poll(); {
		anchors, steps, widened = b.recursiveOperands(q.SetOp, c, outer)
	}
	if c.binding = false; b.Err() != nil {
		c.query = nil
		return
	}
	cte := c.stored
	cte.Regs = regsOf(c.types)
	cte.Body = b.storeOperands(anchors, c)
	cte.Free = cte.Body.Free
	if len(steps) > 0 {
		cte.Step = b.storeOperands(steps, c)
		cte.Free = cte.Free.Union(cte.Step.Free).Minus(expr.Set{cte.Round})
	}
	if !q.SetOp.All {
		cte.Keys = b.groupKeys(c.types)
	}
	if q.Limit != nil {
		c.limit = &rel.Limit{Count: b.rowCount(q.Limit), Offset: b.rowCount(q.Offset)}
	}
}

func (b *binder) recursiveOperands(op *syntax.SetOp, c *boundCTE, outer *scope) (
	anchors, steps []*query, widened bool,
) {
	for _, operand := range operandsOf(op) {
		before := c.selfRefs
		q := b.query(operand, outer, false)
		if c.query == nil {
			c.query = q
			for range q.columns {
				c.types = append(c.types, expr.Column(b.NewRegs(1), expr.Type{}, "", false))
			}
		}
		if !b.sameWidth("UNION", c.query, q) {
			break
		}
		recursive := c.selfRefs > before
		if recursive {
			steps = append(steps, q)
		} else {
			anchors = append(anchors, q)
		}
		for i, column := range q.columns {
			old := c.types[i]
			t := setType(old.Type, b.Narrow(column.expr).Type)
			if recursive && t.Kind >= value.Int8 && t.Kind < value.Int64 {
				t = expr.BigInt // as in every release, so that clients get the same JSON
			}
			if recursive && old.Type.Kind == value.Decimal && t.Kind == value.Decimal {
				continue // or a product would gain digits in every round
			}
			widened = widened || len(steps) > 0 && !t.Equal(old.Type)
			c.types[i] = expr.Column(old.Index, t, column.label, false)
			c.types[i].Unnamed = column.isUnnamed()
		}
	}
	return anchors, steps, widened
}

// storeOperands returns the union of the operands, converted to the CTE's types.
func (b *binder) storeOperands(operands []*query, c *boundCTE) *rel.Node {
	op := &rel.SetOp{Regs: c.stored.Regs}
	var inputs []*rel.Node
	for _, q := range operands {
		columns := exprsOf(q.columns)
		for i, e := range columns {
			columns[i] = b.Convert(e, c.types[i].Type)
		}
		inputs, op.Columns = append(inputs, q.node), append(op.Columns, columns)
	}
	return b.node(op, inputs...)
}
