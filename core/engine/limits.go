package engine

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/creators"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// limitServices bound the costs that one caller can cause.
type limitServices struct {
	memory      *memory.Budget
	limits      *limit.Keeper // nil for none
	visitorRate *ratelimit.Buckets
	quotas      quotaState
}

// openLimits opens the limits on requests and the quotas.
func (e *Engine) openLimits(context.Context) (err error) {
	e.visitorRate = newVisitorRate(&e.opts)
	e.limits, err = limit.New(e.opts.UserLimits, func(ctx context.Context, id ident.UserID) (
		limit.Has, error,
	) {
		return e.owners.Has(ctx, id)
	}, e.opts.Now)
	e.openQuotas()
	return err
}

// CountRequest counts one request against UserLimits.Requests, or refuses it with
// RATE_LIMIT_EXCEEDED. Only the role user is limited. Execute and Subscribe call it; call it
// yourself before accepting an upload.
func (e *Engine) CountRequest(id Identity) error {
	if id.Role != ident.RoleUser {
		return nil
	}
	return e.limits.Ask(id.Caller)
}

// MemoryBudget returns the budget that the server's protocols charge for their buffers.
func (e *Engine) MemoryBudget() *memory.Budget { return e.memory }

// quotaState is what the engine holds for quotas.
type quotaState struct {
	ledgers atomic.Pointer[quota.Ledgers] // nil until openQuotas; the log publishes before that
	index   creators.Index
	tables  atomic.Pointer[tableSet]
}

// shardReplaced is called when a shard's data has changed without published changes.
func (q *quotaState) shardReplaced() {
	q.index.Invalidate()
	if l := q.ledgers.Load(); l != nil {
		l.Rows.InvalidateAll()
	}
}

// tableSet identifies the tables of a catalogue snapshot.
type tableSet struct {
	snapshot *catalog.Snapshot
	hash     uint64
}

// sharedCountAge is how long a count is relied on in a cluster if observeGrowth can't follow it.
const sharedCountAge = 10 * time.Second

type publisher = func(ident.ShardID, clock.Seq, []live.Change)

// indexCreators returns a publisher that also keeps the index of the groups' creators up to date.
func (e *Engine) indexCreators(next publisher) publisher {
	x := &e.quotas.index
	x.Now = e.opts.Now
	x.Version = func() uint64 { return e.tablesVersion() + uint64(e.db.Layout().Count) }
	x.Dropped = func(creator ident.UserID) {
		if l := e.quotas.ledgers.Load(); l != nil && l.Payers != nil {
			l.Rows.Invalidate(creator)
			l.Files.Invalidate(creator)
		}
	}
	x.PayerChanged = func(group, creator ident.UserID) {
		if l := e.quotas.ledgers.Load(); l != nil && l.Payers != nil {
			l.Rows.PayerChanged(group, creator)
			l.Files.PayerChanged(group, creator)
		}
	}
	if l := e.opts.UserLimits; l.Groups == 0 && !l.ChargeGroups {
		// The index is not followed, so it is valid only for a moment. Another node may ask anyway.
		var calls atomic.Uint64
		x.Version = func() uint64 { return calls.Add(1) }
		return next
	}
	return func(s ident.ShardID, applied clock.Seq, changes []live.Change) {
		x.Publish(s, changes)
		next(s, applied, changes)
	}
}

// recordOverhead is more than the bytes that a row takes beside its owner, key and values.
const recordOverhead = 32

// observeGrowth returns a publisher that also tells the ledger of rows what every node writes. All
// replicas of a shard accept writes, and each could otherwise give out the same free space.
func (e *Engine) observeGrowth(next publisher) publisher {
	if !e.InCluster() {
		return next
	}
	return func(s ident.ShardID, applied clock.Seq, changes []live.Change) {
		next(s, applied, changes)
		l := e.quotas.ledgers.Load()
		if l == nil || l.Rows == nil {
			return
		}
		for i := range changes {
			c := &changes[i]
			if c.User == "" || c.New == nil || c.Op == row.Delete || c.Table < catalog.FirstTableID {
				continue
			}
			size := len(c.User) + len(c.PK) + len(c.New.Payload) + recordOverhead
			growth := quota.Amount{Bytes: int64(size)}
			if c.Op == row.Insert {
				growth.Rows, growth.Files = 1, 1 // the table may be that of the files
			} else if c.Old != nil && !c.Old.Thawed && !e.keepsOldVersion(c) {
				growth.Bytes = int64(max(len(c.New.Payload)-len(c.Old.Payload), 0))
			}
			l.Rows.Observe(c.User, growth)
		}
	}
}

