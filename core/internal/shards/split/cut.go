package split

import (
	"cmp"
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// cut pauses the parent, completes the copy, and takes the owners from the parent. If that takes
// longer than the pause, the parent goes on and refuses the cut.
func (c *copier) cut(ctx context.Context) error {
	log, attempt := c.Tables.Log, c.split.Attempt
	pause := command.Split{Step: command.SplitPause, Attempt: attempt}
	if _, err := propose(ctx, log, c.command(c.parent, pause)); err != nil {
		return err
	}
	failpoint.Here(failpoint.SplitPaused)
	c.paused = true
	defer func() { c.paused = false }()
	if err := c.awaitTransactions(ctx); err != nil {
		return err
	}
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	state := store.SplitState{Count: c.count, Phase: store.SplitHoldingJobs}
	cut := c.command(c.parent, command.Split{Step: command.SplitCut, Attempt: attempt, State: state})
	// Without its lease, the leader can't store the flow runs that it has in memory. It loads those
	// that have stayed, as after a failover.
	lease, err := c.Tables.On(c.parent).Get(catalog.KeptCursors, flowrun.LeaseName, new(struct{}))
	if err != nil {
		return err
	}
	if lease > 0 {
		cut.Writes = system.Planned(
			[]writeset.Write{catalog.KeptCursors.Delete(flowrun.LeaseName, lease)})
	}
	if c.Placement == nil {
		err = c.cutAndPublish(ctx, cut)
	} else if _, err = propose(ctx, log, cut); err == nil {
		failpoint.Here(failpoint.SplitCut)
	}
	if fault.Is(err, fault.TransactionConflict) { // it was refused
		return errPauseOver
	}
	return err
}

var errPauseOver = fault.New(fault.TransactionConflict,
	"the shard is too busy to finish the copy within a pause")

// awaitTransactions waits until the parent has no prepared transaction, and this node has reported
// the changes of the last one.
func (c *copier) awaitTransactions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, command.SplitPauseTime)
	defer cancel()
	for {
		v := c.db.View()
		intents, err := c.Machine.Intents(v, c.parent)
		if v.Release(); err != nil {
			return err
		}
		if len(intents) == 0 {
			c.db.Watch(func(store.PartitionID, store.OpKind, []byte, []byte) {})() // waits for commits
			return nil
		}
		if retry.Sleep(ctx, time.Millisecond) != nil {
			return errPauseOver
		}
	}
}

// cutAndPublish completes the split on a single server, in one batch.
func (c *copier) cutAndPublish(ctx context.Context, cut *command.Command) error {
	now, err := c.state(ident.SystemShard)
	if err != nil {
		return err
	}
	state := cut.Split.State
	outs, err := c.Tables.Log.ProposeAll(ctx, []*command.Command{cut,
		c.command(c.child, command.Split{Step: command.SplitOpen, State: state}),
		c.command(ident.SystemShard,
			command.Split{Step: command.SplitPlan, Attempt: now.Seq, State: state}),
	})
	for _, out := range outs {
		err = cmp.Or(err, out.Err)
	}
	if err == nil {
		failpoint.Here(failpoint.SplitPublished)
	}
	return err
}
