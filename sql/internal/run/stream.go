package run

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/opt"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
)

// This file has the operators that handle one row at a time.

type scanIterator struct {
	frame  *expr.Frame
	cursor scan.Cursor
	// gate holds the filters that read none of the table's columns.
	gate, filter expr.Test
	skipsGroups  bool
	pacer        *pacer
	next         *scanIterator
}

func (c *Compiler) scan(n *rel.Node, op *rel.Scan) factory {
	t, index := op.Table, op.Index
	if op.Match != nil {
		index = op.Match.Match().Index
	}
	if index != nil && !slices.Contains(c.Indexes, IndexUse{t.Number, index}) {
		c.Indexes = append(c.Indexes, IndexUse{t.Number, index})
	}
	if op.Merged && t.Def.Bare != nil {
		c.Indexes = append(c.Indexes, IndexUse{Table: t.Number})
	}
	ranges := scan.CompileRanges(&c.Compiler, t.Stored(), op.KeyColumns, op.Ranges, c.valueList)
	ranges.OfIndex(op.Index)
	spec := scan.Compile(&c.Compiler, op, ranges, opt.ColumnConstraints(t, op.Filters), t.Locked)
	if filter, owners := opt.OwnerFilter(t, op.Filters); filter != nil {
		spec.Owners = c.CompileAll(owners)
	}
	c.scans[n] = spec
	var once, perRow []*expr.Expr
	for _, e := range opt.ConstraintsFirst(t, op.Filters) {
		if e.Volatile || e.HasSubquery || e.Free.Overlaps(n.Out) {
			perRow = append(perRow, e)
		} else {
			once = append(once, e)
		}
	}
	gate, filter := c.TestAll(once), c.TestAll(perRow)
	return func(x *Execution) Iterator {
		it := &scanIterator{frame: &x.Frame, gate: gate, filter: filter,
			skipsGroups: op.GroupPrefix > 0, pacer: x.pacer, next: x.cursors}
		it.cursor.Init(&x.Frame, spec, &x.Sources[t.Number])
		x.cursors = it
		return it
	}
}

func (it *scanIterator) Open() {
	pacer := it.pacer.running()
	it.cursor.Trial = pacer != nil && pacer.trial
	it.frame.Steps++
	if it.gate == nil || it.gate(it.frame) {
		it.cursor.Start()
	} else {
		it.cursor.Stop()
	}
}

func (it *scanIterator) Next() bool {
	for pacer := it.pacer.running(); !pacer.pauses(it.frame) && it.cursor.Next(); {
		if (it.filter == nil || it.filter(it.frame)) && it.cursor.LockRow() {
			complete := it.cursor.Complete()
			if it.skipsGroups {
				it.cursor.SkipGroup()
			}
			return complete
		}
	}
	return false
}

type filterIterator struct {
	Iterator
	frame *expr.Frame
	test  expr.Test
}

func (c *Compiler) filter(op *rel.Filter, input factory) factory {
	test := c.TestAll(op.Conditions)
	return func(x *Execution) Iterator { return &filterIterator{input(x), &x.Frame, test} }
}

func (it *filterIterator) Next() bool {
	for it.Iterator.Next() {
		if it.test(it.frame) {
			return true
		}
	}
	return false
}

// assignments sets registers to the values of expressions.
type assignments struct {
	regs  []int
	evals []expr.Eval
}

func (a *assignments) apply(f *expr.Frame) {
	for i, eval := range a.evals {
		f.Regs[a.regs[i]] = eval(f)
	}
}

type projectIterator struct {
	Iterator
	frame *expr.Frame
	items *assignments
}

func (c *Compiler) project(op *rel.Project, input factory) factory {
	items := &assignments{evals: c.CompileAll(op.Exprs())}
	for _, item := range op.Items {
		items.regs = append(items.regs, item.Reg)
	}
	return func(x *Execution) Iterator { return &projectIterator{input(x), &x.Frame, items} }
}

func (it *projectIterator) Next() bool {
	if !it.Iterator.Next() {
		return false
	}
	it.items.apply(it.frame)
	return true
}

