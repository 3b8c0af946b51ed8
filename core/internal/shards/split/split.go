// Package split runs CLUSTER SPLIT, which doubles the number of user shards while the database is
// in use. The job on the leader of the system shard splits one shard at a time:
//
//  1. The leader of the old shard, the parent, copies half of its owners to the child.
//  2. Once other jobs have ended, it pauses the parent, copies the last changes, and cuts.
//  3. The job opens the child and publishes the new layout.
//  4. The parent deletes its copy.
//
// See ADR 0073.
package split

import (
	"cmp"
	"context"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// Placement says where new shards are stored. member.Book implements it.
type Placement interface {
	// AddShards places the reserved shards, and reports whether the next one is ready to be filled.
	AddShards(context.Context) (settled bool, err error)
	// HasGroup reports whether the Raft group of a shard has formed.
	HasGroup(ident.ShardID) (bool, error)
	Rebalance(context.Context) error
}

// Options holds the dependencies of a Splitter. All but Placement are required.
type Options struct {
	Tables    *system.Tables
	Machine   *apply.Machine
	Catalog   *catalog.Catalog
	Nodes     *remote.Nodes
	Placement Placement // nil on a single server
	Jobs      func() *job.Manager
	Logger    *slog.Logger
	// Term returns the term in which this node runs the jobs, or 0 on a single server.
	Term func() uint64
	// BetweenChanges calls f while no definition changes.
	BetweenChanges func(ctx context.Context, f func() error) error
}

// Splitter splits shards. It is safe for concurrent use, and its goroutines end with its methods.
type Splitter struct {
	Options
	db     *store.DB
	copies *remote.Func[order, progress]
	prunes *remote.Func[struct{}, struct{}]
	steps  *remote.Func[[]byte, shardState]
}

// New returns a Splitter. REQUIRES: o.Nodes answers no calls yet.
func New(o Options) *Splitter {
	s := &Splitter{Options: o, db: o.Tables.DB}
	s.copies = remote.New(o.Nodes, "split copy", s.serveCopy)
	s.prunes = remote.New(o.Nodes, "split prune", s.servePrune)
	s.steps = remote.New(o.Nodes, "split step", s.serveStep)
	return s
}

// The parameters of a job.
const (
	shardsParam  = "shards"  // the number of user shards to reach
	requestParam = "request" // a hash of the request's id
)

// Kind returns the kind of job.
func (s *Splitter) Kind() job.Kind { return job.Kind{Name: job.Split, Resume: true, Run: s.run} }

// Start starts the job that doubles the number of user shards, or finishes a doubling. It returns
// an earlier job instead if that has not ended, or was started by the same request.
func (s *Splitter) Start(ctx context.Context, r job.Request) (job.Record, error) {
	layout := s.db.Layout()
	target := layout.Doubled().Count
	if target > store.MaxShards {
		return job.Record{}, fault.New(fault.InvalidParameter, "the database has %d user shards, "+
			"and can't have more than %d", layout.Count, store.MaxShards)
	}
	all, err := s.Jobs().List()
	if err != nil {
		return job.Record{}, err
	}
	for _, earlier := range all {
		repeated := r.Params[requestParam] != "" && earlier.Params[requestParam] == r.Params[requestParam]
		if earlier.Kind == job.Split && earlier.Params[shardsParam] != "" &&
			(repeated || !earlier.State.Ended()) {
			return earlier, nil
		}
	}
	r.Kind, r.Params[shardsParam] = job.Split, strconv.Itoa(target)
	return s.Jobs().Start(ctx, r)
}

// Entry returns the periodic task that cleans up after a split that was killed or has failed.
func (s *Splitter) Entry() schedule.Entry {
	return schedule.Entry{Name: "clean up after a split", Times: schedule.Every(5 * time.Second),
		First: schedule.AtOnce, Place: schedule.SystemLeader, Run: func(ctx context.Context) error {
			if s.db.SplitPhase() == store.SplitIdle || s.Jobs().Expected(0, job.Split) {
				return nil
			}
			_, err := s.Jobs().Start(ctx, job.Request{Kind: job.Split})
			return err
		}}
}

// HoldsJobs is job.Options.Held.
func (s *Splitter) HoldsJobs(kind string) bool {
	phase := s.db.SplitPhase()
	return phase >= store.SplitHoldingJobs || phase == store.SplitCopying && kind == job.Erase
}

var backoff = retry.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}

// run splits one shard after another. It waits out whatever may pass, such as a node that is down.
// A job without parameters only cleans up.
func (s *Splitter) run(ctx context.Context, w *job.Work) error {
	target, _ := strconv.Atoi(w.Params[shardsParam])
	w.Expect(int64(target / 2))
	for done, failures := target/2, 0; ; {
		err := s.cleanUp(ctx)
		count := s.db.Layout().Count
		w.Did(int64(count - done))
		if done = count; err == nil && count >= target {
			break
		}
		if err == nil {
			err = s.splitNext(ctx, w, target)
		}
		switch {
		case err == nil:
			failures = 0
			continue
		case ctx.Err() != nil, !fault.CodeOf(err).Info().Retryable && !replica.IsElsewhere(err):
			return err
		}
		failures++
		w.Say("%d user shards so far; trying again after: %s", count, detail.MessageOf(err))
		s.Logger.Warn("failed to split a shard; will retry", "shards", count, "error", err)
		if s.cleanUp(ctx) != nil { // so that jobs need not wait; the next round reports the error
			failures++
		}
		if err := retry.Sleep(ctx, backoff.Delay(failures)); err != nil {
			return err
		}
	}
	w.Say("the database has %d user shards", s.db.Layout().Count)
	if s.Placement == nil || target == 0 {
		return nil
	}
	return s.Placement.Rebalance(ctx)
}

