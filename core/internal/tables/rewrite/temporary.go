package rewrite

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// CopyTemporary converts the rows of a temporary table to those of its rewrite's target, and passes
// them to add in the order of their keys. It returns a [*Misfit] for a row that does not fit.
func (r *Rewriter) CopyTemporary(
	ctx context.Context, t *ddl.Table, rows *writeset.Set, add func(writeset.Write) error,
) error {
	c, err := newConverter(r, t)
	if err != nil {
		return err
	}
	from, to := t.Schema(), c.target.Schema()
	last := max(c.target.CounterStart, 1) - 1
	number := func() (uint64, error) {
		last++
		return last, nil
	}
	for _, w := range rows.Range(t.ID, "", nil, nil) {
		if err := cmp.Or(fair.Yield(ctx), ctx.Err()); err != nil {
			return err
		}
		if w.Op == 0 {
			continue
		}
		err := from.Decode(row.Record{Schema: t.Version, Codec: t.Codec, Payload: w.Payload}, c.old)
		if err != nil {
			return err
		}
		vals, err := c.row(ctx, nil, "", c.old, number)
		if err == nil {
			err = r.checkKeySize(c.target, w.PK, c.target.KeyOf(vals))
		}
		if m, ok := err.(*Misfit); ok {
			m.Key = keyText(t, c.old)
		}
		if err != nil {
			return err
		}
		copied, err := insertOf(c.target, to, vals)
		if err == nil {
			err = add(copied)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func insertOf(t *ddl.Table, schema *row.Schema, vals []value.Value) (w writeset.Write, err error) {
	w = writeset.Write{Table: t, Op: row.Insert, PK: t.KeyOf(vals)}
	if i := t.Counter(); i >= 0 {
		w.Keys = &writeset.Keys{Count: ddl.CountOf(vals[i])}
	}
	if w.Payload, err = schema.Encode(vals); err == nil {
		w.Entries, err = t.Entries(vals)
	}
	return w, err
}
