package engine

import (
	"slices"
	"sync"

	gms "github.com/dolthub/go-mysql-server/sql"
	"github.com/dolthub/go-mysql-server/sql/expression"
	"github.com/dolthub/go-mysql-server/sql/expression/function/aggregation"
	"github.com/dolthub/go-mysql-server/sql/plan"
	"github.com/dolthub/go-mysql-server/sql/rowexec"
	"github.com/dolthub/go-mysql-server/sql/types"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

// charge counts bytes that the statement holds, against its own limit and the server's budget.
func (run *execution) charge(n int64) error {
	if err := run.checkLimit(run.used.Add(n) + run.parsed.Load()); err != nil {
		return run.noteRefusal(err)
	}
	return run.noteRefusal(run.env.Memory.Grow(n))
}

// noteRefusal remembers the error of a charge, if any, and returns it. The library ignores some
// errors: JSON_VALID returns false if its argument fails, which would be a wrong answer.
func (run *execution) noteRefusal(err error) error {
	if err != nil {
		first := err
		run.refusal.CompareAndSwap(nil, &first)
	}
	return err
}

// refused returns the error of the first charge that failed, or nil.
func (run *execution) refused() error {
	if err := run.refusal.Load(); err != nil {
		return *err
	}
	return nil
}

// release takes back a charge.
func (run *execution) release(n int64) {
	run.used.Add(-n)
	run.env.Memory.Shrink(n)
}

func (run *execution) checkLimit(used int64) error {
	if used > run.engine.opts.MaxMemoryBytes {
		return fault.New(fault.ResultTooLarge,
			"the statement needs more than %d bytes of memory (limits.statement_memory); add a "+
				"LIMIT or narrow the WHERE clause",
			run.engine.opts.MaxMemoryBytes)
	}
	return nil
}

// meter is asked by the library before it builds a node of a plan. Below the
// nodes that keep rows (sort, group, join, window) it puts a meter that
// charges every row to the statement and looks at its context: the library
// itself bounds neither.
type meter struct{ base *rowexec.BaseBuilder }

var _ gms.NodeExecBuilder = (*meter)(nil)

// Build implements gms.NodeExecBuilder. No iterator means: build it as usual.
func (m *meter) Build(ctx *gms.Context, n gms.Node, r gms.Row) (gms.RowIter, error) {
	run := of(ctx)
	if run == nil {
		return nil, nil
	}
	switch n := n.(type) {
	case *plan.SetOp:
		return run.buildSet(ctx, m.base, n, r)
	case *plan.Distinct:
		if len(n.DistinctOn()) == 0 {
			return run.buildDistinct(ctx, m.base, n, r)
		}
		return nil, nil
	case *plan.RecursiveCte:
		return run.meters.around(ctx, m.base, n, r)
	case *plan.GroupBy:
		if len(n.GroupByExprs) == 0 && !retains(ctx, n.SelectDeps) {
			return nil, nil
		}
	case *plan.Project:
		if metered := meterProjection(n); metered != nil {
			return m.base.Build(ctx, metered, r)
		}
		return nil, nil
	case *plan.Sort, *plan.Window, *plan.HashLookup, *plan.CachedResults, *plan.RangeHeap,
		*plan.JoinNode, *plan.TopN:
	default:
		return nil, nil
	}
	inside, done, err := run.meters.inside(ctx, n)
	if err != nil || done {
		return nil, err
	}
	switch n := inside.(type) {
	case *plan.TopN:
		return newClosest(ctx, m.base, n, r)
	case *plan.GroupBy:
		return m.base.Build(ctx, meterGroups(ctx, n), r)
	case *plan.Window:
		return run.buildWindows(ctx, m.base, n, r)
	}
	return m.base.Build(ctx, inside, r)
}

// retains reports whether an aggregate keeps what it has seen.
func retains(ctx *gms.Context, list []gms.Expression) bool {
	found := false
	for _, e := range list {
		gms.Inspect(ctx, e, func(_ *gms.Context, e gms.Expression) bool {
			switch e.(type) {
			case *aggregation.GroupConcat, *aggregation.JsonArray, *aggregation.JSONObjectAgg,
				*aggregation.CountDistinct, *expression.DistinctExpression:
				found = true
			}
			return !found
		})
	}
	return found
}

// meters holds the nodes of an execution that have got meters. A node gets
// them once, since some keep their rows in themselves.
type meters struct {
	mu     sync.Mutex
	nodes  map[gms.Node]gms.Node
	peaks  map[any]int64  // see chargePeak
	built  []*meteredNode // whose rows are charged, in the order in which they were built
	passed gms.Node       // is built as usual the next time
}

// inside returns n with meters below it; done reports that it has them.
func (ms *meters) inside(ctx *gms.Context, n gms.Node) (_ gms.Node, done bool, err error) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if known, ok := ms.nodes[n]; ok {
		return known, false, nil
	}
	children := n.Children()
	metered := make([]gms.Node, len(children))
	for i, c := range children {
		if _, is := c.(*meteredNode); is {
			return n, true, nil
		}
		metered[i] = &meteredNode{Node: c, free: !keeps(n), parsed: parsesJSON(ctx, n)}
	}
	out, err := n.WithChildren(ctx, metered...)
	if err != nil {
		return nil, false, err
	}
	if ms.nodes == nil {
		ms.nodes = make(map[gms.Node]gms.Node)
	}
	ms.nodes[n] = out
	return out, false, nil
}

