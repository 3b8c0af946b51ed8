package run

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/window"
)

// windowIterator stores one partition at a time, computes all functions for its rows, and then
// returns them.
type windowIterator struct {
	frame            *expr.Frame
	input            Iterator
	partition, order []sortKey
	calls            []*windowFunction

	rows     rowBuffer
	nextRow  []value.Value // the first row of the next partition
	setAside bool
	ended    bool
	results  [][]value.Value // by call, then by row
	bytes    int             // charged for results
	at       int
}

func (c *Compiler) window(op *rel.Window, input factory) factory {
	if op.IsHybrid() {
		return c.hybrid(op, input)
	}
	partitionKeys, order := sortKeys(rel.Ascending(op.Partition), op.Carry), sortKeys(op.OrderBy,
		op.Carry)
	var calls []*windowFunction
	for _, call := range op.Calls {
		calls = append(calls, c.windowFunction(call))
	}
	return func(x *Execution) Iterator {
		return &windowIterator{frame: &x.Frame, input: input(x), partition: partitionKeys, order: order,
			calls: calls, rows: rowBuffer{regs: op.Carry}, nextRow: make([]value.Value, len(op.Carry)),
			results: make([][]value.Value, len(calls))}
	}
}

func (it *windowIterator) Open() {
	it.release()
	it.setAside, it.ended = false, false
	it.input.Open()
}

func (it *windowIterator) release() {
	it.rows.reset(it.frame)
	it.frame.Shrink(it.bytes)
	it.bytes, it.at = 0, 0
}

// charge charges memory that is held until the end of the partition.
func (it *windowIterator) charge(n int) bool {
	ok := it.frame.Grow(n)
	if ok {
		it.bytes += n
	}
	return ok
}

func (it *windowIterator) Next() bool {
	f := it.frame
	if it.at == it.rows.len && !it.readPartition() || !f.Tick() {
		return false
	}
	it.rows.load(f, it.at)
	for i, call := range it.calls {
		f.Regs[call.Reg] = it.results[i][it.at]
	}
	it.at++
	return true
}

// windowRowBytes is the memory for the result and the frame of one call for one row.
const windowRowBytes = 64

func (it *windowIterator) readPartition() bool {
	f := it.frame
	it.release()
	if it.setAside {
		restore(f, it.rows.regs, it.nextRow)
		it.rows.add(f)
	}
	for it.setAside = false; !it.ended && !it.setAside; {
		if it.ended = !it.input.Next(); it.ended {
			break
		}
		if it.setAside = it.rows.len > 0 && compareCurrent(f, it.partition,
			it.rows.row(0)) != 0; it.setAside {
			save(f, it.rows.regs, it.nextRow)
		} else {
			it.rows.add(f)
		}
	}
	n := it.rows.len
	if n == 0 || !it.charge(n*windowRowBytes*len(it.calls)) || f.Err() != nil {
		return false
	}
	p := &window.Partition{Len: n, Peers: func(i int) bool {
		return compareRows(it.order, it.rows.row(i), it.rows.row(i+1)) == 0
	}}
	for i, call := range it.calls {
		it.results[i] = slices.Grow(it.results[i][:0], n)[:n]
		call.compute(it, p, it.results[i])
	}
	return true
}

// valueAt evaluates an expression for a row of the partition.
func (it *windowIterator) valueAt(eval expr.Eval, row int) value.Value {
	it.rows.load(it.frame, row)
	return eval(it.frame)
}
