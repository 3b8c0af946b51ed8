package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// The leader of the system tables makes and restores all backups. It reads and writes the shards of
// other nodes as a statement does; see docs/adr/0071-backups-of-remote-shards.md.

func (b *Backups) allShards() []ident.ShardID { return b.DB.Layout().All() }

func (b *Backups) isRemote(s ident.ShardID) bool { return !b.Log.Holds(s) }

// retryIfMoved makes the error of a shard that has just left this node a retryable one.
func retryIfMoved(err error) error {
	if replica.IsElsewhere(err) && fault.Is(err, fault.Internal) {
		return fault.New(fault.TransactionConflict, "a shard has moved (%v); try again", err)
	}
	return err
}

// checkReach refuses shards of other nodes if the engine has no way to call them.
func (b *Backups) checkReach(shards ...ident.ShardID) error {
	i := slices.IndexFunc(shards, b.isRemote)
	if i < 0 || b.Remote.Enabled() {
		return nil
	}
	return fault.New(fault.Unsupported, "shard %d is not on this node, which can't call others; "+
		"run CLUSTER TRANSFER LEADER OF 0 TO a node that has the shards", shards[i])
}

// openView returns a view with all acknowledged writes of some shards. The caller releases it.
func (b *Backups) openView(ctx context.Context, shards ...ident.ShardID) (*store.View, error) {
	if err := b.checkReach(shards...); err != nil {
		return nil, err
	}
	if b.Remote != nil {
		return b.Remote.BulkView(ctx, shards...)
	}
	if !b.Alone {
		if err := b.Log.Barrier(ctx, shards...); err != nil {
			return nil, err
		}
	}
	return b.DB.View(), nil
}

// rowsIn returns the rows of a partition in a view.
func (b *Backups) rowsIn(v *store.View, p store.Partition) table.Table {
	if p.IsRemote() {
		return table.Table{Part: p, Cold: remoteshard.Cold(v, b.Tier)}
	}
	return table.Table{Part: p, Cold: b.Tier}
}

// onShard returns the system tables of a shard.
func (b *Backups) onShard(ctx context.Context, s ident.ShardID) remoteshard.Tables {
	return b.Remote.Tables(ctx, b.Tables, s)
}

// propose sends a command to its shard.
func (b *Backups) propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	return replica.Propose(ctx, b.onShard(ctx, c.Shard).Log, c)
}

// settled returns the state that a backup of a scope will have, with the seq of each shard in it.
func (b *Backups) settled(ctx context.Context, scope Scope) (
	v *store.View, to []clock.Seq, err error,
) {
	if err := b.mark(ctx, b.allShards()); err != nil {
		return nil, nil, err
	}
	if b.Alone {
		v = b.DB.View() // a single server splits a shard in one batch
	} else if v, err = b.cut(ctx, scope); err != nil {
		return nil, nil, err
	}
	for _, s := range v.Layout().All() {
		p, err := b.Machine.Partition(s)
		seq := clock.Seq(0)
		if err == nil {
			seq, err = apply.AppliedSeq(v, p)
		}
		if err != nil {
			v.Release()
			return nil, nil, err
		}
		to = append(to, seq)
	}
	return v, to, nil
}

// cutTime bounds the search for a consistent view. It exceeds the time in which a transaction whose
// coordinator has died is resolved.
const cutTime = 6 * replica.Patience

var cutPause = retry.Backoff{Min: time.Millisecond, Max: 50 * time.Millisecond}

