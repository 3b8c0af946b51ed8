package model

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// A budget is a token bucket, stored as a document in its owner's shard. The shard's leader commits
// a charge before the model is called, so no crash or change of leader can lose one. If a charge is
// cut off, it may count twice, or without a call. A refusal writes nothing.
//
// The write is a command of its own and takes no locks of rows. It therefore works in a read-only
// transaction, and a rollback doesn't undo it.
//
// Taking calls in blocks would save writes, but a write takes much less time than a model, and
// each restart would cost users the rest of their blocks.

const (
	defaultCallsPerHour = 1000

	budgetName = "calls" // of each owner's document
	// maxMoves bounds how often a charge follows its owner to another shard.
	maxMoves = 5
	// sweepBatch is the number of documents that a sweep changes in one command.
	sweepBatch = 500
)

// usage is a document of catalog.KeptModelBudgets; see docs/format/model-budgets.md.
type usage struct {
	Calls float64   `json:"calls"` // that had not been refilled at the time At
	At    time.Time `json:"at"`
}

// refilled returns the usage at a later time. Under any limit, it is 0 after an hour.
func (u usage) refilled(now time.Time, limit int) usage {
	regained := max(now.Sub(u.At), 0).Hours() * float64(limit)
	return usage{Calls: max(min(u.Calls, float64(limit))-regained, 0), At: now}
}

// waitFor returns how long it takes until there is room for n calls.
func (u usage) waitFor(n, limit int) time.Duration {
	excess := max(u.Calls+float64(n)-float64(limit), 0)
	return time.Duration(excess / float64(limit) * float64(time.Hour))
}

// charge is the argument of the function that runs on the leader.
type charge struct {
	Owner ident.UserID `json:"owner"`
	Calls int          `json:"calls"` // negative for a refund
}

// budgets enforces limits.user.model_calls.
type budgets struct {
	tables *system.Tables
	limit  int // negative for none
	now    func() time.Time

	onLeader *remote.Func[charge, time.Duration] // runs chargeHere
	turns    fair.KeyedMutex                     // keeps the charges of one owner from conflicting
}

func newBudgets(deps Dependencies) *budgets {
	b := &budgets{tables: deps.Tables, limit: deps.CallsPerHour, now: deps.Now}
	if b.limit == 0 {
		b.limit = defaultCallsPerHour
	}
	b.onLeader = remote.New(deps.Nodes, "charge model calls", b.chargeHere)
	return b
}

// Charge counts n calls against the caller's limit, all or none. It waits for a write to the
// payer's shard, and returns a retryable error if that shard is not available. It counts
// nothing if a limit of tokens is reached.
func (h *Handle) Charge(ctx context.Context, n int) error {
	if err := h.checkTokens(ctx); err != nil {
		return err
	}
	b, owner := h.service.budgets, h.caller.budget()
	if b.limit < 0 || owner == "" || n <= 0 {
		return nil
	}
	err := b.charge(ctx, charge{Owner: owner, Calls: n})
	if fault.Is(err, fault.RateLimitExceeded) || fault.Is(err, fault.QuotaExceeded) {
		h.service.limited.Add(1)
	} else if err == nil {
		h.charged = n
	}
	return err
}

func (b *budgets) charge(ctx context.Context, c charge) error {
	wait, err := askLeader(ctx, b.tables, b.onLeader, c.Owner, c)
	if err != nil || wait == 0 {
		return err
	}
	return limitError("too many model calls (limits.user.model_calls)", wait)
}

// askLeader runs f on the leader of an owner's shard, and returns what it has emitted.
func askLeader[A any](ctx context.Context, t *system.Tables, f *remote.Func[A, time.Duration],
	owner ident.UserID, args A,
) (wait time.Duration, err error) {
	err = followSplits(ctx, t, func() error {
		return f.Each(ctx, []ident.ShardID{t.DB.Layout().Of(owner)}, args,
			func(_ ident.ShardID, d time.Duration) error {
				wait = d
				return nil
			})
	})
	return wait, err
}

// followSplits calls f again if an owner has moved to another shard.
func followSplits(ctx context.Context, t *system.Tables, f func() error) error {
	for moves := 0; ; moves++ {
		if err := f(); !store.IsMoved(err) || moves == maxMoves {
			return err
		}
		if err := system.AwaitLayout(ctx, t.DB, t.Log); err != nil {
			return err
		}
	}
}

