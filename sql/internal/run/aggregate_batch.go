package run

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
)

// An aggregation of plain columns, right above a scan without filters, takes cold rows a column at
// a time. Each call sees its values in the same order as row by row, so results are equal.

// kernel accumulates the rows of a batch. Row i belongs to accumulators[offsets[i]].
type kernel func(f *expr.Frame, b scan.Batch, offsets []int, accumulators []accumulator)

// kernels returns a kernel for each call. It returns false if the aggregation can't use batches.
func kernels(op *rel.Aggregate, input *rel.Node, calls []*aggregator) (list []kernel, ok bool) {
	s, ok := input.Op.(*rel.Scan)
	computed := func(e *expr.Expr) bool {
		return e != nil && (e.Op != expr.OpColumn || !input.Out.Has(e.Index))
	}
	if !ok || len(s.Filters) > 0 || op.Rollup != nil || slices.ContainsFunc(op.Exprs(), computed) {
		return nil, false
	}
	for i, call := range op.Calls {
		k := rowKernel(calls[i])
		switch {
		case call.Distinct != nil:
		case call.Name == "count" && call.Args == nil:
			k = countKernel
		case (call.Name == "sum" || call.Name == "avg") && call.Args[0].Type.Kind >= value.Int8 &&
			call.Args[0].Type.Kind <= value.Int64:
			k = integerSumKernel(call.Args[0].Index)
		}
		list = append(list, k)
	}
	return list, true
}

func rowKernel(call *aggregator) kernel {
	return func(f *expr.Frame, b scan.Batch, offsets []int, accumulators []accumulator) {
		for i, at := range offsets {
			b.Load(i)
			if call.add(f, &accumulators[at]); f.Err() != nil {
				return
			}
		}
	}
}

func countKernel(_ *expr.Frame, _ scan.Batch, offsets []int, accumulators []accumulator) {
	for _, at := range offsets {
		accumulators[at].count++
	}
}

// integerSumKernel adds up adjacent values of a group as integers, as long as they fit.
func integerSumKernel(reg int) kernel {
	return func(_ *expr.Frame, b scan.Batch, offsets []int, accumulators []accumulator) {
		a, sum := &accumulators[offsets[0]], int64(0)
		for i, v := range b.Column(reg) {
			if v.IsNull() {
				continue
			}
			next, n := &accumulators[offsets[i]], v.Int()
			if overflows := (sum+n > sum) != (n > 0); next != a || overflows {
				a.sum = a.sum.Add(decimal.FromInt(sum))
				a, sum = next, 0
			}
			sum += n
			a.count++
		}
		a.sum = a.sum.Add(decimal.FromInt(sum))
	}
}

// takeBatch returns the rows that the input has read together with its current one.
func takeBatch(input Iterator) scan.Batch {
	if s, ok := input.(*scanIterator); ok { // not under EXPLAIN ANALYZE
		return s.cursor.TakeBatch()
	}
	return scan.Batch{}
}

func (g *aggregation) addBatch(f *expr.Frame, b scan.Batch, offsets []int, to []accumulator) {
	for i, add := range g.kernels {
		add(f, b, offsets, to[i:])
	}
}

func (it *streamAggregate) addRest() {
	if b := takeBatch(it.input); b.Len > 0 {
		it.offsets = slices.Grow(it.offsets[:0], b.Len)[:b.Len] // all 0
		it.addBatch(it.frame, b, it.offsets, it.accumulators)
	}
}

// addRest reports whether the statement has the memory for the groups.
func (it *hashAggregate) addRest() bool {
	f, b := it.frame, takeBatch(it.input)
	if b.Len == 0 {
		return true
	}
	it.offsets = it.offsets[:0]
	for i := range b.Len {
		for _, key := range it.op.Keys {
			f.Regs[key.Index] = b.Column(key.Index)[i]
		}
		group := it.groups.find(f, it.hash)
		if group < 0 {
			b.Load(i)
			group = it.group()
		}
		if group < 0 || f.Err() != nil {
			return false
		}
		it.offsets = append(it.offsets, group*len(it.calls))
	}
	it.addBatch(f, b, it.offsets, it.accumulators)
	return true
}
