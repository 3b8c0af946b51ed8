package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/flush"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/rowuse"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// The defaults of flush.keep_rows and flush.idle_time in a new database.
const (
	newDatabaseKeepRows = 200
	newDatabaseIdleTime = 7 * 24 * time.Hour
)

// resolveFlushDefaults replaces the negative fields of the flush policy by the database's defaults,
// also in system.settings.
func (e *Engine) resolveFlushDefaults(ctx context.Context) error {
	p := &e.opts.Flush
	if *p == (flush.Policy{}) {
		return nil
	}
	var rows, seconds int
	err := system.Retry(ctx, func() (err error) {
		if rows, err = e.flushDefault(ctx, "keep_rows", newDatabaseKeepRows); err != nil {
			return err
		}
		if upgrade.Release06.IsStored(e.db) {
			seconds, err = e.flushDefault(ctx, "idle_seconds", int(newDatabaseIdleTime.Seconds()))
		}
		return err
	})
	if p.KeepRows < 0 {
		p.KeepRows = rows
	}
	if p.IdleTime < 0 {
		p.IdleTime = time.Duration(seconds) * time.Second
	}
	e.showSetting("flush.keep_rows", p.KeepRows)
	e.showSetting("flush.idle_time", p.IdleTime)
	return err
}

// showSetting makes system.settings show the value in use. Call it before openStatements.
func (e *Engine) showSetting(name string, inUse any) {
	configured := e.opts.Settings
	if configured == nil {
		return
	}
	e.opts.Settings = func() [][]value.Value {
		settings := slices.Clone(configured())
		for i, s := range settings {
			if s[0].Str() == name {
				settings[i] = slices.Clone(s)
				settings[i][1] = value.NewText(fmt.Sprint(inUse))
			}
		}
		return settings
	}
}

// flushDefault returns a default of the database, or 0. It stores one if the database has never had
// a table. The default is in the system shard, so a node that joins an old cluster does not count
// as new.
func (e *Engine) flushDefault(ctx context.Context, name string, ifNew int) (n int, err error) {
	counters := catalog.KeptByName("counters")
	v := e.db.View()
	defer v.Release()
	if seq, err := counters.Get(e.db, v, name, &n); err != nil || seq != 0 {
		return n, err
	}
	if next, _, err := catalog.NextTableID(e.db, v); err != nil || next != catalog.FirstTableID {
		return 0, err
	}
	return ifNew, e.tables.Put(ctx, counters, name, ifNew, 0)
}

// trackRowUse records the reads of rows if flushes go by them. It saves them regularly and at the
// end, in the format of docs/format/shard.md.
func (e *Engine) trackRowUse() error {
	idleTime, reads, key := e.opts.Flush.IdleTime, e.cold.RowUse(), []byte("reads")
	if idleTime == 0 {
		return nil
	}
	node, err := e.db.CreatePartition(keyspace.Node)
	if err != nil {
		return err
	}
	v := e.db.View()
	defer v.Release()
	stored, _, err := v.Get(node, key)
	if err != nil {
		return err
	}
	reads.Start(e.opts.Now)
	reads.Merge(stored)
	e.loops = append(e.loops, func(ctx context.Context) {
		for ctx.Err() == nil {
			_ = retry.Sleep(ctx, min(max(idleTime/32, time.Second), time.Hour)) // then save once more
			if !reads.Changed() {
				continue
			}
			var b store.Batch
			b.Put(node, key, reads.Encode("", e.opts.Now().Add(-idleTime)))
			if err := e.db.Commit(&b, true); err != nil {
				e.opts.Logger.Warn("could not save which rows are in use", "error", err)
			}
		}
	})
	return nil
}

// newReadCollector returns wiring.Flush.CollectReads.
func (e *Engine) newReadCollector() func(context.Context, keyspace.Name, time.Time) bool {
	const chunkBytes, patience = 256 << 10, 30 * time.Second
	type request struct {
		Partition keyspace.Name `json:"partition"`
		Since     time.Time     `json:"since"`
	}
	reads := e.cold.RowUse()
	ask := remote.New(e.nodes, "recent reads",
		func(_ context.Context, _ ident.ShardID, r request, emit func([]byte) error) error {
			for chunk := range slices.Chunk(reads.Encode(r.Partition, r.Since), chunkBytes) {
				if err := emit(chunk); err != nil {
					return err
				}
			}
			return nil
		})
	return func(ctx context.Context, partition keyspace.Name, since time.Time) bool {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		all := true
		for _, n := range e.Holders(ident.SystemShard) {
			if n.ID == e.log.Node() {
				continue
			}
			if !e.Answers(n.ID) {
				all = false
				continue
			}
			chunks, err := ask.On(ctx, n.ID, request{partition, since})
			if reads.Merge(slices.Concat(chunks...)); err != nil {
				e.opts.Logger.Warn("could not ask which rows are in use", "node", n.ID, "error", err)
				all = false
			}
		}
		return all
	}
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

// liveCold reads cold rows for live queries, and makes their reads count as use.
type liveCold struct{ *reading.Live }

// RowUse implements rowuse.Source.
func (c liveCold) RowUse() *rowuse.Tracker { return c.Cold.(rowuse.Source).RowUse() }