// rowRange evaluates LIMIT and OFFSET.
type rowRange struct{ count, offset expr.Eval }

func (c *Compiler) rowRange(op *rel.Limit) *rowRange {
	r := &rowRange{count: c.Compile(op.Count)}
	if op.Offset != nil {
		r.offset = c.Compile(op.Offset)
	}
	return r
}

func (r *rowRange) eval(f *expr.Frame) (count, offset int64) {
	if r.offset != nil {
		offset = r.offset(f).Int()
	}
	return r.count(f).Int(), offset
}

type limitIterator struct {
	input      Iterator
	frame      *expr.Frame
	rows       *rowRange
	left, skip int64
}

func (c *Compiler) limit(op *rel.Limit, input factory) factory {
	rows := c.rowRange(op)
	return func(x *Execution) Iterator {
		return &limitIterator{input: input(x), frame: &x.Frame, rows: rows}
	}
}

func (it *limitIterator) Open() {
	if it.left, it.skip = it.rows.eval(it.frame); it.left > 0 {
		if s, ok := it.input.(*scanIterator); ok {
			s.cursor.Wanted = int32(min(it.left+it.skip, math.MaxInt32))
		}
		it.input.Open()
	}
}

func (it *limitIterator) Next() bool {
	for it.left > 0 && it.input.Next() {
		if it.skip == 0 {
			it.left--
			return true
		}
		it.skip--
	}
	return false
}

type distinctIterator struct {
	input Iterator
	frame *expr.Frame
	key   *hashKey
	seen  keyTable
}

func (c *Compiler) distinct(op *rel.Distinct, input factory) factory {
	key := c.hashKey(op.Keys, nil)
	return func(x *Execution) Iterator {
		return &distinctIterator{input: input(x), frame: &x.Frame, key: key}
	}
}

func (it *distinctIterator) Open() {
	it.seen.reset(it.frame)
	it.input.Open()
}

func (it *distinctIterator) Next() bool {
	for it.input.Next() {
		if _, added := it.seen.insert(it.frame, it.key); added {
			return true
		}
	}
	return false
}

type valuesIterator struct {
	frame *expr.Frame
	rows  []assignments
	at    int
}

func (c *Compiler) values(op *rel.Values) factory {
	rows := make([]assignments, len(op.Rows))
	for i, row := range op.Rows {
		rows[i] = assignments{op.Regs, c.CompileAll(row)}
	}
	return func(x *Execution) Iterator { return &valuesIterator{frame: &x.Frame, rows: rows} }
}

func (it *valuesIterator) Open() { it.at = 0 }

func (it *valuesIterator) Next() bool {
	if it.at == len(it.rows) || !it.frame.Tick() {
		return false
	}
	it.rows[it.at].apply(it.frame)
	it.at++
	return true
}

// listIterator returns rows that are computed all at once when it is opened.
type listIterator struct {
	frame *expr.Frame
	regs  []int
	fill  func(f *expr.Frame, rows *rowBuffer)
	rows  rowBuffer
	at    int
}

func (it *listIterator) Open() {
	it.rows.reset(it.frame)
	it.rows.regs, it.at = it.regs, 0
	it.fill(it.frame, &it.rows)
}

func (it *listIterator) Next() bool {
	if it.at == it.rows.len || !it.frame.Tick() {
		return false
	}
	it.rows.load(it.frame, it.at)
	it.at++
	return true
}

func (c *Compiler) elements(op *rel.Elements) factory {
	array := c.Compile(op.Array)
	fill := func(f *expr.Frame, rows *rowBuffer) {
		vals, _, err := expr.ArrayElements(array(f).Str(), len(op.Regs))
		f.Fail(err)
		for row := range slices.Chunk(vals, len(op.Regs)) {
			if restore(f, op.Regs, row); !rows.add(f) {
				return
			}
		}
	}
	return func(x *Execution) Iterator {
		return &listIterator{frame: &x.Frame, regs: op.Regs, fill: fill}
	}
}
