package run

import (
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// pacer bounds the work of one call of Next on a plan. When the work is used up, a scan sets
// Frame.Paused and returns false, and so do the operators above it. Each keeps its state, and the
// next call continues where it stopped.
//
// An iterator belongs to the pacer under which it was created. Subqueries and CTEs are created on
// first use, under none, so their shared results are never left half computed.
type pacer struct {
	until int64 // of Frame.Work; 0 unless the pacer is running its plan
	trial bool  // the rows may be discarded; see scan.Cursor.Trial
	outer *pacer
}

// running returns the innermost pacer that is running its plan, or nil.
func (p *pacer) running() *pacer {
	for p != nil && p.until == 0 {
		p = p.outer
	}
	return p
}

// pauses pauses the frame if the work of a running pacer is used up. p may be nil.
func (p *pacer) pauses(f *expr.Frame) bool {
	if p == nil || f.Work() < p.until {
		return false
	}
	f.Paused = true
	return true
}

// newUnder creates an iterator that belongs to p, which may be nil.
func (x *Execution) newUnder(p *pacer, create factory) Iterator {
	outer := x.pacer
	x.pacer = p
	it := create(x)
	x.pacer = outer
	return it
}

// canPause reports whether an operator can continue after its input has paused.
func canPause(op rel.Op) bool {
	switch op := op.(type) {
	case *rel.Filter, *rel.Project, *rel.Derived, *rel.Limit, *rel.Distinct, *rel.Join,
		*rel.HashLookup, *rel.Sort, *rel.Aggregate, *rel.Choice:
		return true
	case *rel.Scan:
		return op.Nearest == nil
	case *rel.SetOp:
		return op.Kind == rel.Union
	}
	return false
}