// keepsOldVersion reports whether the row that a change has overwritten stays charged.
func (e *Engine) keepsOldVersion(c *live.Change) bool {
	t, ok := e.catalog.Snapshot().TableByID(c.Table)
	return ok && t.History > 0 && c.Op != row.Append
}

// openQuotas creates the ledgers of the quotas that are set.
func (e *Engine) openQuotas() {
	limits := e.opts.UserLimits
	created := creators.New(creators.Parts{
		Tables: e.tables, Accounts: e.accounts, Nodes: e.nodes, Index: &e.quotas.index,
	})
	l := quota.Ledgers{Indexes: limits.ChargeIndexes}
	o := quota.Options{Now: e.opts.Now, Version: e.tablesVersion}
	if limits.ChargeGroups {
		l.Payers, o.Payers = created, created
		// Without a limit on groups, their histories would have no bound.
		l.GroupHistory, o.GroupHistory = limits.Groups > 0, limits.Groups > 0
	}
	if e.InCluster() && (limits.ChargeGroups || limits.ChargeIndexes) {
		o.MaxAge = sharedCountAge
	} else {
		// With HISTORY, a change of a cold row adds its uncompressed size without a reservation.
		o.SeesGrowth = func() bool { return !e.KeepsHistory() }
	}

	o.Limits = quota.Amount{Rows: limits.Rows, Bytes: limits.Bytes, Files: limits.Files}
	o.Count = func(ctx context.Context, owner ident.UserID) (quota.Amount, error) {
		return e.owners.Amount(ctx, owner)
	}
	o.ChargeOnLeader = e.chargeRowsOnLeader()
	l.Rows = quota.New(o)

	if e.InCluster() { // observeGrowth follows only the rows
		o.SeesGrowth = nil
	}

	o.Limits = quota.Amount{FileBytes: e.opts.Files.Quota}
	o.Count = func(ctx context.Context, owner ident.UserID) (quota.Amount, error) {
		usage, err := e.files.Usage(ctx, owner)
		a := quota.Amount{FileBytes: usage.Total()}
		for _, size := range usage.Old {
			a.OldFileBytes += size
		}
		return a, err
	}
	l.Files = quota.New(o)

	o.Limits, o.Payers = quota.Amount{Groups: limits.Groups}, nil
	o.Count = func(ctx context.Context, user ident.UserID) (quota.Amount, error) {
		groups, err := created.Created(ctx, user)
		return quota.Amount{Groups: int64(len(groups))}, err
	}
	l.Groups = quota.New(o)

	e.quotas.ledgers.Store(&l)
}

// chargeRowsOnLeader returns quota.Options.ChargeOnLeader for the ledger of rows.
func (e *Engine) chargeRowsOnLeader() func(context.Context, ident.UserID, quota.Amount) error {
	type request struct {
		Owner  ident.UserID `json:"owner"`
		Change quota.Amount `json:"change"`
	}
	charge := remote.New(e.nodes, "charge quota", func(
		ctx context.Context, _ ident.ShardID, r request, _ func(struct{}) error,
	) error {
		return e.quotas.ledgers.Load().Rows.Charge(ctx, r.Owner, r.Change)
	})
	return func(ctx context.Context, owner ident.UserID, change quota.Amount) error {
		return charge.Each(ctx, []ident.ShardID{e.db.Layout().Of(owner)},
			request{owner, change}, func(ident.ShardID, struct{}) error { return nil })
	}
}

// tablesVersion returns a number that changes when a table is created, truncated, dropped or
// restored, or gains or loses an index. A truncated table gets a new id.
func (e *Engine) tablesVersion() uint64 {
	snapshot := e.catalog.Snapshot()
	if known := e.quotas.tables.Load(); known != nil && known.snapshot == snapshot {
		return known.hash
	}
	const prime = 1099511628211 // of the hash function FNV
	var hash uint64
	for _, t := range snapshot.All() {
		if t.State == ddl.Ready {
			hash = (hash ^ uint64(t.ID)) * prime
			for i := range t.Indexes {
				hash = (hash ^ uint64(t.Indexes[i].ID)) * prime
			}
		}
	}
	e.quotas.tables.Store(&tableSet{snapshot, hash})
	return hash
}
