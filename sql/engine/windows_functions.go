package engine

import (
	"math"

	gms "github.com/dolthub/go-mysql-server/sql"
	"github.com/dolthub/go-mysql-server/sql/expression/function"
	"github.com/dolthub/go-mysql-server/sql/types"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/window"
)

// windowFunc is a function that can stand before OVER.
type windowFunc struct {
	min, max int  // arguments
	filled   bool // is never NULL
	typ      func(ctx *gms.Context, name string, args []gms.Expression) gms.Type
	compute  func(p *windowPart) error
}

// windowFunctions are the functions that can stand before OVER.
var windowFunctions map[string]windowFunc

func init() { // it is asked for types by the functions that it holds
	rank := func(typ gms.Type, compute func(p *windowPart) error) windowFunc {
		return windowFunc{filled: true, typ: always(typ), compute: compute}
	}
	first := windowFunc{min: 1, max: 1, typ: ofFirst, compute: pick(firstOf)}
	last := windowFunc{min: 1, max: 1, typ: ofFirst, compute: pick(lastOf)}
	sum := windowFunc{min: 1, max: 1, typ: ofTotal, compute: overTotals}
	extreme := windowFunc{min: 1, max: 1, typ: ofFirst, compute: overExtremes}
	shifted := windowFunc{min: 1, max: 3, typ: ofShifted, compute: overShifted}
	spread := windowFunc{min: 1, max: 1, typ: always(types.Float64), compute: overSpreads}
	collected := windowFunc{min: 1, max: 1, typ: ofLibrary, compute: overLibrary}
	pairs := collected
	pairs.min, pairs.max = 2, 2
	windowFunctions = map[string]windowFunc{
		"row_number":   rank(types.Int64, overPlaces),
		"rank":         rank(types.Uint64, overRanks),
		"dense_rank":   rank(types.Uint64, overDenseRanks),
		"percent_rank": rank(types.Float64, overPercentRanks),
		"cume_dist":    rank(types.Float64, overCumeDists),
		"ntile":        {min: 1, max: 1, typ: always(types.Float64), compute: overTiles},
		"lag":          shifted, "lead": shifted,
		"first_value": first, "first": first, "any_value": first,
		"last_value": last, "last": last,
		"nth_value": {min: 2, max: 2, typ: ofFirst, compute: overNth},
		"count":     {min: 1, max: 1, filled: true, typ: always(types.Int64), compute: overCounts},
		"sum":       sum, "avg": sum, "min": extreme, "max": extreme,
		"std": spread, "stddev": spread, "stddev_pop": spread, "stddev_samp": spread,
		"variance": spread, "var_pop": spread, "var_samp": spread,
		"bit_and": collected, "bit_or": collected, "bit_xor": collected,
		"json_arrayagg": collected, "json_objectagg": pairs,
	}
}

func always(t gms.Type) func(*gms.Context, string, []gms.Expression) gms.Type {
	return func(*gms.Context, string, []gms.Expression) gms.Type { return t }
}

func ofFirst(ctx *gms.Context, _ string, args []gms.Expression) gms.Type {
	return args[0].Type(ctx)
}

func ofTotal(ctx *gms.Context, name string, args []gms.Expression) gms.Type {
	return (&total{child: args[0], mean: name == "avg"}).Type(ctx)
}

// ofShifted is the type of LAG and LEAD, which hold their default too.
func ofShifted(ctx *gms.Context, _ string, args []gms.Expression) gms.Type {
	t := args[0].Type(ctx)
	if len(args) < 3 || types.IsNull(ctx, args[2]) {
		return t
	}
	return types.GeneralizeTypes(t, args[2].Type(ctx))
}

func overPlaces(p *windowPart) error {
	return p.each(func(i int) (any, error) { return int64(i + 1), nil })
}

func overRanks(p *windowPart) error {
	return p.each(func(i int) (any, error) { return uint64(p.p.Rank(i)), nil })
}

func overDenseRanks(p *windowPart) error {
	ranks := p.p.DenseRanks()
	return p.each(func(i int) (any, error) { return uint64(ranks[i]), nil })
}