// reservedAhead is how many shards a cluster reserves at once, so that their groups form together.
const reservedAhead = 16

// splitNext adds one shard to the layout. It leaves the rest to cleanUp.
func (s *Splitter) splitNext(ctx context.Context, w *job.Work, target int) error {
	if err := s.awaitErasures(ctx, w, false); err != nil { // those that the last step has held up
		return err
	}
	next := s.next()
	reserved := next.count
	if s.Placement != nil {
		reserved = min(target, next.count+reservedAhead)
	}
	attempt, err := s.plan(ctx, store.SplitState{Reserved: reserved, Phase: store.SplitCopying})
	if err == nil {
		err = s.awaitErasures(ctx, w, true)
	}
	if err == nil {
		err = s.awaitPlacement(ctx, w, next)
	}
	if err != nil {
		return err
	}
	w.Say("copying from shard %d to shard %d", next.parent, next.child)

	ctx, cancel := context.WithCancel(ctx)
	ready, ended := make(chan struct{}), make(chan struct{})
	var copyErr error
	go func() {
		defer close(ended)
		defer cancel()
		caughtUp := sync.OnceFunc(func() { close(ready) })
		copyErr = s.copies.Each(ctx, []ident.ShardID{next.parent}, order{next.count, attempt},
			func(_ ident.ShardID, p progress) error {
				if w.Wrote(0, p.Bytes); p.CaughtUp {
					caughtUp()
				}
				return nil
			})
	}()
	select {
	case <-ready:
		err = s.holdJobs(ctx, w)
	case <-ctx.Done():
	}
	if err == nil && ctx.Err() == nil {
		err = s.BetweenChanges(ctx, func() error { return s.handOver(ctx, ended) })
	}
	copierEnded := ctx.Err() != nil
	cancel()
	switch <-ended; {
	case s.db.Layout().Count == next.count:
		return nil
	case copierEnded:
		return cmp.Or(copyErr, err)
	}
	return cmp.Or(err, error(errSlow))
}

var errSlow = fault.New(fault.TransactionConflict, "the shard's leader did not respond in time")

// lookEvery is how often the job looks at what it waits for.
const lookEvery = 50 * time.Millisecond

func (s *Splitter) awaitPlacement(ctx context.Context, w *job.Work, next step) error {
	for s.Placement != nil {
		if settled, err := s.Placement.AddShards(ctx); settled || err != nil {
			return err
		}
		w.Say("waiting until shards %d and %d are on the same nodes; see system.shards",
			next.parent, next.child)
		if err := retry.Sleep(ctx, 4*lookEvery); err != nil {
			return err
		}
	}
	return nil
}

// holdTime is how long new jobs are kept waiting for those that have begun.
const holdTime = 5 * time.Second

// holdJobs returns once no other job is under way or can begin, since jobs keep their progress by
// shard. While it waits for a long one, others may begin.
func (s *Splitter) holdJobs(ctx context.Context, w *job.Work) error {
	for {
		if _, err := s.plan(ctx, store.SplitState{Phase: store.SplitHoldingJobs}); err != nil {
			return err
		}
		long := s.Jobs().Begun()
		for end := time.Now().Add(holdTime); len(long) > 0 && time.Now().Before(end); {
			if err := retry.Sleep(ctx, lookEvery); err != nil {
				return err
			}
			long = s.Jobs().Begun()
		}
		if len(long) == 0 {
			return nil
		}
		if _, err := s.plan(ctx, store.SplitState{Phase: store.SplitCopying}); err != nil {
			return err
		}
		for _, id := range long {
			w.Say("waiting for job %s to end", id)
			if _, err := s.Jobs().Wait(ctx, id); err != nil {
				return err
			}
		}
	}
}

// cleanUp finishes or undoes whatever the last attempt has left, and lets other jobs run.
func (s *Splitter) cleanUp(ctx context.Context) error {
	if s.db.SplitPhase() == store.SplitHandingOver { // a change of the schema settles it first
		if err := s.BetweenChanges(ctx, func() error { return nil }); err != nil {
			return err
		}
	}
	phase, layout := s.db.SplitPhase(), s.db.Layout()
	if phase == store.SplitIdle {
		return nil
	}
	attempt, err := s.plan(ctx, store.SplitState{Phase: phase}) // makes the last attempt too late
	if err != nil {
		return err
	}
	if parent, ok := layout.Parent(layout.Last()); ok {
		err := s.prunes.Each(ctx, []ident.ShardID{parent}, struct{}{},
			func(ident.ShardID, struct{}) error { return nil })
		if err != nil {
			return err
		}
	}
	if phase != store.SplitCopying {
		if attempt, err = s.plan(ctx, store.SplitState{Phase: store.SplitCopying}); err != nil {
			return err
		}
	}
	// An erasure would not find a partial copy.
	if placed, err := s.isPlaced(); err != nil {
		return err
	} else if placed {
		begin := command.Split{Step: command.SplitBegin, Attempt: attempt}
		if _, err := s.send(ctx, s.next().child, 0, begin); err != nil {
			return err
		}
	}
	_, err = s.plan(ctx, store.SplitState{Phase: store.SplitIdle})
	return err
}

// isPlaced reports whether the next shard is reserved and has a group.
func (s *Splitter) isPlaced() (bool, error) {
	if s.next().child > s.db.LastShard() {
		return false, nil
	}
	if s.Placement == nil {
		return true, nil
	}
	return s.Placement.HasGroup(s.next().child)
}
