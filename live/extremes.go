package live

import (
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// extremes keeps a result that consists of MIN and MAX over all matching rows, each of which an
// index provides. Unlike groups, it never reads the other rows: a change either improves an
// extreme, or removes it, and then one seek finds the next.
type extremes struct {
	values []value.Value // by cell
	stale  []bool
}

// keep implements keeper.
func (k *extremes) keep(
	ctx context.Context, g *glance, since clock.Seq, _ int,
) (entries []*entry, more bool, err error) {
	cells := g.query.Groups.Cells
	current := false
	if since > 0 {
		if current, err = k.update(ctx, g, since); err != nil {
			return nil, false, err
		}
	}
	if !current {
		k.values, k.stale = make([]value.Value, len(cells)), slices.Repeat([]bool{true}, len(cells))
	}
	e := &entry{row: make([]value.Value, len(cells))}
	for i, cell := range cells {
		if k.stale[i] {
			if err := k.seek(ctx, g, i); err != nil {
				return nil, false, err
			}
		}
		if v := k.values[i]; !v.IsNull() {
			e.row[i] = (&tally{n: 1, most: v}).value(cell)
		}
	}
	e.key = keyValues(g.query.Columns, e.row)
	return []*entry{e}, false, g.memory.Grow(e.size())
}

// seek finds the extreme of a cell.
func (k *extremes) seek(ctx context.Context, g *glance, i int) error {
	read := func(path *predicate.Path, budget int) (bool, error) {
		k.values[i], k.stale[i] = value.NullValue, false
		return g.matching(ctx, path, 1, budget,
			func(_ []byte, _ row.Record, vals []value.Value) (bool, error) {
				k.offer(g, i, vals)
				return !path.Sorted || k.values[i].IsNull(), nil
			})
	}
	return g.readBest(ctx, g.query.Groups.Extremes[i], 1, read)
}

// offer makes a row's value the extreme of a cell, unless that is beyond it.
func (k *extremes) offer(g *glance, i int, vals []value.Value) {
	cell := g.query.Groups.Cells[i]
	t := tally{most: k.values[i]}
	if v := vals[cell.From]; !v.IsNull() && t.rank(cell, v) {
		k.values[i], k.stale[i] = t.most, false
	}
}

// update applies the changes after since. It returns false if history lacks some, or has many.
func (k *extremes) update(ctx context.Context, g *glance, since clock.Seq) (ok bool, err error) {
	if ok, err := g.covers(since); err != nil || !ok {
		return false, err
	}
	changes := g.rows.Changes(ctx, g.view, g.user, since)
	defer func() { err = errors.Join(err, changes.Close()) }()
	im := g.images()
	for n := 1; changes.Next(); n++ {
		if n > g.hub.opts.ScanRows || n%ctxEvery == 0 && fair.Yield(ctx) != nil {
			return false, ctx.Err()
		}
		was, is, err := g.matchChange(changes, &im)
		if err != nil || im.hasRedactedAuthor(g.query.Table) {
			return false, err
		}
		for i, cell := range g.query.Groups.Cells {
			if was && !k.values[i].IsNull() && !im.before[cell.From].IsNull() &&
				value.Compare(im.before[cell.From], k.values[i]) == 0 {
				k.stale[i] = true
			}
			if is {
				k.offer(g, i, im.after)
			}
		}
	}
	return true, nil
}
