package engine

import (
	"errors"
	"io"
	"slices"

	gms "github.com/dolthub/go-mysql-server/sql"
	"github.com/dolthub/go-mysql-server/sql/expression"
	"github.com/dolthub/go-mysql-server/sql/plan"
	"github.com/dolthub/go-mysql-server/sql/rowexec"

	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/window"
)

// windowRows are the rows of a SELECT with window functions, which are computed
// when the first is asked for. They come in the order of the last window.
type windowRows struct {
	run    *execution
	child  gms.RowIter
	exprs  []gms.Expression
	read   bool
	rows   []gms.Row
	orders map[string]*arranged
	held   int64 // charged, beside the rows themselves
}

var _ gms.RowIter = (*windowRows)(nil)

func (run *execution) buildWindows(
	ctx *gms.Context, b *rowexec.BaseBuilder, n *plan.Window, r gms.Row,
) (gms.RowIter, error) {
	child, err := b.Build(ctx, n.Child, r)
	if err != nil {
		return nil, err
	}
	return &windowRows{run: run, child: child, exprs: n.SelectExprs,
		orders: make(map[string]*arranged)}, nil
}

// Next implements gms.RowIter.
func (it *windowRows) Next(ctx *gms.Context) (gms.Row, error) {
	if !it.read {
		it.read = true
		if err := it.compute(ctx); err != nil {
			return nil, err
		}
	}
	if len(it.rows) == 0 {
		return nil, io.EOF
	}
	r := it.rows[0]
	it.rows = it.rows[1:]
	return r, nil
}

// Close implements gms.RowIter.
func (it *windowRows) Close(ctx *gms.Context) error {
	it.run.release(it.held)
	it.rows, it.orders, it.held = nil, nil, 0
	return it.child.Close(ctx)
}

func (it *windowRows) charge(n int64) error {
	it.held += n
	return it.run.charge(n)
}

// compute reads the rows and computes all that is selected.
func (it *windowRows) compute(ctx *gms.Context) error {
	var in []gms.Row
	for {
		r, err := it.child.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		in = append(in, r)
	}
	if err := it.charge(int64(len(in)) * cellSize * int64(len(it.exprs)+1)); err != nil {
		return err
	}
	out := make([]gms.Row, len(in))
	for i := range out {
		out[i] = make(gms.Row, len(it.exprs))
	}
	var last *arranged
	for col, e := range it.exprs {
		if a, ok := e.(*expression.Alias); ok {
			e = a.Child
		}
		var err error
		if w, ok := e.(*windowed); ok {
			last, err = it.over(ctx, w, in, func(row int, v any) { out[row][col] = v })
		} else {
			err = eachRow(ctx, len(in), func(i int) error {
				out[i][col], err = e.Eval(ctx, in[i])
				return err
			})
		}
		if err != nil {
			return err
		}
	}
	it.rows = out
	if last != nil {
		it.rows = make([]gms.Row, len(out))
		for i, row := range last.rows {
			it.rows[i] = out[row]
		}
	}
	return nil
}

const cellSize = 24 // bytes of a value in a row, without what it points to

// eachRow calls f for each of n rows, and looks at the context on the way.
func eachRow(ctx *gms.Context, n int, f func(i int) error) error {
	for i := range n {
		if i%checkEvery == 0 && fair.Yield(ctx) != nil {
			return ctx.Err()
		}
		if err := f(i); err != nil {
			return err
		}
	}
	return nil
}

// over computes a window function for all rows.
func (it *windowRows) over(
	ctx *gms.Context, w *windowed, in []gms.Row, set func(row int, v any),
) (*arranged, error) {
	by, err := it.arrange(ctx, w, in)
	if err != nil {
		return nil, err
	}
	fn := windowFunctions[w.name]
	for _, p := range by.partitions {
		part := &windowPart{ctx: ctx, it: it, w: w, by: by, at: p.from, p: p.Partition, in: in}
		part.set = func(i int, v any) error {
			set(by.rows[p.from+i], v)
			return nil
		}
		if err := fn.compute(part); err != nil {
			return nil, err
		}
		if by.err != nil {
			return nil, by.err
		}
	}
	return by, nil
}

// arranged is how one or more windows divide and order the rows.
type arranged struct {
	rows       []int // which rows stand where
	keys       [][]any
	types      []gms.Type
	desc       []bool // of each key; those of partitions ascend
	partitions []partition
	ctx        *gms.Context
	err        error // of a comparison
}

type partition struct {
	*window.Partition
	from int // where it begins in arranged.rows
}

// arrange returns the order of a window, which others may share.
func (it *windowRows) arrange(ctx *gms.Context, w *windowed, in []gms.Row) (*arranged, error) {
	exprs := w.order()
	if by := it.orders[w.by]; by != nil {
		return by, nil
	}
	by := &arranged{rows: make([]int, len(in)), keys: make([][]any, len(in)),
		desc: append(make([]bool, w.parts), w.desc...), ctx: ctx}
	it.orders[w.by] = by
	for _, e := range exprs {
		by.types = append(by.types, e.Type(ctx))
	}
	if err := it.charge(int64(len(in)) * cellSize * int64(len(exprs)+2)); err != nil {
		return nil, err
	}
	err := eachRow(ctx, len(in), func(i int) error {
		by.rows[i], by.keys[i] = i, make([]any, len(exprs))
		for k, e := range exprs {
			var err error
			if by.keys[i][k], err = e.Eval(ctx, in[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(by.rows, func(a, b int) int { return by.compare(a, b, 0, len(exprs)) })
	for start := 0; start < len(in); {
		from, end := start, start+1
		for end < len(in) && by.compare(by.rows[end-1], by.rows[end], 0, w.parts) == 0 {
			end++
		}
		p := &window.Partition{Len: end - from}
		p.Peers = func(i int) bool {
			return by.compare(by.rows[from+i], by.rows[from+i+1], w.parts, len(exprs)) == 0
		}
		by.partitions = append(by.partitions, partition{p, from})
		start = end
	}
	return by, by.err
}

// compare orders two rows by some of the keys. NULL comes before all else, in a
// descending order behind it.
func (by *arranged) compare(a, b, from, to int) int {
	for k := from; k < to; k++ {
		c := by.compareKeys(by.types[k], by.keys[a][k], by.keys[b][k])
		if c != 0 && by.desc[k] {
			return -c
		}
		if c != 0 {
			return c
		}
	}
	return 0
}

func (by *arranged) compareKeys(t gms.Type, a, b any) int {
	switch {
	case by.err != nil || a == nil && b == nil:
		return 0
	case a == nil:
		return -1
	case b == nil:
		return 1
	}
	c, err := t.Compare(by.ctx, a, b)
	if err != nil {
		by.err = err
	}
	return c
}
