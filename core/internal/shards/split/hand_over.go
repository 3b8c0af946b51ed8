package split

import (
	"cmp"
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/store"
)

// step is the split that gives the database count user shards.
type step struct {
	count         int
	layout        keyspace.Layout // afterwards
	parent, child ident.ShardID
}

func stepTo(layout keyspace.Layout) step {
	parent, _ := layout.Parent(layout.Last())
	return step{layout.Count, layout, parent, layout.Last()}
}

func (s *Splitter) next() step {
	layout := s.db.Layout()
	return stepTo(layout.WithCount(layout.Count + 1))
}

func (s *Splitter) state(shard ident.ShardID) (store.SplitState, error) {
	v := s.db.View()
	defer v.Release()
	return v.SplitState(shard)
}

func (s *Splitter) command(shard ident.ShardID, split command.Split) *command.Command {
	return &command.Command{Shard: shard, Clock: s.Tables.Clock.Now(), Split: &split}
}

func propose(ctx context.Context, log replica.Log, c *command.Command) (clock.Seq, error) {
	out, err := replica.Propose(ctx, log, c)
	return out.Seq, cmp.Or(err, out.Err)
}

// plan changes the state of the system shard, unless that has changed since this node has read it.
// It returns a seq that is higher than any earlier attempt.
func (s *Splitter) plan(ctx context.Context, next store.SplitState) (clock.Seq, error) {
	now, err := s.state(ident.SystemShard)
	if err != nil {
		return 0, err
	}
	if now.Phase == store.SplitHandingOver && next.Count == 0 { // only Settle may end it
		return 0, store.ErrMoved
	}
	return propose(ctx, replica.As(s.Tables.Log, s.Term()), s.command(ident.SystemShard,
		command.Split{Step: command.SplitPlan, Attempt: now.Seq, State: next}))
}

// shardState is what a shard answers to a step.
type shardState struct {
	Count int       `json:"count"`
	Seq   clock.Seq `json:"seq"` // of the step
}

// send has the leader of a shard propose a step, with a seq above after.
func (s *Splitter) send(ctx context.Context, shard ident.ShardID, after clock.Seq,
	split command.Split,
) (state shardState, err error) {
	c := s.command(shard, split)
	c.Clock = max(c.Clock, after+1)
	err = s.steps.Each(ctx, []ident.ShardID{shard}, c.Append(nil),
		func(_ ident.ShardID, answer shardState) error {
			state = answer
			return nil
		})
	return state, err
}

func (s *Splitter) serveStep(
	ctx context.Context, shard ident.ShardID, raw []byte, emit func(shardState) error,
) error {
	c, err := command.Parse(raw)
	if err != nil {
		return err
	}
	seq, err := propose(ctx, s.Tables.Log, c)
	if err != nil {
		return err
	}
	state, err := s.state(shard)
	if err != nil {
		return err
	}
	return emit(shardState{state.Count, seq})
}

// handOverTime bounds how long changes of the schema wait for the leader of the parent.
const handOverTime = 10 * time.Second

// handOver tells the copier to cut, and completes the split once it has ended.
//
// REQUIRES: no other job is under way, and no definition changes.
func (s *Splitter) handOver(ctx context.Context, copierEnded <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*handOverTime)
	defer cancel()
	if s.Placement != nil {
		if settled, err := s.Placement.AddShards(ctx); err != nil || !settled {
			return cmp.Or(err, error(errMoving))
		}
	}
	if _, err := s.plan(ctx, store.SplitState{Phase: store.SplitHandingOver}); err != nil {
		return err
	}
	timer := time.NewTimer(handOverTime)
	defer timer.Stop()
	select {
	case <-copierEnded:
	case <-timer.C:
	}
	return s.Settle(ctx)
}

var errMoving = fault.New(fault.TransactionConflict, "the shard began to move to other nodes")

// Settle ends a hand-over, if there is one: it publishes the new layout if the parent has cut, and
// otherwise makes sure that it never will. It is called on the leader of the system shard.
//
// REQUIRES: no definition changes meanwhile.
func (s *Splitter) Settle(ctx context.Context) error {
	if s.db.SplitPhase() != store.SplitHandingOver {
		return nil
	}
	next := s.next()
	now, err := s.state(ident.SystemShard)
	if err != nil {
		return err
	}
	// A cut needs a pause and, after it, a copy that the child accepts. So the child goes first.
	abort := command.Split{Step: command.SplitAbort, Attempt: now.Seq}
	if _, err := s.send(ctx, next.child, 0, abort); err != nil {
		return err
	}
	parent, err := s.send(ctx, next.parent, 0, abort)
	if err != nil {
		return err
	}
	state := store.SplitState{Count: next.count - 1, Phase: store.SplitHoldingJobs}
	if parent.Count == next.count {
		state.Count = next.count
		open := command.Split{Step: command.SplitOpen, State: state}
		if _, err := s.send(ctx, next.child, parent.Seq, open); err != nil {
			return err
		}
		failpoint.Here(failpoint.SplitOpened)
	}
	if _, err = s.plan(ctx, state); err == nil {
		failpoint.Here(failpoint.SplitPublished)
	}
	return err
}

// Repair gives a shard of this node the owners that the layout says it has. It lacks that record if
// it was recovered from an old replica or from nothing.
func (s *Splitter) Repair(ctx context.Context, shard ident.ShardID) error {
	layout := s.db.Layout()
	state, err := s.state(shard)
	if err != nil || !layout.HoldsUsers(shard) {
		return err
	}
	want := store.SplitState{Count: layout.Count}
	var steps []command.Split
	switch {
	case state.Count == 0:
		steps = []command.Split{{Step: command.SplitBegin, Attempt: s.Tables.Clock.Now()},
			{Step: command.SplitOpen, State: want}}
	case state.Count < layout.Count && !layout.SameOwners(layout.WithCount(state.Count), shard):
		steps = []command.Split{{Step: command.SplitCut, State: want}}
	}
	for _, split := range steps {
		if _, err := propose(ctx, s.Tables.Log, s.command(shard, split)); err != nil {
			return err
		}
	}
	return s.prune(ctx, shard)
}