// chargeHere runs on the leader of the owner's shard, whose limit and clock count. It emits 0 if it
// has stored the charge, and otherwise the time to wait, which an error would lose between nodes.
func (b *budgets) chargeHere(
	ctx context.Context, shard ident.ShardID, c charge, emit func(time.Duration) error,
) error {
	if b.limit < 0 {
		return emit(0)
	}
	if c.Calls > b.limit {
		return fault.New(fault.QuotaExceeded, "the statement needs %d model calls, but the limit is %d "+
			"an hour (limits.user.model_calls); split it", c.Calls, b.limit)
	}
	wait, err := b.take(ctx, shard, c)
	if err != nil {
		return err
	}
	return emit(wait)
}

func (b *budgets) take(ctx context.Context, shard ident.ShardID, c charge) (
	wait time.Duration, err error,
) {
	leave, err := b.turns.Enter(ctx, string(c.Owner))
	if err != nil {
		return 0, err
	}
	defer leave()
	tables, own := b.tables.On(shard), catalog.KeptModelBudgets.Of(c.Owner)
	err = system.Retry(ctx, func() error {
		if tables.DB.Layout().Of(c.Owner) != shard {
			return store.ErrMoved
		}
		var stored usage
		seq, err := tables.Get(own, budgetName, &stored)
		if err != nil {
			return err
		}
		now := b.now().UTC()
		next := stored.refilled(now, b.limit)
		// If the clock was set back, a refusal stores the new time, from which the budget refills.
		if wait = next.waitFor(c.Calls, b.limit); wait == 0 {
			next.Calls = max(next.Calls+float64(c.Calls), 0)
		} else if !stored.At.After(now) {
			return nil
		}
		return tables.Put(ctx, own, budgetName, next, seq)
	})
	return wait, err
}

// SweepEntry returns the periodic task that removes the budgets that have refilled, and old usage.
func (s *Service) SweepEntry() schedule.Entry {
	return schedule.Entry{Name: "remove refilled budgets of model calls", First: 10 * time.Minute,
		Times: schedule.Every(time.Hour), Place: schedule.ShardLeaders, Run: s.budgets.sweep}
}

func (b *budgets) sweep(ctx context.Context) (err error) {
	for _, shard := range b.tables.DB.Layout().Users() {
		if replica.Leads(b.tables.Log, shard) {
			err = errors.Join(err, b.sweepShard(ctx, shard))
		}
	}
	return err
}

func (b *budgets) sweepShard(ctx context.Context, shard ident.ShardID) error {
	v := b.tables.DB.View()
	defer v.Release()
	now := b.now().UTC()
	var batch []writeset.Write
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		err := b.tables.On(shard).Write(ctx, slices.Clone(batch)...)
		if batch = batch[:0]; fault.Is(err, fault.TransactionConflict) || store.IsMoved(err) {
			return nil // one of the owners was charged or moved; the next sweep removes the others
		}
		return err
	}
	err := catalog.KeptModelBudgets.On(shard).EachNamed(b.tables.DB, v, func(
		owner ident.UserID, name string, seq clock.Seq, decode func(any) error,
	) error {
		var u usage
		if err := decode(&u); err != nil {
			return err
		}
		switch own := catalog.KeptModelBudgets.Of(owner); {
		case now.Sub(u.At) >= time.Hour:
			batch = append(batch, own.Delete(name, seq))
		case u.At.After(now): // the clock was set back
			w, err := own.Put(name, usage{Calls: u.Calls, At: now}, seq)
			if err != nil {
				return err
			}
			batch = append(batch, w)
		}
		if len(batch) < sweepBatch {
			return ctx.Err()
		}
		return flush()
	})
	if err != nil {
		return err
	}
	oldest := dayOf(now.AddDate(0, 0, -usageDays))
	err = catalog.KeptModelUsage.On(shard).EachNamed(b.tables.DB, v, func(
		owner ident.UserID, name string, seq clock.Seq, _ func(any) error,
	) error {
		if name < oldest {
			batch = append(batch, catalog.KeptModelUsage.Of(owner).Delete(name, seq))
		}
		if len(batch) < sweepBatch {
			return ctx.Err()
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}