func overPercentRanks(p *windowPart) error {
	return p.each(func(i int) (any, error) { return p.p.PercentRank(i), nil })
}

func overCumeDists(p *windowPart) error {
	return p.each(func(i int) (any, error) { return p.p.CumeDist(i), nil })
}

func overTiles(p *windowPart) error {
	n, null, err := p.count(0, 0, 1)
	if err != nil {
		return err
	}
	return p.each(func(i int) (any, error) {
		if null {
			return nil, nil
		}
		return float64(p.p.Tile(i, n)), nil
	})
}

// count returns an argument that counts rows, and is least or more.
func (p *windowPart) count(arg, i int, least int64) (n int64, null bool, err error) {
	v, err := p.eval(arg, i)
	if v == nil || err != nil {
		return 0, true, err
	}
	whole, _, err := types.Int64.Convert(p.ctx, v)
	if err != nil {
		return 0, false, err
	}
	n, ok := whole.(int64)
	if !ok || n < least {
		return 0, false, fault.New(fault.InvalidSQL,
			"the count argument of %s must be an integer of at least %d, not %v",
			p.w.name, least, v)
	}
	return n, false, nil
}

// overShifted is LAG and LEAD.
func overShifted(p *windowPart) error {
	t := p.w.Type(p.ctx)
	return p.each(func(i int) (any, error) {
		n, null := int64(1), false
		if p.w.args > 1 {
			var err error
			if n, null, err = p.count(1, i, 0); err != nil || null {
				return nil, err
			}
		}
		n = min(n, int64(p.p.Len))
		if p.w.name == "lag" {
			n = -n
		}
		at, arg := i+int(n), 0
		if at < 0 || at >= p.p.Len {
			if p.w.args < 3 {
				return nil, nil
			}
			at, arg = i, 2
		}
		v, err := p.eval(arg, at)
		if v == nil || err != nil || p.w.args < 3 {
			return v, err
		}
		v, _, err = t.Convert(p.ctx, v)
		return v, err
	})
}

func firstOf(s window.Span) int { return s.Start }

func lastOf(s window.Span) int { return s.End - 1 }

// pick computes a function whose value is that of one row of the frame.
func pick(which func(window.Span) int) func(*windowPart) error {
	return func(p *windowPart) error {
		spans, err := p.spans()
		if err != nil {
			return err
		}
		return p.each(func(i int) (any, error) { return p.within(spans[i], which(spans[i])) })
	}
}

// within returns the first argument for a row of a frame, NULL for others.
func (p *windowPart) within(s window.Span, at int) (any, error) {
	if at < s.Start || at >= s.End {
		return nil, nil
	}
	return p.eval(0, at)
}

func overNth(p *windowPart) error {
	spans, err := p.spans()
	if err != nil {
		return err
	}
	return p.each(func(i int) (any, error) {
		n, null, err := p.count(1, i, 1)
		if err != nil || null {
			return nil, err
		}
		return p.within(spans[i], spans[i].Start+int(min(n, int64(p.p.Len)+1))-1)
	})
}

// slide merges a value of each row over the frames.
func slide[T any](
	p *windowPart, read func(v any) (T, error), merge func(a, b T) (T, error),
	result func(T) (any, error),
) error {
	spans, err := p.spans()
	if err != nil {
		return err
	}
	values, err := p.values()
	if err != nil {
		return err
	}
	items := make([]T, len(values))
	for i, v := range values {
		if v == nil {
			continue
		}
		if items[i], err = read(v); err != nil {
			return err
		}
	}
	return window.Slide(spans, items, merge, func(i int, all T) error {
		if i%checkEvery == 0 && fair.Yield(p.ctx) != nil {
			return p.ctx.Err()
		}
		v, err := result(all)
		if err != nil {
			return err
		}
		return p.set(i, v)
	})
}

func overCounts(p *windowPart) error {
	return slide(p, func(any) (int64, error) { return 1, nil },
		func(a, b int64) (int64, error) { return a + b, nil },
		func(n int64) (any, error) { return n, nil })
}

