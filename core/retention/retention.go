// Package retention removes old history, deleted rows, expired stream rows, journals and audit
// entries. Each node does so for the shards that it leads. The package starts no goroutine;
// core/engine says how often it is called.
package retention

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// Keeper removes what is old. It is safe for concurrent use.
type Keeper struct {
	DB      *store.DB
	Catalog *catalog.Catalog
	Machine *apply.Machine
	Log     replica.Log
	Alone   bool // Deprecated: it is ignored.
	Clock   *clock.Clock
	Now     func() time.Time
	Guard   *timeguard.Guard // may be nil
	Audit   *audit.Log

	// How long changes, deleted rows and the audit log are kept. Tables may say more of
	// deleted rows.
	History, Deleted, AuditLog time.Duration
	// Needed returns the seq from which backups need the history, counting only those that were
	// taken after a time. It may be nil.
	Needed func(since time.Time) (clock.Seq, error)

	queues trimQueues
}

// trimChunk is how much one command removes, so that writes wait for a chunk at most.
const trimChunk = 250

// Purge removes what a shard keeps of a table's deleted rows beyond their retention.
func (k *Keeper) Purge(ctx context.Context, t *ddl.Table, s ident.ShardID) error {
	below, err := k.historyBelow()
	if err != nil {
		return err
	}
	return k.trim(ctx, t, s, k.trimOf(t, below))
}

// TrimAudit removes rows of system.audit_log that are older than the retention, on the shards
// that this node leads.
func (k *Keeper) TrimAudit(ctx context.Context) error {
	before := k.Guard.Settled(k.Now()).Add(-k.AuditLog)
	for _, s := range slices.Insert(k.DB.Layout().Users(), 0, ident.SystemShard) {
		if !replica.Leads(k.Log, s) {
			continue // who leads it trims it
		}
		if _, err := k.Audit.Trim(ctx, s, before); err != nil {
			return err
		}
	}
	return nil
}

// TrimHistory removes changes and overwritten versions that are older than the
// retention, in all tables, deleted rows that are older than theirs, and what journals
// have of that time. Cursors from before are answered by a resync afterwards.
func (k *Keeper) TrimHistory(ctx context.Context) error {
	k.queues.expire(k.Clock.Time())
	below, err := k.historyBelow()
	if err != nil {
		return err
	}
	for _, t := range k.Catalog.Snapshot().All() {
		if t.State != ddl.Ready || t.Kind == ddl.StreamTable {
			continue
		}
		if err := k.trimTable(ctx, t, t.ShardsIn(k.DB.Layout()), below); err != nil {
			return err
		}
	}
	var all []ident.ShardID
	for s := ident.SystemShard; s <= k.DB.Layout().Last(); s++ {
		all = append(all, s)
	}
	for _, kept := range catalog.AllKept() {
		if err := k.trimTable(ctx, kept.Table(), all, below); err != nil {
			return err
		}
	}
	return k.keepJournals(ctx, below)
}

// historyBelow returns the seq below which history can be removed. It stays up to a quarter longer
// than its retention for the next backup, since nightly ones end more than a day after the last.
func (k *Keeper) historyBelow() (clock.Seq, error) {
	expired := k.olderThan(k.History)
	if k.Needed == nil {
		return clock.SeqAt(expired), nil
	}
	needed, err := k.Needed(expired.Add(-k.History / 4))
	return min(needed, clock.SeqAt(expired)), err
}

// EvictExpired removes the rows of stream tables that have expired, and their
// history: nobody sees them any more.
// Cursors from before are answered by a resync afterwards. Live queries are told of the rows.
func (k *Keeper) EvictExpired(ctx context.Context) error {
	return k.evict(ctx, func(ttl time.Duration) clock.Seq {
		return clock.ExpiredBelow(k.olderThan(ttl).Add(ttl), ttl)
	})
}

// EvictHidden is EvictExpired for an erasure, which does not wait after a step of the clock.
func (k *Keeper) EvictHidden(ctx context.Context) error {
	return k.evict(ctx, func(ttl time.Duration) clock.Seq {
		return k.Guard.ExpiredBelow(k.Clock.Time(), ttl)
	})
}

// olderThan returns the commit time before which data is certainly older than age.
func (k *Keeper) olderThan(age time.Duration) time.Time {
	return k.Guard.RemovableBefore(k.Clock.Time(), age)
}

func (k *Keeper) evict(ctx context.Context, below func(ttl time.Duration) clock.Seq) error {
	for _, t := range k.Catalog.Snapshot().All() {
		if t.State != ddl.Ready || t.Kind != ddl.StreamTable {
			continue
		}
		if err := k.trimTable(ctx, t, t.ShardsIn(k.DB.Layout()), below(t.TTL)); err != nil {
			return err
		}
	}
	return nil
}

// trimTable trims what shards have of a table, which may be nothing.
func (k *Keeper) trimTable(
	ctx context.Context, t *ddl.Table, shards []ident.ShardID, below clock.Seq,
) error {
	what := k.trimOf(t, below)
	for _, s := range shards {
		if !replica.Leads(k.Log, s) {
			continue // who leads it trims it
		}
		if err := k.trim(ctx, t, s, what); err != nil {
			return err
		}
	}
	return nil
}

func (k *Keeper) trimOf(t *ddl.Table, below clock.Seq) command.Trim {
	if t.History > 0 {
		below = min(below, clock.SeqAt(k.olderThan(t.History)))
	}
	return command.Trim{Table: t.ID, Below: below, Keep: k.keepDeleted(t), Limit: trimChunk}
}

// keepDeleted returns the seq from which on deleted rows of a table are kept; 0
// keeps none beyond their history.
func (k *Keeper) keepDeleted(t *ddl.Table) clock.Seq {
	if !t.HasColdTier() {
		return 0
	}
	retention := t.DeletedRetention
	if retention == 0 {
		retention = k.Deleted
	}
	return clock.SeqAt(k.olderThan(retention))
}
