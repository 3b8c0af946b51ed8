package engine

import (
	"slices"
	"strings"

	gms "github.com/dolthub/go-mysql-server/sql"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// gatherBuffer is a gathering over one group.
type gatherBuffer struct {
	*gathered
	run   *execution
	seen  *rowKeys // nil where all count
	count int64
	texts []string
	by    arranged // the keys of the texts
	held  int64
}

// NewBuffer implements gms.Aggregation.
func (a *gathered) NewBuffer(ctx *gms.Context) (gms.AggregationBuffer, error) {
	b := &gatherBuffer{gathered: a, run: of(ctx), by: arranged{desc: a.desc}}
	if b.run == nil {
		return nil, fault.New(fault.Internal, "%s was evaluated outside a session", a)
	}
	if a.distinct > 0 {
		b.seen = newRowKeys(b.run)
	}
	for _, e := range a.exprs[a.args:] {
		b.by.types = append(b.by.types, e.Type(ctx))
	}
	return b, nil
}

// Update implements gms.AggregationBuffer. A row with a NULL does not count.
func (b *gatherBuffer) Update(ctx *gms.Context, r gms.Row) error {
	vals := make(gms.Row, len(b.exprs))
	for i, e := range b.exprs {
		var err error
		if vals[i], err = e.Eval(ctx, r); err != nil || i < b.args && vals[i] == nil {
			return err
		}
	}
	if b.seen != nil {
		if n, err := b.seen.add(ctx, vals[b.args-b.distinct:b.args]); err != nil || n > 0 {
			return err
		}
	}
	b.count++
	if !b.joins {
		return nil
	}
	text, _, err := gms.Unwrap[string](ctx, vals[0])
	if err != nil {
		return err
	}
	b.texts = append(b.texts, text)
	b.by.keys = append(b.by.keys, vals[b.args:])
	size := rowSize(vals)
	b.held += size
	return b.run.charge(size)
}

// Eval implements gms.AggregationBuffer.
func (b *gatherBuffer) Eval(ctx *gms.Context) (any, error) {
	switch {
	case !b.joins:
		return b.count, nil
	case b.count == 0:
		return nil, nil
	}
	size := len(b.between) * (len(b.texts) - 1)
	order := make([]int, len(b.texts))
	for i, t := range b.texts {
		order[i] = i
		size += len(t)
	}
	if most := b.run.engine.opts.MaxStringBytes; size > most {
		return nil, fault.New(fault.ResultTooLarge,
			"the result of GROUP_CONCAT is %d bytes long, but the limit is %d; narrow the WHERE "+
				"clause or group by more columns", size, most)
	}
	if err := chargeBuilt(ctx, b.gathered, int64(size)); err != nil {
		return nil, err
	}
	b.by.ctx = ctx
	slices.SortStableFunc(order, func(x, y int) int { return b.by.compare(x, y, 0, len(b.desc)) })
	var out strings.Builder
	out.Grow(size)
	for i, at := range order {
		if i > 0 {
			out.WriteString(b.between)
		}
		out.WriteString(b.texts[at])
	}
	return out.String(), b.by.err
}

// Dispose implements gms.Disposable.
func (b *gatherBuffer) Dispose(*gms.Context) {
	if b.seen != nil {
		b.seen.release()
	}
	b.run.release(b.held)
	b.held, b.texts = 0, nil
}
