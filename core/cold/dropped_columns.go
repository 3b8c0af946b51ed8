package cold

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/redact"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// DROP COLUMN only changes the definition, and COMPACT TABLE removes the values. It rewrites the
// segments that have such a column, and sets the column to NULL in hot rows, deleted rows and old
// versions. These keep their seq and schema version, so no query, live query or flow sees a change.

func isDropped(t *ddl.Table, id ident.ColumnID) bool {
	return !slices.ContainsFunc(t.Columns, func(c ddl.Column) bool { return c.ID == id })
}

// versionsWithDropped returns the schema versions that have a column which was dropped since.
func versionsWithDropped(t *ddl.Table) map[ident.SchemaVersion]bool {
	versions := make(map[ident.SchemaVersion]bool)
	for _, v := range t.Past {
		if slices.ContainsFunc(v.Columns, func(c ddl.Column) bool { return isDropped(t, c.ID) }) {
			versions[v.Number] = true
		}
	}
	return versions
}

// purgeHot removes the values of dropped columns from the records in a shard's store. It reports
// the records that have to keep them for now as Waiting.
func (u *Upkeep) purgeHot(ctx context.Context, p *job.Part, t *ddl.Table, part store.Partition,
	stale map[ident.SchemaVersion]bool,
) error {
	v := u.Tier.DB.View()
	defer v.Release()
	rules := rewrite{tier: u.Tier, def: t, view: v, table: table.Table{Part: part}}
	if err := rules.loadLimits(); err != nil {
		return err
	}
	out := redact.Writer{Log: p.Log, Clock: u.Tier.Clock, Shard: p.Shard, Table: t.ID}
	var done job.Done
	purge := func(key, val []byte) error {
		rec, err := row.ParseRecord(val)
		if err != nil || rec.Cold || !stale[rec.Schema] {
			return err
		}
		if changed, err := clearDropped(t, &rec); err != nil || !changed {
			return err
		}
		if rec.Seq >= rules.unsaved || !rules.movable(&rec) {
			done.Waiting++
			return nil
		}
		done.Rows++
		return out.Replace(ctx, key, rec)
	}
	for _, space := range []func() (lo, hi []byte){row.RowSpace, row.VersionSpace} {
		lo, hi := space()
		current := u.Tier.DB.View() // a row that has changed meanwhile is now among the versions
		err := out.Walk(ctx, current, part, store.Range{Lo: lo, Hi: hi}, purge)
		if current.Release(); err != nil {
			return err
		}
	}
	p.Tell(done)
	return nil
}

func clearDropped(t *ddl.Table, rec *row.Record) (changed bool, err error) {
	return redact.Record(t, rec, func(id ident.ColumnID, v value.Value) value.Value {
		if isDropped(t, id) {
			return value.NullValue
		}
		return v
	})
}

// finishPurge follows the rewrite of a shard's segments. It reports the rows that had to stay in
// segments with dropped columns as Waiting, and purges the store.
func (u *Upkeep) finishPurge(ctx context.Context, p *job.Part, t *ddl.Table, part store.Partition,
	stale map[ident.SchemaVersion]bool,
) error {
	var done job.Done
	v := u.Tier.DB.View()
	err := manifest.All(v, part, "", func(_ ident.UserID, e *manifest.Entry) error {
		if stale[e.Schema] {
			done.Waiting += int(e.Live)
		}
		return ctx.Err()
	})
	if v.Release(); err != nil {
		return err
	}
	p.Tell(done)
	return u.purgeHot(ctx, p, t, part, stale)
}
