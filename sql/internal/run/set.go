package run

import (
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// unionIterator returns the rows of one input after another.
type unionIterator struct {
	frame   *expr.Frame
	inputs  []Iterator
	columns []assignments // nil if the inputs set the registers themselves
	at      int
}

func (c *Compiler) setOp(op *rel.SetOp, inputs []factory) factory {
	var columns []assignments
	for _, exprs := range op.Columns {
		columns = append(columns, assignments{op.Regs, c.CompileAll(exprs)})
	}
	if op.Kind != rel.Union {
		key := c.hashKey(op.Keys, nil)
		return func(x *Execution) Iterator {
			return &matchIterator{frame: &x.Frame, op: op, key: key,
				left:  &projectIterator{inputs[0](x), &x.Frame, &columns[0]},
				right: &projectIterator{inputs[1](x), &x.Frame, &columns[1]}}
		}
	}
	return func(x *Execution) Iterator {
		it := &unionIterator{frame: &x.Frame, columns: columns, inputs: make([]Iterator, len(inputs))}
		for i, input := range inputs {
			it.inputs[i] = input(x)
		}
		return it
	}
}

func (it *unionIterator) Open() {
	it.at = 0
	it.inputs[0].Open()
}

func (it *unionIterator) Next() bool {
	for it.at < len(it.inputs) {
		if it.inputs[it.at].Next() {
			if it.columns != nil {
				it.columns[it.at].apply(it.frame)
			}
			return true
		}
		if it.frame.Paused {
			return false
		}
		if it.at++; it.at < len(it.inputs) {
			it.inputs[it.at].Open()
		}
	}
	return false
}

// matchIterator implements INTERSECT and EXCEPT. It counts the rows of the right input, and
// each left row uses up one equal row.
type matchIterator struct {
	frame       *expr.Frame
	op          *rel.SetOp
	key         *hashKey
	left, right Iterator
	table       keyTable
	counts      []int
}

func (it *matchIterator) Open() {
	it.table.reset(it.frame)
	it.counts = it.counts[:0]
	for it.right.Open(); it.right.Next(); {
		if number, added := it.table.insert(it.frame, it.key); added {
			it.counts = append(it.counts, 1)
		} else if number >= 0 && it.op.All {
			it.counts[number]++
		}
	}
	it.left.Open()
}

func (it *matchIterator) Next() bool {
	except := it.op.Kind == rel.Except
	for it.left.Next() {
		if except && !it.op.All {
			if _, added := it.table.insert(it.frame, it.key); added {
				return true
			}
			continue
		}
		number := it.table.find(it.frame, it.key)
		matched := number >= 0 && it.counts[number] > 0
		if matched {
			it.counts[number]--
		}
		if matched != except {
			return true
		}
	}
	return false
}
