package engine

import (
	"slices"

	gms "github.com/dolthub/go-mysql-server/sql"
	"github.com/dolthub/go-mysql-server/sql/expression/function/aggregation"
	"github.com/dolthub/go-mysql-server/sql/plan"
)

// The library gives each group a buffer and a copy of the expression for every selected value.
// With many aggregates, that is far more than the rows that are grouped.
const (
	groupBytes           = 100
	groupExpressionBytes = 48 // for each node of an expression
)

// meterGroups returns a copy of n that charges the budget for each new group.
func meterGroups(ctx *gms.Context, n *plan.GroupBy) *plan.GroupBy {
	if len(n.SelectDeps) == 0 || len(n.GroupByExprs) == 0 {
		return n
	}
	counter := &groupCounter{node: n, size: groupBytes}
	for _, e := range n.SelectDeps {
		gms.Inspect(ctx, e, func(_ *gms.Context, e gms.Expression) bool {
			if e != nil {
				counter.size += groupExpressionBytes
			}
			return true
		})
	}
	var ok bool
	if counter.Aggregation, ok = n.SelectDeps[0].(gms.Aggregation); !ok {
		counter.Aggregation = aggregation.NewFirst(n.SelectDeps[0]) // as the library does
	}
	metered := *n
	metered.SelectDeps = slices.Clone(n.SelectDeps)
	metered.SelectDeps[0] = counter
	return &metered
}

// groupCounter is the first selected value of a GROUP BY. It gets one buffer per group.
type groupCounter struct {
	gms.Aggregation
	node       *plan.GroupBy
	size, held int64 // bytes of one group, and of all so far
}

// NewBuffer implements gms.Aggregation.
func (c *groupCounter) NewBuffer(ctx *gms.Context) (gms.AggregationBuffer, error) {
	c.held += c.size
	if err := chargeBuilt(ctx, c.node, c.held); err != nil {
		return nil, err
	}
	return c.Aggregation.NewBuffer(ctx)
}
