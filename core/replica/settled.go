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

// unfinished bounds how long a read or a write waits for a transaction over several
// shards that another has begun. It is above what it takes to recover one whose
// coordinator is gone.
const unfinished = 3 * Patience

// SettledView returns a view that a look finds settled, with a reference for the
// caller. It waits for transactions that are in the middle, up to a bound. Barriers on
// the look's shards come before.
func SettledView(ctx context.Context, db *store.DB, log Log, look *apply.Look) (
	*store.View, error,
) {
	return Settle(ctx, look, db.View, func(ctx context.Context, s ident.ShardID, seq clock.Seq) error {
		return AwaitHeld(ctx, log, s, seq)
	})
}

// heldCheck is how often AwaitHeld checks that the shard is still here.
const heldCheck = 100 * time.Millisecond

// AwaitHeld is Log.Await, but fails with an Elsewhere if the shard leaves this node, where it would
// never apply the seq.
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

// Settle is SettledView for any source of views. After await, view must return one in which the
// shard has applied the seq.
func Settle(ctx context.Context, look *apply.Look, view func() *store.View,
	await func(context.Context, ident.ShardID, clock.Seq) error,
) (*store.View, error) {
	var bounded context.Context // made for who has to wait
	for {
		v := view()
		waits, err := look.Settled(v)
		if err == nil && len(waits) == 0 {
			return v, nil
		}
		v.Release()
		if bounded == nil {
			var cancel func()
			bounded, cancel = context.WithTimeout(ctx, unfinished)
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
				"transaction that did not finish within %s; run it again", unfinished)
		case err != nil:
			return nil, err
		}
	}
}

// The pauses between the tries of who meets an intent, which grow.
const (
	firstPause = 2 * time.Millisecond
	mostPause  = 64 * time.Millisecond
)

// ProposeAll proposes commands together, again and again up to a bound while
// transactions over several shards are in their way. The pauses are random, so that
// two who are in each other's way get out of it.
func ProposeAll(ctx context.Context, log Log, cs []*command.Command) ([]apply.Outcome, error) {
	var until time.Time
	for failures := 1; ; failures++ {
		outs, err := log.ProposeAll(ctx, cs)
		if err != nil || !locked(outs) {
			return outs, err
		}
		if until.IsZero() {
			until = time.Now().Add(unfinished)
		}
		if unfinished-time.Until(until) > command.SplitPauseTime {
			cs = afterPauses(cs, outs)
		}
		delay := retry.Backoff{Min: firstPause, Max: mostPause}.Delay(failures)
		if time.Now().After(until) || retry.Sleep(ctx, delay/2+rand.N(delay)) != nil {
			return outs, nil
		}
	}
}

// Propose is ProposeAll for one command.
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

// afterPauses returns the commands with clocks that end the pauses which have refused them.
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

func locked(outs []apply.Outcome) bool {
	for i := range outs {
		if outs[i].Locked {
			return true
		}
	}
	return false
}