// keeps reports whether n holds all rows of its children. A join reads them row by row, and a
// sort with LIMIT charges for the rows that it selects; both only have to notice the end of their
// context.
func keeps(n gms.Node) bool {
	switch n.(type) {
	case *plan.JoinNode, *plan.TopN:
		return false
	}
	return true
}

// parsesJSON reports whether n parses the JSON values of the rows that it holds, to compare or
// aggregate them.
func parsesJSON(ctx *gms.Context, n gms.Node) bool {
	var held []gms.Expression
	switch n := n.(type) {
	case *plan.Sort:
		for _, c := range n.SortConditions {
			if _, column := c.Expr.(*expression.GetField); column && types.IsJSON(c.Expr.Type(ctx)) {
				return true
			}
		}
	case *plan.GroupBy:
		held = n.SelectDeps
	}
	return slices.ContainsFunc(held, func(e gms.Expression) bool {
		_, aggregate := e.(gms.Aggregation)
		return aggregate && types.IsJSON(e.Type(ctx))
	})
}

// around builds n as usual with a meter above it.
func (ms *meters) around(
	ctx *gms.Context, b *rowexec.BaseBuilder, n gms.Node, r gms.Row,
) (gms.RowIter, error) {
	ms.mu.Lock()
	if ms.passed == n {
		ms.passed = nil
		ms.mu.Unlock()
		return nil, nil
	}
	ms.passed = n
	ms.mu.Unlock()
	it, err := b.Build(ctx, n, r)
	if err != nil {
		return nil, err
	}
	return &meterIter{RowIter: it, node: &meteredNode{Node: n}}, nil
}

// meteredNode is a node whose rows are charged, unless free.
type meteredNode struct {
	gms.Node
	free   bool
	parsed bool  // its rows are charged with their JSON values parsed
	listed bool  // it is in meters.built
	held   int64 // charged for the rows of the present iterator
}

var _ gms.ExecBuilderNode = (*meteredNode)(nil)

// WithChildren implements gms.Node.
func (n *meteredNode) WithChildren(ctx *gms.Context, children ...gms.Node) (gms.Node, error) {
	c, err := n.Node.WithChildren(ctx, children...)
	return &meteredNode{Node: c, free: n.free, parsed: n.parsed}, err
}

// BuildRowIter implements gms.ExecBuilderNode. An iterator made again replaces
// the one before, whose rows are gone.
func (n *meteredNode) BuildRowIter(
	ctx *gms.Context, b gms.NodeExecBuilder, r gms.Row,
) (gms.RowIter, error) {
	it, err := b.Build(ctx, n.Node, r)
	if err != nil {
		return nil, err
	}
	if run := of(ctx); run != nil && !n.free {
		run.release(n.held)
		run.meters.list(n)
	}
	n.held = 0
	return &meterIter{RowIter: it, node: n}, nil
}

// list notes that n's rows are charged.
func (ms *meters) list(n *meteredNode) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if !n.listed {
		n.listed, ms.built = true, append(ms.built, n)
	}
}

// mark returns the position from which forget forgets.
func (ms *meters) mark() int {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	return len(ms.built)
}

// forget notes that the rows of the nodes that were listed since mark are no longer charged, so
// that they are not released a second time when the nodes are built again.
func (ms *meters) forget(mark int) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	mark = min(mark, len(ms.built))
	for _, n := range ms.built[mark:] {
		n.held, n.listed = 0, false
	}
	ms.built = ms.built[:mark]
}

type meterIter struct {
	gms.RowIter
	node  *meteredNode
	steps int
}

// Next implements gms.RowIter.
func (it *meterIter) Next(ctx *gms.Context) (gms.Row, error) {
	if it.steps++; it.steps%checkEvery == 0 {
		if err := fair.Yield(ctx); err != nil {
			return nil, err
		}
	}
	r, err := it.RowIter.Next(ctx)
	if err != nil || it.node.free {
		return r, err
	}
	run := of(ctx)
	if run == nil {
		return r, nil
	}
	size := rowSize(r)
	if it.node.parsed {
		size += parsedRowSize(r)
	}
	it.node.held += size
	return r, run.charge(size)
}

// rowSize is what a row of the library takes in memory, roughly.
func rowSize(r gms.Row) int64 {
	n := 24
	for _, x := range r {
		n += 24
		switch x := x.(type) {
		case string:
			n += len(x)
		case []byte:
			n += len(x)
		case gms.JSONWrapper:
			n += max(jsonSize(x, maxJSONSteps), int(valueSize(x)))
		}
	}
	return int64(n)
}

const maxJSONSteps = 1 << 20
