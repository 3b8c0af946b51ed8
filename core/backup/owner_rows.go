package backup

import (
	"bytes"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/tabledef"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// rowSource returns the backup's next row in the order of the live table's keys, or nil at the end.
type rowSource func() (*rowImage, error)

func noRows() (*rowImage, error) { return nil, nil }

// backupRows returns the rows of scan, which reads the owner's rows in the hidden table.
func (d *tableDiff) backupRows(ctx context.Context, hidden table.Table, scan *table.Rows) (
	rowSource, error,
) {
	sameKeys := tabledef.SameKeys(d.source.was, d.live)
	next := func() (*rowImage, error) {
		for scan.Next() {
			if scan.Record().Deleted {
				continue
			}
			image, err := d.liveImage(ctx, scan.PK(), scan.Record())
			if err == nil && sameKeys && !bytes.Equal(image.pk, scan.PK()) {
				err = mismatch(d.live, "its primary key is generated differently")
			}
			return image, err
		}
		return nil, scan.Err()
	}
	if sameKeys {
		return next, nil
	}
	// The live table sorts its rows differently, for example by another collation.
	var keys []movedKey
	for {
		image, err := next()
		if err != nil {
			return nil, err
		}
		if image == nil {
			return d.sortedRows(ctx, hidden, keys), nil
		}
		keys = append(keys, movedKey{backup: bytes.Clone(scan.PK()), live: image.pk})
	}
}

// movedKey is a row's encoded primary key in the backup and in the live table.
type movedKey struct{ backup, live []byte }

// sortedRows returns the rows with the given keys, in the live table's order.
func (d *tableDiff) sortedRows(ctx context.Context, hidden table.Table, keys []movedKey) rowSource {
	slices.SortFunc(keys, func(a, b movedKey) int { return bytes.Compare(a.live, b.live) })
	return func() (*rowImage, error) {
		if len(keys) == 0 {
			return nil, nil
		}
		key := keys[0]
		if keys = keys[1:]; len(keys) > 0 && bytes.Equal(keys[0].live, key.live) {
			return nil, mismatch(d.live, "the rows with %s and %s now have the same primary key",
				d.source.was.KeyText(key.backup), d.source.was.KeyText(keys[0].backup))
		}
		rec, _, err := hidden.Get(ctx, d.view, d.Owner, key.backup) // the scan found it in this view
		if err != nil {
			return nil, err
		}
		return d.liveImage(ctx, key.backup, rec)
	}
}

// liveImage converts a record of the backup to a row of the live table, without index entries.
func (d *tableDiff) liveImage(ctx context.Context, pk []byte, rec row.Record) (*rowImage, error) {
	old, err := d.decode(d.source.is, rec)
	if err != nil {
		return nil, err
	}
	vals, err := d.convert(old)
	if err != nil {
		return nil, err
	}
	if err := d.fillIDs(ctx, vals); err != nil {
		return nil, err
	}
	if d.generates { // the columns may have been added or changed since
		if err := d.ComputeGenerated(ctx, d.live, vals); err != nil {
			return nil, fault.Wrap(fault.CodeOf(err), err,
				"the row with %s in the backup does not fit table %s",
				d.source.was.KeyText(pk), d.live.FullName())
		}
	}
	d.live.KeepEmbeddings(d.restamped, old, vals)
	return &rowImage{pk: d.live.KeyOf(vals), seq: rec.Seq, vals: vals}, nil
}

// fillIDs sets the idColumns of a row. One that still exists keeps its ids, since others may have
// stored them, and any other gets new ones.
func (d *tableDiff) fillIDs(ctx context.Context, vals []value.Value) error {
	if len(d.idColumns) == 0 {
		return nil
	}
	env := result.Env{Gen: d.Gen}
	for _, i := range d.idColumns {
		c := &d.live.Columns[i]
		id, err := env.Generate(c.Default.Func)
		if err == nil {
			vals[i], err = c.Assign(id)
		}
		if err != nil {
			return err
		}
	}
	if d.generates { // the key may need them
		if err := d.ComputeGenerated(ctx, d.live, vals); err != nil {
			return err
		}
	}
	present, err := d.presentRow(ctx, d.live.KeyOf(vals))
	for _, i := range d.idColumns {
		if present != nil {
			vals[i] = present[i]
		}
	}
	return err
}

// presentRow returns the owner's live row with a key, or nil if there is none or it is lost.
func (d *tableDiff) presentRow(ctx context.Context, pk []byte) ([]value.Value, error) {
	part, ok := d.view.Partition(d.live.Partition(d.shard))
	if !ok {
		return nil, nil // run reports it
	}
	rows := d.rowsIn(d.view, part)
	rec, found, err := rows.Peek(d.view, d.Owner, pk)
	if err != nil || !found || rec.Deleted || rec.Cold && d.damaged[rec.Place().Segment] {
		return nil, err
	}
	if rec, _, err = rows.Get(ctx, d.view, d.Owner, pk); err != nil {
		return nil, err
	}
	return d.decode(d.live, rec)
}
