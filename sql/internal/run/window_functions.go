package run

import (
	"cmp"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/window"
)

// windowFunction is a compiled call of a window function.
type windowFunction struct {
	*rel.Call
	args       []expr.Eval
	aggregator *aggregator // nil unless it is an aggregate function
	start, end frameBound
}

type frameBound struct {
	rel.Bound
	offset, key, reach expr.Eval
}

func (c *Compiler) windowFunction(call *rel.Call) *windowFunction {
	w := &windowFunction{Call: call, start: c.frameBound(call.Frame.Start),
		end: c.frameBound(call.Frame.End)}
	switch call.Name {
	case "row_number", "rank", "dense_rank", "percent_rank", "cume_dist", "ntile", "lag", "lead",
		"first_value", "last_value", "nth_value":
		w.args = c.CompileAll(call.Args)
	default:
		w.aggregator = c.aggregator(call)
	}
	return w
}

func (c *Compiler) frameBound(b rel.Bound) frameBound {
	out := frameBound{Bound: b}
	if b.Offset != nil {
		out.offset = c.Compile(b.Offset)
	}
	if b.Key != nil {
		out.key, out.reach = c.Compile(b.Key), c.Compile(b.Reach)
	}
	return out
}

// compute fills out with the function's result for each row of the partition.
func (w *windowFunction) compute(it *windowIterator, p *window.Partition, out []value.Value) {
	if w.aggregator != nil {
		w.aggregate(it, w.spans(it, p), out)
		return
	}
	result := w.rowFunction(it, p)
	for i := 0; i < len(out) && it.frame.Tick(); i++ {
		out[i] = result(i)
		it.charge(len(out[i].Str()))
	}
}

func (w *windowFunction) rowFunction(
	it *windowIterator, p *window.Partition,
) func(row int) value.Value {
	f := it.frame
	double := func(x float64) value.Value { return value.NewFloat(value.Float64, x) }
	switch w.Name {
	case "row_number":
		return func(i int) value.Value { return value.NewBigInt(int64(i + 1)) }
	case "rank":
		return func(i int) value.Value { return value.NewUint(value.Uint64, uint64(p.Rank(i))) }
	case "dense_rank":
		ranks := p.DenseRanks()
		return func(i int) value.Value { return value.NewUint(value.Uint64, uint64(ranks[i])) }
	case "percent_rank":
		return func(i int) value.Value { return double(p.PercentRank(i)) }
	case "cume_dist":
		return func(i int) value.Value { return double(p.CumeDist(i)) }
	case "ntile":
		tiles := w.args[0](f).Int()
		return func(i int) value.Value { return double(float64(p.Tile(i, tiles))) }
	case "lag", "lead":
		distance := w.args[1](f).Int()
		if w.Name == "lag" {
			distance = -distance
		}
		return func(i int) value.Value {
			if other := int64(i) + distance; other >= 0 && other < int64(p.Len) {
				return it.valueAt(w.args[0], int(other))
			}
			return it.valueAt(w.args[2], i)
		}
	}
	spans, n := w.spans(it, p), int64(1)
	if w.Name == "nth_value" {
		n = w.args[1](f).Int()
	}
	return func(i int) value.Value {
		switch s := spans[i]; {
		case n > int64(s.End-s.Start):
			return value.NullValue
		case w.Name == "last_value":
			return it.valueAt(w.args[0], s.End-1)
		default:
			return it.valueAt(w.args[0], s.Start+int(n)-1)
		}
	}
}

// spans returns the frame of each row.
func (w *windowFunction) spans(it *windowIterator, p *window.Partition) []window.Span {
	bound := func(b *frameBound) window.Bound {
		out := window.Bound{Edge: b.Edge}
		if b.offset != nil {
			if out.Rows = b.offset(it.frame).Int(); b.Preceding {
				out.Rows = -out.Rows
			}
		}
		return out
	}
	ranged := &w.start
	if ranged.key == nil {
		ranged = &w.end
	}
	sign := 1
	if len(it.order) > 0 {
		sign = it.order[0].sign
	}
	p.Null = func(row int) bool { return !it.frame.Tick() || it.valueAt(ranged.key, row).IsNull() }
	p.Beyond = func(at, row int, end bool) int {
		b := &w.start
		if end {
			b = &w.end
		}
		key, reach := it.valueAt(b.key, at), it.valueAt(b.reach, row)
		switch {
		case key.IsNull() || !reach.IsNull():
			return sign * cmp.Or(b.Domain.Order(key, reach), -boolToInt(key.IsNull()))
		case b.Preceding: // the bound is beyond the range of dates
			return 1
		}
		return -1
	}
	return p.Spans(window.Frame{Rows: w.Frame.Rows, Start: bound(&w.start), End: bound(&w.end)})
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// aggregate computes an aggregate function over each frame.
func (w *windowFunction) aggregate(it *windowIterator, spans []window.Span, out []value.Value) {
	f, g := it.frame, w.aggregator
	if w.start.Edge != window.Unbounded && g.merge != nil {
		w.slide(it, spans, out)
		return
	}
	// The accumulator holds the rows from start to end. Frames only move forward.
	var a accumulator
	start, end := 0, 0
	for i, s := range spans {
		if i > 0 && s == spans[i-1] {
			out[i] = out[i-1]
			continue
		}
		if s.Start != start {
			a.reset(f)
			start, end = s.Start, s.Start
		}
		for ; end < s.End && f.Tick(); end++ {
			it.rows.load(f, end)
			g.add(f, &a)
		}
		if out[i] = g.result(f, &a); !it.charge(len(out[i].Str())) || !f.Tick() {
			break
		}
	}
	a.reset(f)
}

// slide computes a function whose accumulators can be merged, in constant time per row.
func (w *windowFunction) slide(it *windowIterator, spans []window.Span, out []value.Value) {
	f, g := it.frame, w.aggregator
	if !it.charge(2 * accumulatorBytes * len(spans)) {
		return
	}
	items := make([]accumulator, len(spans))
	for i := 0; i < len(items) && f.Tick(); i++ {
		it.rows.load(f, i)
		g.add(f, &items[i])
	}
	merge := func(a, b accumulator) (accumulator, error) {
		f.Tick()
		return g.merge(a, b), f.Err()
	}
	f.Fail(window.Slide(spans, items, merge, func(row int, all accumulator) error {
		out[row] = g.result(f, &all)
		return f.Err()
	}))
	for i := range items {
		items[i].reset(f)
	}
}
