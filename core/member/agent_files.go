package member

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// replicaFiles copies the files of shards, which the log does not carry; see shardfiles.Manager.
type replicaFiles interface {
	// Fetch returns nil once this node has the files of a shard.
	Fetch(context.Context, ident.ShardID) error
	// Confirm returns nil once the given nodes have them.
	Confirm(context.Context, ident.ShardID, []ident.NodeID) error
}

// fileTask copies files in the background, because that can take hours. A shard has at most one.
type fileTask struct {
	goal   string // a task with another goal replaces it
	cancel context.CancelFunc
	done   chan struct{} // closed on success
	wanted bool          // in the current Look
}

// warnEvery is how often a move that can't get its files is logged.
const warnEvery = time.Minute

// hasFiles reports whether this node's new replica has fetched the files of its shard.
func (a *Agent) hasFiles(ctx context.Context, s ident.ShardID) bool {
	goal := fmt.Sprint("fetch ", a.Groups.Figures(s).Replica)
	return a.finished(ctx, s, goal, func(ctx context.Context) error { return a.Files.Fetch(ctx, s) })
}

// mayRetire reports whether the nodes that stay in a shard have its files. A node that leaves the
// system shard leaves the cluster, and may have the last copy of a file of any shard.
func (a *Agent) mayRetire(
	ctx context.Context, shards []Shard, s *Shard, retiring []ident.NodeID,
) bool {
	replicas := map[ident.ShardID][]ident.NodeID{s.ID: s.Wanted}
	goal := fmt.Sprint("confirm ", replicas)
	if s.ID == ident.SystemShard {
		clear(replicas)
		for _, other := range shards[1:] {
			replicas[other.ID] = other.FileHolders()
		}
		goal = fmt.Sprint("confirm ", replicas, retiring)
	}
	return a.finished(ctx, s.ID, goal, func(ctx context.Context) (failed error) {
		for id, nodes := range replicas {
			if err := a.Files.Confirm(ctx, id, nodes); err != nil {
				failed = err
			} else {
				delete(replicas, id)
			}
		}
		return failed
	})
}

// confirmNewVoters completes a move once the new voters have the files that were added between
// their fetch and their vote. If the shard had fewer replicas then, such a file may have one copy.
func (a *Agent) confirmNewVoters(ctx context.Context, shards []Shard, s *Shard) error {
	if !s.Unconfirmed || !a.mayRetire(ctx, shards, s, nil) {
		return nil
	}
	return a.edit(ctx, s.ID, func(d *Shard) {
		d.Unconfirmed = d.Unconfirmed && !slices.Equal(d.Has, s.Has)
	})
}

// FileHolders returns the nodes that new files of the shard are sent to: the voters, without those
// that are about to retire.
func (s *Shard) FileHolders() []ident.NodeID {
	if slices.ContainsFunc(s.Wanted, func(n ident.NodeID) bool { return !s.has(n) }) {
		return s.Has
	}
	return s.Wanted
}

// finished reports whether a shard's task has reached its goal, and starts the task if necessary.
func (a *Agent) finished(
	ctx context.Context, s ident.ShardID, goal string, run func(context.Context) error,
) bool {
	if a.Files == nil {
		return true
	}
	task := a.tasks[s]
	if task == nil || task.goal != goal {
		if task != nil {
			task.cancel()
		}
		if a.tasks == nil {
			a.tasks = make(map[ident.ShardID]*fileTask)
		}
		task = &fileTask{goal: goal, done: make(chan struct{})}
		ctx, task.cancel = context.WithCancel(ctx)
		a.tasks[s] = task
		a.running.Go(func() { a.runTask(ctx, s, task, run) })
	}
	task.wanted = true
	select {
	case <-task.done:
		return true
	default:
		return false
	}
}

func (a *Agent) runTask(
	ctx context.Context, s ident.ShardID, task *fileTask, run func(context.Context) error,
) {
	for warned := time.Now(); ; {
		began := time.Now()
		err := run(ctx)
		if err == nil {
			close(task.done)
			return
		}
		if retry.Sleep(ctx, a.interval()+min(time.Since(began), warnEvery)) != nil {
			return
		}
		if time.Since(warned) >= warnEvery {
			warned = time.Now()
			a.Logger.Warn("the move of a shard is waiting for files; will retry",
				"shard", s, "error", err)
		}
	}
}

// endUnwantedTasks ends the tasks that the last Look did not ask for, so that a later move never
// relies on an old result. The files that they have fetched stay.
func (a *Agent) endUnwantedTasks() {
	for s, task := range a.tasks {
		if !task.wanted {
			task.cancel()
			delete(a.tasks, s)
		}
		task.wanted = false
	}
}
