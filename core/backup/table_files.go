package backup

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/statement/schema"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A DROP or TRUNCATE leaves files alone, but nothing keeps them from being deleted afterwards. So
// RESTORE TABLE inserts the missing rows of user_files, as RESTORE USER would. It does that after
// the table is visible: its rows then protect their files, and a refused restore adds none.

// restoreReferredFiles restores the deleted files that the rows of the restored table refer to.
func (r *restoring) restoreReferredFiles(ctx context.Context) error {
	t := r.destination(&r.Restore)
	if t == nil || !t.Refers() {
		return nil
	}
	files, err := r.backedUpTable(t.Namespace, ddl.FilesTable)
	if files == nil || !files.ListsFiles() {
		return err
	}
	was := []*ddl.Table{files}
	is, err := r.hiddenCopies(was)
	if err != nil {
		return err
	}
	return r.Adopt(ctx, &schema.Adoption{Tables: is, Hidden: true,
		Fill: func(ctx context.Context) error {
			f := r.filling(ctx, was, is)
			if err := r.fillWithoutErased(ctx, f); err != nil {
				return err
			}
			rb, source := r.newRollback(), f.tables[files.ID]
			rb.fill = f
			err := f.eachShard(source, func(in filledShard) error {
				return in.eachOwner(func(owner ident.UserID) error {
					r.Owner, rb.shard, rb.staged = owner, in.shard, nil
					clear(rb.intact)
					err := system.Retry(ctx, func() error { return rb.restoreFilesOf(ctx, t, source) })
					if err != nil {
						err = errors.Join(err, rb.releaseContents(ctx))
					}
					return err
				})
			})
			if rb.noteLostFiles(); rb.written > 0 {
				r.notef("deleted files that its rows refer to were restored too (%d in total)", rb.written)
			}
			if rb.missingGroups > 0 {
				r.notef("warning: the files of missing groups (%d in total) were not restored; create the "+
					"groups, then run RESTORE USER for each", rb.missingGroups)
			}
			return err
		}})
}

// referredFiles returns the ids in the FILE columns of the owner's rows in t.
func (d *tableDiff) referredFiles(ctx context.Context, t *ddl.Table) (_ []string, err error) {
	part, err := restoredPartition(d.view, t, d.shard)
	if err != nil {
		return nil, err
	}
	rows := d.rowsIn(d.view, part).Scan(ctx, d.view, d.Owner, table.Span{})
	defer func() { err = errors.Join(err, rows.Close()) }()
	ids := make(map[string]bool)
	for rows.Next() {
		if rows.Record().Deleted {
			continue
		}
		vals, err := d.decode(t, rows.Record())
		if err != nil {
			return nil, err
		}
		for i, id := range vals {
			if t.Columns[i].Type.File && !id.IsNull() {
				ids[id.Str()] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(ids)), rows.Err()
}

// restoreFilesOf restores one owner's missing files from source, the backup's user_files.
func (r *rollback) restoreFilesOf(ctx context.Context, t *ddl.Table, source *target) error {
	if err := r.createFileTables(ctx); err != nil {
		return err
	}
	view, err := r.openView(ctx, r.shard)
	if err != nil {
		return err
	}
	defer view.Release()
	d := &tableDiff{rollback: r, cat: r.Catalog.Snapshot(), view: view,
		tablePair: &tablePair{live: r.tableNamed(t.Namespace, ddl.FilesTable)}, restamped: source.is}
	ids, err := d.referredFiles(ctx, t)
	if len(ids) == 0 || d.live == nil || err != nil {
		return err
	}
	if id, ok := r.Owner.Group(); ok {
		if g, err := (group.Reader{DB: r.DB}).Find(view, id); g == nil {
			r.missingGroups++
			return err
		}
	}
	if err := r.matchColumns(d.tablePair, source); err != nil {
		return err
	}
	b := r.newCommand(ctx)
	for _, id := range ids {
		if err := d.addMissingFile(ctx, b, id); err != nil {
			return err
		}
		if b.full() {
			if err := b.commit(ctx); err != nil {
				return err
			}
			b = r.newCommand(ctx)
		}
	}
	return b.commit(ctx)
}

// addMissingFile adds the backup's row of a file to a command, unless the file exists.
func (d *tableDiff) addMissingFile(ctx context.Context, b *commandBuilder, id string) error {
	live, err := restoredPartition(d.view, d.live, d.shard)
	hidden, failed := restoredPartition(d.view, d.source.is, d.shard)
	if err = errors.Join(err, failed); err != nil {
		return err
	}
	pk := value.AppendKey(nil, value.NewText(id))
	rec, found, err := table.Table{Part: live}.Peek(d.view, d.Owner, pk)
	if err != nil || found && !rec.Deleted {
		return err
	}
	rec, found, err = d.rowsIn(d.view, hidden).Get(ctx, d.view, d.Owner, pk)
	if err != nil || !found || rec.Deleted {
		return err
	}
	file, err := d.liveImage(ctx, pk, rec)
	if err != nil || file.vals[d.live.Column(ddl.FileSum)].IsNull() { // an unfinished upload
		return err
	}
	if ok, err := d.provideContent(ctx, d.live, file.vals); !ok {
		return err
	}
	if file.entries, err = d.live.Entries(file.vals); err != nil {
		return err
	}
	for _, e := range file.entries {
		_, taken, err := d.view.Get(live, e.Key(d.Owner, pk))
		if err == nil && taken { // another file has its path now
			name := file.vals[d.live.Column(ddl.FileName)].Str()
			file.vals[d.live.Column(ddl.FilePath)] = value.NewText("restored/" + id + "/" + name)
			file.entries, err = d.live.Entries(file.vals)
		}
		if err != nil {
			return err
		}
	}
	if err := b.add(&rowChange{table: d.live, next: file}, false); err != nil {
		return err
	}
	return b.putDocument(catalog.KeptUploads.Of(d.Owner), commit.HeldPrefix+id, struct{}{})
}