// overExtremes is MIN and MAX.
func overExtremes(p *windowPart) error {
	t := p.w.Type(p.ctx)
	return slide(p, func(v any) (any, error) { return v, nil }, func(a, b any) (any, error) {
		if a == nil || b == nil {
			if a == nil {
				a = b
			}
			return a, nil
		}
		c, err := t.Compare(p.ctx, a, b)
		if c != 0 && (c < 0) != (p.w.name == "min") {
			a = b
		}
		return a, err
	}, func(v any) (any, error) { return v, nil })
}

// overTotals is SUM and AVG.
func overTotals(p *windowPart) error {
	none := newTally(p.w.exprs[0].Type(p.ctx), p.w.name == "avg")
	return slide(p, func(v any) (subtotal, error) {
		n, err := none.read(p.ctx, v)
		return subtotal{1, n}, err
	}, subtotal.plus, func(s subtotal) (any, error) {
		t := none
		err := t.add(s.sum)
		t.count = s.count
		if err != nil {
			return nil, err
		}
		return t.result()
	})
}

// moments are the figures of a variance: Chan, Golub and LeVeque, "Updating
// formulae and a pairwise algorithm for computing sample variances".
type moments struct{ count, mean, square float64 }

func (a moments) plus(b moments) (moments, error) {
	n := a.count + b.count
	if n == 0 {
		return a, nil
	}
	d := b.mean - a.mean
	return moments{n, a.mean + d*b.count/n, a.square + b.square + d*d*a.count*b.count/n}, nil
}

// overSpreads is the variances and standard deviations.
func overSpreads(p *windowPart) error {
	less, root := 0.0, false
	switch p.w.name {
	case "std", "stddev", "stddev_pop":
		root = true
	case "stddev_samp":
		less, root = 1, true
	case "var_samp":
		less = 1
	}
	doubles := newTally(types.Float64, false)
	return slide(p, func(v any) (moments, error) {
		x, err := doubles.read(p.ctx, v)
		f, _ := x.(float64)
		return moments{count: 1, mean: f}, err
	}, moments.plus, func(m moments) (any, error) {
		if m.count <= less {
			return nil, nil
		}
		v := m.square / (m.count - less)
		if root {
			v = math.Sqrt(v)
		}
		return v, nil
	})
}

// collecting are the aggregates that the library computes, also over windows.
var collecting = func() map[string]gms.Function {
	out := make(map[string]gms.Function)
	for _, f := range function.BuiltIns {
		switch name := f.FunctionName(); name {
		case "bit_and", "bit_or", "bit_xor", "json_arrayagg", "json_objectagg":
			out[name] = f
		}
	}
	return out
}()

func ofLibrary(ctx *gms.Context, name string, args []gms.Expression) gms.Type {
	e, err := collecting[name].NewInstance(ctx, args)
	if err != nil {
		return types.JSON
	}
	return e.Type(ctx)
}

// overLibrary has the library aggregate each frame. One that only grows is gone
// on with.
func overLibrary(p *windowPart) error {
	spans, err := p.spans()
	if err != nil {
		return err
	}
	e, err := collecting[p.w.name].NewInstance(p.ctx, p.w.call())
	if err != nil {
		return err
	}
	of, ok := e.(gms.Aggregation)
	if !ok {
		return fault.New(fault.Internal, "%s is not an aggregate function", p.w.name)
	}
	var buf gms.AggregationBuffer
	var done window.Span
	return p.each(func(i int) (any, error) {
		if buf == nil || spans[i].Start != done.Start {
			if buf, err = of.NewBuffer(p.ctx); err != nil {
				return nil, err
			}
			done = window.Span{Start: spans[i].Start, End: spans[i].Start}
		}
		err := eachRow(p.ctx, spans[i].End-done.End, func(n int) error {
			return buf.Update(p.ctx, p.row(done.End+n))
		})
		if err != nil {
			return nil, err
		}
		done.End = max(done.End, spans[i].End)
		v, err := buf.Eval(p.ctx)
		if err != nil {
			return nil, err
		}
		return v, p.it.charge(rowSize(gms.Row{v}))
	})
}
