package replica

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/store"
)

// maxIntentWait bounds how long a read or write waits for a cross-shard transaction that blocks it.
// It is long enough for Recover to finish a transaction whose coordinator has died.
const maxIntentWait = 3 * Patience

// SettledView returns a view in which each cross-shard transaction on the shards listed in look is
// either fully visible or not at all. It waits up to 9 seconds for that, and then fails with
// NO_QUORUM. Call Log.Barrier first, if it is needed. The caller must release the view.
func SettledView(ctx context.Context, db *store.DB, log Log, look *apply.Look) (
	*store.View, error,
) {
	return Settle(ctx, look, db.View, func(ctx context.Context, s ident.ShardID, seq clock.Seq) error {
		return AwaitHeld(ctx, log, s, seq)
	})
}

// heldCheck is how often AwaitHeld checks that this node still has a replica of the shard.
const heldCheck = 100 * time.Millisecond

// AwaitHeld waits until this node has applied shard s up to seq. Unlike Log.Await, it fails with an
// Elsewhere error if the shard leaves this node, which would then never apply seq.
func AwaitHeld(ctx context.Context, log Log, s ident.ShardID, seq clock.Seq) error {
	for log.Holds(s) {
		waiting, cancel := context.WithTimeout(ctx, heldCheck)
		err := log.Await(waiting, s, seq)
		timedOut := waiting.Err() != nil
		if cancel(); err == nil || !timedOut || ctx.Err() != nil {
			return err
		}
	}
	return NotHere(s)
}

// Settle calls view until it returns a view that shows no cross-shard transaction only in part. In
// between it calls await, which must block until new views include the given seq of a shard.
func Settle(ctx context.Context, look *apply.Look, view func() *store.View,
	await func(context.Context, ident.ShardID, clock.Seq) error,
) (*store.View, error) {
	var bounded context.Context // limits the total wait; created when the first wait begins
	for {
		v := view()
		waits, err := look.Settled(v)
		if err == nil && len(waits) == 0 {
			return v, nil
		}
		v.Release()
		if bounded == nil {
			var cancel func()
			bounded, cancel = context.WithTimeout(ctx, maxIntentWait)
			defer cancel()
		}
		for _, w := range waits {
			if err == nil {
				err = await(bounded, w.Shard, w.Seq)
			}
		}
		switch {
		case err != nil && bounded.Err() != nil && ctx.Err() == nil:
			return nil, fault.New(fault.NoQuorum, "the statement waited for a cross-shard "+
				"transaction that did not finish within %s; run it again", maxIntentWait)
		case err != nil:
			return nil, err
		}
	}
}

// The range of the exponential backoff between the attempts of ProposeAll.
const (
	minRetryDelay = 2 * time.Millisecond
	maxRetryDelay = 64 * time.Millisecond
)

// ProposeAll is like Propose, for commands that commit atomically. It retries all of them
// while any is Locked. That is safe because a refused command keeps the others from being
// applied; in a cluster, each attempt is a new transaction, and a Locked one has aborted.
func ProposeAll(ctx context.Context, log Log, cs []*command.Command) ([]apply.Outcome, error) {
	var until time.Time
	for failures := 1; ; failures++ {
		outs, err := log.ProposeAll(ctx, cs)
		if err != nil || !slices.ContainsFunc(outs, isLocked) {
			return outs, err
		}
		if until.IsZero() {
			until = time.Now().Add(maxIntentWait)
		}
		if maxIntentWait-time.Until(until) > command.SplitPauseTime {
			cs = afterPauses(cs, outs)
		}
		delay := retry.Backoff{Min: minRetryDelay, Max: maxRetryDelay}.Delay(failures)
		if time.Now().After(until) || retry.Sleep(ctx, delay/2+rand.N(delay)) != nil {
			return outs, nil
		}
	}
}

// Propose proposes c to log, and retries while the shard refuses it as Locked: an
// intent of a cross-shard transaction is in its way, or a split has paused the shard.
//
// It retries for up to 9 seconds (maxIntentWait) from the first refusal, which outlasts the
// recovery of a transaction whose coordinator has died. The backoff grows from 2 to 64 ms,
// and is randomized so that two transactions that block each other don't collide again.
//
// The retry is safe because Locked is a definite result: the shard has evaluated c and
// changed nothing. Each attempt checks c's conditions again, so a plan that has become
// outdated is refused. Propose never retries an error, after which c may have committed.
//
// The outcomes are:
//
//   - Applied (no error, Outcome.Err is nil): c has committed.
//   - Repeated (Outcome.Repeat): an earlier command with the same request id has
//     committed, and c was skipped.
//   - Refused (Outcome.Err): nothing was written. Outcome.Stale and Outcome.Reread
//     ask the caller to plan again.
//   - Still locked (Outcome.Locked, with TRANSACTION_CONFLICT in Outcome.Err): the
//     time ran out, or ctx ended between attempts. Nothing was written.
//   - Elsewhere (an error; see IsElsewhere): nothing was written, and the request
//     must run on another node.
//   - Failed (any other error): after NO_QUORUM, c may still commit, so only a
//     request id makes it safe to send again. See Log.Propose.
//
// In a cluster, each attempt survives a change of leader by itself; see raft.Log.
// core/route/write.go explains how these retries fit with the others of a write.
func Propose(ctx context.Context, log Log, c *command.Command) (apply.Outcome, error) {
	out, err := log.Propose(ctx, c)
	if err != nil || !out.Locked {
		return out, err
	}
	outs, err := ProposeAll(ctx, log, []*command.Command{c})
	if err != nil {
		return apply.Outcome{}, err
	}
	return outs[0], nil
}

// afterPauses returns a copy of cs in which each command that was refused because a split had
// paused its shard has a timestamp just past the pause. ProposeAll calls it once it has waited as
// long as a pause may last, so that a pause set by a fast clock can't block it for longer.
func afterPauses(cs []*command.Command, outs []apply.Outcome) []*command.Command {
	cs = slices.Clone(cs)
	for i := range outs {
		if outs[i].Paused {
			later := *cs[i]
			later.Clock = outs[i].Seq + 1
			cs[i] = &later
		}
	}
	return cs
}

func isLocked(out apply.Outcome) bool { return out.Locked }
