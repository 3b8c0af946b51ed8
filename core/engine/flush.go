package engine

import (
	"context"
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// newDatabaseKeepRows is the default of flush.keep_rows in a new database.
const newDatabaseKeepRows = 200

// resolveKeepRows replaces a negative flush.Policy.KeepRows by the database's default, also in
// system.settings.
func (e *Engine) resolveKeepRows(ctx context.Context) error {
	if e.opts.Flush.KeepRows == 0 {
		return nil
	}
	var rows int
	err := system.Retry(ctx, func() (err error) {
		rows, err = e.defaultKeepRows(ctx)
		return err
	})
	if err != nil || e.opts.Flush.KeepRows > 0 {
		return err
	}
	e.opts.Flush.KeepRows = rows
	e.showSetting("flush.keep_rows", rows)
	return nil
}

// showSetting makes system.settings show the value in use. Call it before openStatements.
func (e *Engine) showSetting(name string, inUse int) {
	configured := e.opts.Settings
	if configured == nil {
		return
	}
	e.opts.Settings = func() [][]value.Value {
		settings := slices.Clone(configured())
		for i, s := range settings {
			if s[0].Str() == name {
				settings[i] = slices.Clone(s)
				settings[i][1] = value.NewText(strconv.Itoa(inUse))
			}
		}
		return settings
	}
}

// defaultKeepRows returns the database's default, and stores one if it has never had a table. The
// default is in the system shard, so a node that joins an old cluster does not count as new.
func (e *Engine) defaultKeepRows(ctx context.Context) (rows int, err error) {
	const name = "keep_rows"
	counters := catalog.KeptByName("counters")
	v := e.db.View()
	defer v.Release()
	if seq, err := counters.Get(e.db, v, name, &rows); err != nil || seq != 0 {
		return rows, err
	}
	if next, _, err := catalog.NextTableID(e.db, v); err != nil || next != catalog.FirstTableID {
		return 0, err
	}
	return newDatabaseKeepRows, e.tables.Put(ctx, counters, name, newDatabaseKeepRows, 0)
}

// storageOfJob implements job.Options.StorageOf.
func (e *Engine) storageOfJob(kind string, table ident.TableID) ident.StorageID {
	t, ok := e.catalog.Snapshot().TableByID(table)
	switch {
	case !ok || !slices.Contains(cold.Writers, kind):
		return ""
	case t.UserStorage:
		return "*" // the users' storages count as one
	case t.Storage == ident.LocalStorage:
		return ""
	}
	return t.Storage
}
