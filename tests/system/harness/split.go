package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
)

// maxShards is the number of user shards from which the faults of splits do nothing.
const maxShards = 16

// startSplit starts CLUSTER SPLIT, and returns the number of user shards that it leads to.
func (e *Env) startSplit(ctx context.Context) (want int, err error) {
	count, err := e.count(ctx, countUserShards)
	if err != nil || count >= maxShards {
		return count, err
	}
	return 2 * count, e.operate(ctx, "CLUSTER SPLIT")
}

const countUserShards = "SELECT COUNT(*) FROM system.shards WHERE holds = 'users'"

func (e *Env) count(ctx context.Context, sql string) (int, error) {
	rows, err := e.Client("split", "").Rows(ctx, sql)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(rows[0][0])
}

// awaitSplit waits until no split runs, and checks the number of user shards.
func (e *Env) awaitSplit(ctx context.Context, want int) error {
	return Eventually(ctx, func() error {
		running, err := e.Client("split", "").Rows(ctx, "SELECT status, message, error FROM system.jobs "+
			"WHERE kind = 'split' AND status <> 'completed'")
		if err != nil || len(running) > 0 {
			return errors.Join(err, fmt.Errorf("the split has not completed: %v", running))
		}
		count, err := e.count(ctx, countUserShards)
		if err == nil && count != want {
			err = fmt.Errorf("there are %d user shards after the split, want %d", count, want)
		}
		return err
	})
}

// split doubles the shards. Half of the time, a node crashes meanwhile.
func (s strike) split(ctx context.Context) error {
	if err := s.upgrade(ctx); err != nil {
		return err
	}
	want, err := s.startSplit(ctx)
	if err != nil {
		return err
	}
	if s.rand.IntN(2) == 0 {
		s.last(ctx)
		s.node.Kill()
	}
	return errors.Join(s.StartAll(ctx), s.awaitSplit(ctx, want))
}

// crashInSplit doubles the shards, and has the first node that reaches a step crash there.
func (s strike) crashInSplit(ctx context.Context, point failpoint.Point) error {
	if err := s.upgrade(ctx); err != nil {
		return err
	}
	s.killAll()
	for _, n := range s.Members() {
		if err := s.launch(n, "FAILPOINT="+string(point)); err != nil {
			return err
		}
	}
	want, err := s.count(ctx, countUserShards)
	if want *= 2; err != nil {
		return err
	}
	starting, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	var started sync.WaitGroup // the crash may come before the answer
	started.Go(func() { err = s.operate(starting, "CLUSTER SPLIT") })
	for s.checkRunning() == nil && starting.Err() == nil {
		_ = retry.Sleep(starting, retryPause)
	}
	reached := slices.ContainsFunc(s.Members(), func(n *Node) bool {
		return n.exited() && n.wasKilled(ctx)
	})
	s.last(ctx) // others take over, and may reach the step too
	s.killAll()
	restarted := s.StartAll(ctx)
	if started.Wait(); !reached {
		return errors.Join(err, fmt.Errorf("no node crashed at the failpoint %s", point))
	}
	s.Count("fault "+string(Failpoint), 1)
	s.Count("fault "+string(At(point)), 1)
	return errors.Join(err, restarted, s.awaitSplit(ctx, want))
}
