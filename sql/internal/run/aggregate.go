package run

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// aggregation is a compiled [rel.Aggregate].
type aggregation struct {
	op    *rel.Aggregate
	calls []*aggregator
	carry []int
	hash  *hashKey
	keys  []sortKey
	// rollupLevels has the first position of each register in op.Rollup.
	rollupLevels map[int]int

	batches bool // see aggregate_batch.go
	kernels []kernel
}

func (c *Compiler) aggregate(n *rel.Node, op *rel.Aggregate, input factory) factory {
	g := &aggregation{op: op, carry: expr.SetOf(slices.Concat(op.Carry, op.Rollup)...)}
	for _, call := range op.Calls {
		g.calls = append(g.calls, c.aggregator(call))
	}
	if !op.Streaming || len(op.Keys) == 0 {
		g.kernels, g.batches = kernels(op, n.Inputs[0], g.calls)
	}
	if !op.Streaming && len(op.Keys) > 0 {
		g.hash = c.hashKey(op.Keys, nil)
		return func(x *Execution) Iterator {
			return &hashAggregate{aggregation: g, frame: &x.Frame, input: input(x),
				firstRows: rowBuffer{regs: g.carry}}
		}
	}
	levels := 1
	if g.keys = sortKeys(rel.Ascending(op.Keys), g.carry); op.Rollup != nil {
		levels, g.rollupLevels = levels+len(op.Keys), make(map[int]int, len(op.Rollup))
		for i, reg := range slices.Backward(op.Rollup) {
			g.rollupLevels[reg] = i
		}
	}
	return func(x *Execution) Iterator {
		rows := make([]value.Value, 2*len(g.carry))
		return &streamAggregate{aggregation: g, frame: &x.Frame, input: input(x),
			accumulators: make([]accumulator, levels*len(g.calls)),
			firstRow:     rows[:len(g.carry)], nextRow: rows[len(g.carry):]}
	}
}

func (g *aggregation) add(f *expr.Frame, accumulators []accumulator) {
	for i, call := range g.calls {
		call.add(f, &accumulators[i])
	}
}

// finish writes the results of a group into their registers, and empties its accumulators.
func (g *aggregation) finish(f *expr.Frame, accumulators []accumulator) {
	for i, call := range g.calls {
		f.Regs[call.reg] = call.result(f, &accumulators[i])
		accumulators[i].reset(f)
	}
}

// hashAggregate reads all rows, and returns the groups in the order in which they first occurred.
type hashAggregate struct {
	*aggregation
	frame *expr.Frame
	input Iterator

	groups       keyTable
	firstRows    rowBuffer
	accumulators []accumulator // group after group
	offsets      []int         // for kernels
	at           int
}

func (it *hashAggregate) Open() {
	it.release()
	it.at = -1
	it.input.Open()
}

func (it *hashAggregate) release() {
	f := it.frame
	for i := range it.accumulators {
		it.accumulators[i].reset(f)
	}
	f.Shrink(accumulatorBytes * len(it.accumulators))
	it.groups.reset(f)
	it.firstRows.reset(f)
	it.accumulators, it.at = nil, 0
}

func (it *hashAggregate) Next() bool {
	f, width := it.frame, len(it.calls)
	for it.at < 0 && it.input.Next() {
		group := it.group()
		if group < 0 {
			return false
		}
		if it.add(f, it.accumulators[group*width:]); it.batches && !it.addRest() {
			return false
		}
	}
	if f.Paused {
		return false
	}
	if it.at = max(it.at, 0); it.at == it.firstRows.len || !f.Tick() {
		it.release()
		return false
	}
	it.firstRows.load(f, it.at)
	it.finish(f, it.accumulators[it.at*width:])
	it.at++
	return true
}

// group returns the number of the current row's group, which it adds if it is new. It returns -1
// if the statement has run out of memory.
func (it *hashAggregate) group() int {
	f, width := it.frame, len(it.calls)
	group, added := it.groups.insert(f, it.hash)
	if !added {
		return group
	}
	if !it.firstRows.add(f) || !f.Grow(accumulatorBytes*width) {
		return -1
	}
	it.accumulators = append(it.accumulators, make([]accumulator, width)...)
	return group
}

// streamAggregate aggregates rows whose groups are adjacent. It finds the end of a group by
// reading the first row of the next one, and sets that row aside while it returns the group.
//
// With ROLLUP, there is a set of accumulators for each prefix of the keys, the longest first.
// A row that differs in key i ends the groups of all prefixes that include that key.
type streamAggregate struct {
	*aggregation
	frame *expr.Frame
	input Iterator

	accumulators      []accumulator
	offsets           []int // for kernels
	firstRow, nextRow []value.Value
	inGroup, ended    bool
	setAside          bool
	level, levels     int // the next set of accumulators to return, and the end of those due
}

func (it *streamAggregate) Open() {
	for i := range it.accumulators {
		it.accumulators[i].reset(it.frame)
	}
	clear(it.firstRow)
	it.inGroup, it.ended, it.setAside, it.level, it.levels = false, false, false, 0, 0
	it.input.Open()
}

func (it *streamAggregate) Next() bool {
	f := it.frame
	if it.level == it.levels && !it.readGroup() || f.Err() != nil {
		return false
	}
	restore(f, it.carry, it.firstRow)
	if rollup := it.op.Rollup; rollup != nil {
		kept := len(rollup) - it.level
		f.Regs[it.op.Level] = value.NewBigInt(int64(kept))
		for _, reg := range rollup[kept:] {
			if it.rollupLevels[reg] >= kept {
				f.Regs[reg] = value.NullValue
			}
		}
	}
	it.finish(f, it.accumulators[it.level*len(it.calls):])
	it.level++
	return true
}

// readGroup accumulates rows until a group ends, and reports whether there is one.
func (it *streamAggregate) readGroup() bool {
	f, keys := it.frame, it.keys
	if it.ended {
		return false
	}
	if it.setAside {
		restore(f, it.carry, it.nextRow)
		it.inGroup, it.setAside = false, false
		it.addRow()
	}
	differing := -1 // the first key that differs; -1 at the end
	for differing < 0 && it.input.Next() {
		for i := 0; it.inGroup && i < len(keys) && differing < 0; i++ {
			if compareCurrent(f, keys[i:i+1], it.firstRow) != 0 {
				differing = i
			}
		}
		if differing < 0 {
			it.addRow()
		}
	}
	if f.Paused {
		return false
	}
	it.setAside, it.ended = differing >= 0, differing < 0
	save(f, it.carry, it.nextRow)
	if it.level, it.levels = 0, 1; it.op.Rollup != nil {
		it.levels = len(keys) - differing
	}
	if !it.inGroup && len(keys) > 0 {
		it.levels = 0
	}
	return it.levels > 0
}

func (it *streamAggregate) addRow() {
	if !it.inGroup {
		it.inGroup = true
		save(it.frame, it.carry, it.firstRow)
	}
	for i := 0; i < len(it.accumulators); i += len(it.calls) {
		it.add(it.frame, it.accumulators[i:])
	}
	if it.batches {
		it.addRest()
	}
}
