package flows

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// A schedule with FOR EACH starts a round: a run without an owner, which starts one run for each
// owner instead of executing the steps. It is queued like any other run, so missed, overlap, PAUSE
// and RUN FLOW treat it like one.
//
// The round asks the leader of each shard of users for one batch at a time. The leader lists the
// next owners, and stores their queued runs in one command with the round's cursor in that shard
// (round_batch.go). Invariants:
//
//   - A shard's cursor moves only together with the runs of the owners that it passes, so each
//     owner gets one run however often a request is repeated.
//   - In a shard, a round has at most one batch of runs that have not had their first attempt, so
//     memory does not depend on the number of owners. Waiting and retried runs no longer count.
//   - A shard that is split off inherits the cursor, and each of the two goes on with its own
//     owners. The round does not finish before it has asked the new shard.
//   - The cursors are removed only after the round has stored that all shards are finished.
//
// Letting each shard work through its owners by itself was rejected: every leader would have to
// find new, paused and cancelled rounds, and the shards could not rest at the same time.

const (
	roundStep = "round" // the name of a round's only step

	// After a batch, a round rests for as long as the batch took. If the server had other writes
	// during the previous rest, it rests this many times as long.
	busyRestFactor = 5
	maxRest        = 10 * time.Second
	idleRest       = 250 * time.Millisecond // after a request that found no room for more runs
	errorRest      = time.Second

	shardTimeout = 15 * time.Second
	// maxRoundAge ends a round before Trim takes its cursors for leftovers.
	maxRoundAge = keepFailed - 24*time.Hour
)

// roundTotals adds up the shards, and counts those that are finished.
func roundTotals(p *flowrun.RoundProgress) (started, skipped int64, finished int) {
	for _, s := range p.Shards {
		started, skipped = started+s.Started, skipped+s.Skipped
		if s.Finished {
			finished++
		}
	}
	return started, skipped, finished
}

// reachedAll reports whether a round has started the runs of all its owners. From then on, overlap
// applies to each owner alone. p may be nil.
func reachedAll(p *flowrun.RoundProgress) bool {
	return p != nil &&
		!slices.ContainsFunc(p.Shards, func(s flowrun.ShardProgress) bool { return !s.Listed })
}

// isRound reports whether a run starts the runs of owners. A step that runs a FOR EACH flow for
// its own owner starts an ordinary run.
func (r *run) isRound() bool { return r.of != nil && r.of.Each != nil && r.Event.Owner == "" }

// advanceRound starts the next batch in every shard. It returns an errWait until the round ends.
func (t *stream) advanceRound(r *run) error {
	if f := t.flow(t.flowID); f == nil || f.Paused {
		return errWait{t.Now()}
	}
	if _, err := t.authorize(r); err != nil {
		return err
	}
	if t.Now().Sub(r.Event.Time) > maxRoundAge {
		return errStuck("the round began more than 29 days ago; use RUN FLOW to start a new one")
	}
	if r.Restored != nil {
		return errStuck("the round was restored from a backup, which does not record the owners " +
			"that have had their run; use RUN FLOW to start a new round for all owners")
	}
	t.from(r)
	if r.Round == nil || !r.Round.Finished {
		if err := t.startBatches(r); err != nil {
			return err
		}
		if err := t.record(r); err != nil {
			return err
		}
	}
	forget := &roundOrder{Round: r.ID, Forget: true}
	if _, errs := t.askShards(r.ctx, forget); cmp.Or(errs...) != nil {
		return errWait{t.Now().Add(errorRest)}
	}
	started, skipped, _ := roundTotals(r.Round)
	return t.done(r, roundStep, record{"runs": flowrun.CellOf(value.NewBigInt(started)),
		"skipped": flowrun.CellOf(value.NewBigInt(skipped))}, flowrun.StepInput{}, r.Since)
}