// cut returns a view of a cluster's shards that has each transaction whole or not at all, and whose
// rows match its definitions. Each attempt opens all shards at once: if only those that lag were
// opened again, they would be ahead of the others, and under load that never ends.
func (b *Backups) cut(ctx context.Context, scope Scope) (*store.View, error) {
	var look *apply.Look
	var layout keyspace.Layout // of look
	deadline := time.Now().Add(cutTime)
	for attempt := 1; ; attempt++ {
		before, err := b.presentTables(ctx, scope)
		if err != nil {
			return nil, err
		}
		v, held, err := b.openPaused(ctx, scope)
		if err != nil {
			return nil, err
		}
		if layout != v.Layout() {
			layout = v.Layout()
			look = b.Machine.Look(layout.All()...)
		}
		ok, err := b.isConsistent(ctx, v, look, scope, before)
		if ok && held && err == nil {
			return v, nil
		}
		v.Release()
		if err != nil {
			return nil, err
		}
		if time.Now().After(deadline) {
			return nil, fault.New(fault.TransactionConflict, "for %s, a schema change, an election or a "+
				"transaction across shards was always in progress, or the nodes were too slow, so the "+
				"backup could not begin; try again", cutTime)
		}
		if err := retry.Sleep(ctx, cutPause.Delay(attempt)); err != nil {
			return nil, fault.From(err)
		}
	}
}

// openPaused is openAll while flows and topics wait. held is false if some may not have waited.
func (b *Backups) openPaused(ctx context.Context, scope Scope) (
	v *store.View, held bool, err error,
) {
	pauses, layout := b.Wiring.FlowPauses, b.DB.Layout()
	if scope.Owner != "" { // the backup has no positions
		pauses = nil
	}
	held, err = pauses.During(ctx, layout.All(), func() (err error) {
		v, err = b.openAll(ctx)
		return err
	})
	return v, err == nil && held && v.Layout() == layout, err
}

type tableSet = map[ident.TableID]*ddl.Table

// isConsistent reports whether a view is settled, and the scope's tables have not changed while it
// was opened. A shard that was read too early would lack the rows of a restored table or the
// entries of a new index, and one that was read too late would have rows of an unknown schema.
func (b *Backups) isConsistent(
	ctx context.Context, v *store.View, look *apply.Look, scope Scope, before tableSet,
) (bool, error) {
	if waits, err := look.Settled(v); err != nil || len(waits) > 0 {
		return false, err
	}
	inView, err := b.tablesIn(v, scope)
	if err != nil {
		return false, err
	}
	after, err := b.presentTables(ctx, scope)
	// After a split, another shard may have half of a transaction with the new one.
	return maps.Equal(before, inView) && maps.Equal(inView, after) && b.DB.Layout() == v.Layout(), err
}

func (b *Backups) presentTables(ctx context.Context, scope Scope) (tableSet, error) {
	if err := b.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return nil, err
	}
	v := b.DB.View()
	defer v.Release()
	return b.tablesIn(v, scope)
}

// tablesIn returns the tables of a scope. Equal pointers mean the same version of a definition.
func (b *Backups) tablesIn(v *store.View, scope Scope) (tableSet, error) {
	defs, err := b.definitions(v)
	maps.DeleteFunc(defs, func(_ ident.TableID, def *ddl.Table) bool { return !scope.has(def) })
	return defs, err
}

// mark makes all later seqs of the shards higher than the present time.
func (b *Backups) mark(ctx context.Context, shards []ident.ShardID) error {
	v, err := b.openView(ctx, shards...)
	if err != nil {
		return err
	}
	defer v.Release()
	now, errs := b.Clock.Now(), make([]error, len(shards))
	var wg sync.WaitGroup
	for i, s := range shards {
		wg.Go(func() {
			if errs[i] = b.startJournal(ctx, v, s); errs[i] != nil {
				return
			}
			out, err := b.propose(ctx, &command.Command{Shard: s, Clock: now})
			errs[i] = errors.Join(err, out.Err)
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// startJournal begins the journal of a shard that has none yet, which the next increment reads. A
// cluster with nodes of the release before does without.
func (b *Backups) startJournal(ctx context.Context, v *store.View, s ident.ShardID) error {
	j, err := b.Machine.Journal(s)
	if err != nil {
		return err
	}
	due, err := j.Due(v, 0)
	if err != nil || due == nil {
		return err
	}
	c := &command.Command{Shard: s, Clock: b.Clock.Now(), Journal: due}
	out, err := b.propose(ctx, c)
	return errors.Join(err, out.Err)
}