// startBatches asks each shard for a batch, and updates the round's progress. It returns an errWait
// for the rest that follows, or nil if all shards are finished.
func (t *stream) startBatches(r *run) error {
	if _, err := t.ownerTables(r.of.Each); err != nil {
		return err
	}
	// A wait resets the depth in the event.
	before := cmp.Or(r.Round, &flowrun.RoundProgress{Depth: r.Event.Depth})
	order := &roundOrder{Round: r.ID, Version: r.Version, Event: r.Event}
	order.Event.Depth = before.Depth
	reports, errs := t.askShards(r.ctx, order)
	// A shard that was split meanwhile has answered only for the owners that it still has.
	if t.Log.Barrier(r.ctx, ident.SystemShard) != nil || r.ctx.Err() != nil {
		return cmp.Or(r.ctx.Err(), error(errWait{t.Now().Add(errorRest)}))
	}
	shards := t.DB.Layout().Users()
	now := &flowrun.RoundProgress{Shards: make([]flowrun.ShardProgress, len(shards)),
		Depth: before.Depth}
	copy(now.Shards, before.Shards)
	var busy time.Duration
	var commitsAfterRest uint64
	changed := len(now.Shards) != len(before.Shards)
	for i, report := range reports {
		if errs[i] != nil { // a failover or a full disk must not end the round for all owners
			now.Error = fmt.Sprintf("shard %d: %s", shards[i], fault.Excerpt(errs[i].Error(), 500))
			continue
		}
		changed = changed || report.Busy > 0 || report.ShardProgress != now.Shards[i]
		now.Shards[i], busy = report.ShardProgress, max(busy, report.Busy)
		commitsAfterRest += report.CommitsBefore
		now.Commits += report.CommitsAfter
	}
	_, _, finished := roundTotals(now)
	now.Finished = finished == len(now.Shards)
	t.mu.Lock()
	r.Round = now
	r.unchanged = r.unchanged && !changed && now.Error == before.Error
	t.mu.Unlock()
	// The flows of each shard store their position now and then, which is not load.
	loaded := commitsAfterRest > before.Commits+uint64(len(reports))
	switch {
	case now.Finished:
		return nil
	case busy > 0 && loaded:
		return errWait{t.Now().Add(min(busyRestFactor*busy, maxRest))}
	case busy > 0:
		return errWait{t.Now().Add(min(busy, maxRest))}
	case now.Error != "":
		return errWait{t.Now().Add(errorRest)}
	}
	return errWait{t.Now().Add(idleRest)}
}

// askShards sends an order to the leaders of all shards of users, each on its own, so that one
// without a leader does not stop the others.
func (t *stream) askShards(ctx context.Context, order *roundOrder) ([]batchReport, []error) {
	ctx, cancel := context.WithTimeout(ctx, shardTimeout)
	defer cancel()
	shards := t.DB.Layout().Users()
	reports, errs := make([]batchReport, len(shards)), make([]error, len(shards))
	var wg sync.WaitGroup
	for i := range reports {
		wg.Go(func() {
			shard := shards[i : i+1]
			answers, err := ask[batchReport](ctx, t.Service, shard, question{Round: order})
			if errs[i] = err; err == nil {
				reports[i] = answers[0]
			}
		})
	}
	wg.Wait()
	return reports, errs
}

// describeRound returns how far a round has come.
func (r *run) describeRound() string {
	text := "the round of " + shownTime(r.Event.Time)
	if r.Round == nil {
		return text + " is starting"
	}
	started, skipped, finished := roundTotals(r.Round)
	text += fmt.Sprintf(" has started %d runs and finished %d of %d shards", started, finished,
		len(r.Round.Shards))
	if skipped > 0 {
		text += fmt.Sprintf("; it skipped %d owners whose previous run had not ended", skipped)
	}
	if r.Round.Error != "" {
		text += "; it will retry " + r.Round.Error
	}
	return text
}

// scheduleStatus adds the progress of a flow's rounds to its message in SHOW FLOWS, and returns the
// next time of an active flow.
func (s *Service) scheduleStatus(f *Flow, message string, active bool) (
	_ string, next time.Time, err error,
) {
	if active {
		if next, err = s.nextTime(f); err != nil {
			return cmp.Or(message, fault.From(err).Message), next, nil
		}
	}
	if f.Each == nil {
		return message, next, nil
	}
	if _, err := s.ownerTables(f.Each); err != nil {
		message = cmp.Or(message, fault.From(err).Message)
	}
	r, err := s.oldestRound(f)
	if r != nil {
		message = strings.TrimPrefix(message+"; "+r.describeRound(), "; ")
	}
	return message, next, err
}

// oldestRound returns the first round of a flow that has not ended, or nil.
func (s *Service) oldestRound(f *Flow) (oldest *run, err error) {
	v := s.DB.View()
	defer v.Release()
	for _, id := range []ident.ShardID{ident.SystemShard, s.DB.Layout().Shared()} {
		if !s.Log.Holds(id) {
			continue
		}
		prefix := fmt.Sprintf("%d-%d-", f.ID, id)
		err := catalog.KeptOpenRuns.On(id).Between(s.DB, v, prefix, prefix+afterIDs, false,
			func(_ string, _ clock.Seq, decode func(any) error) error {
				r := new(run)
				if err := decode(r); err != nil {
					return err
				}
				r.of = f.version(r.Version)
				if r.isRound() && r.State != flowrun.Failed && r.State != flowrun.Page &&
					(oldest == nil || r.Event.Time.Before(oldest.Event.Time)) {
					oldest = r
				}
				return nil
			})
		if err != nil {
			return nil, err
		}
	}
	return oldest, nil
}

// awaitPrevious makes a run of overlap = 'queue' wait until the owner's previous run has ended.
func (t *stream) awaitPrevious(r *run) error {
	if r.After == "" {
		return nil
	}
	var previous run
	open, err := t.On(t.id).Get(catalog.KeptOpenRuns, r.After, &previous)
	if err != nil {
		return err
	}
	if now := t.from(r); open > 0 && previous.State != flowrun.Failed {
		return errWait{now.Add(min(max(now.Sub(t.waitStart(r))/4, time.Second), time.Minute))}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r.After, r.Since, r.unchanged = "", time.Time{}, false
	return nil
}
