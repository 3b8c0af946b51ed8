package shardfiles

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

const (
	// leavingPatience is how long a file is waited for that only an unresponsive, leaving node may
	// have. It outlasts a reboot, but lets the replacement of a dead node finish.
	leavingPatience = 15 * time.Minute
	// maxDamaged bounds a damagedSet. Only a scrub finds the others again.
	maxDamaged = 10_000
	// maxUnreadable is the number of consecutive read errors at which a storage counts as down.
	maxUnreadable = 20
	// restAfter is how long a scrub works before it rests for as long.
	restAfter = 200 * time.Millisecond
)

// checkRequest asks a node to check and repair its files of a shard.
type checkRequest struct {
	Shard  ident.ShardID `json:"shard"`
	Verify bool          `json:"verify,omitempty"` // compare checksums, not only sizes
	Scrub  bool          `json:"scrub,omitempty"`  // use backups too, and work at half speed
	Shared bool          `json:"shared,omitempty"` // include storages that are not per node
}

// checker is one check of a shard on this node.
type checker struct {
	*Manager
	req    checkRequest
	result report

	suspects, damaged damagedSet // before and after the check
	giveUp, stalled   bool       // about leaving nodes; see leavingPatience
	unreadable        int        // consecutive read errors
	expected          int64      // missing files that have not been visited yet
	rested            time.Time
}

func (m *Manager) check(ctx context.Context, req checkRequest) (report, error) {
	c := &checker{Manager: m, req: req, damaged: make(damagedSet), rested: time.Now(),
		result: report{Node: m.Log.Node(), Shard: req.Shard}}
	err := m.inTurn(ctx, req.Shard, func(state *shardState) (err error) {
		if c.suspects, err = loadDamaged(m.DB, req.Shard); err != nil {
			return err
		}
		c.giveUp = !state.stalledSince.IsZero() && m.Now().Sub(state.stalledSince) > leavingPatience
		if err := m.CatchUp(ctx, req.Shard); err != nil || req.Scrub {
			return err
		}
		if err := c.fill(ctx); err != nil {
			return err
		}
		return c.finish(state)
	})
	if err == nil && req.Scrub { // it can take hours, so moves must not wait for it
		if err = c.checkAll(ctx); err == nil {
			err = m.inTurn(ctx, req.Shard, c.finish)
		}
	}
	return c.result, err
}

// fill counts the missing files before it fetches them, so that the status shows what is left.
func (c *checker) fill(ctx context.Context) error {
	err := c.walk(ctx, c.req.Shard, func(f *File) error {
		if perNode, err := c.perNode(f); err != nil || !perNode {
			return err
		}
		if has, err := c.Store.Has(ctx, f.Content, false); err != nil || !has {
			c.expected++ // checkFile handles the error
		}
		return nil
	})
	if err != nil || c.expected == 0 && len(c.suspects) == 0 && !c.req.Verify {
		return err
	}
	return c.checkAll(ctx)
}

// perNode reports whether each replica needs its own copy of a file.
func (m *Manager) perNode(f *File) (bool, error) {
	perNode, err := m.PerNode(f.Parts[0].Storage)
	if fault.Is(err, fault.NotFound) { // the storage was dropped
		return false, nil
	}
	return perNode, err
}

func (c *checker) checkAll(ctx context.Context) error {
	return c.walk(ctx, c.req.Shard, func(f *File) error {
		if worked := time.Since(c.rested); c.req.Scrub && worked > restAfter {
			if err := retry.Sleep(ctx, worked); err != nil {
				return fault.From(err)
			}
			c.rested = time.Now()
		}
		return c.checkFile(ctx, f)
	})
}

func (c *checker) finish(state *shardState) error {
	switch {
	case !c.stalled:
		state.stalledSince = time.Time{}
	case state.stalledSince.IsZero():
		state.stalledSince = c.Now()
	}
	c.publish(c.result)
	return c.damaged.save(c.DB, c.req.Shard)
}

func (c *checker) checkFile(ctx context.Context, f *File) error {
	perNode, err := c.perNode(f)
	suspect := c.suspects[hashPath(f.id())]
	if err != nil || !perNode && !c.req.Shared && !suspect {
		return err
	}
	c.result.Checked++
	has, cause := c.Store.Has(ctx, f.Content, c.req.Verify || suspect)
	if c.unreadable++; cause == nil {
		c.unreadable = 0
	}
	if has || c.unreadable == maxUnreadable {
		return cause
	}
	if c.expected > 0 {
		c.publishProgress(c.req.Shard, c.expected+c.result.Missing)
		c.expected--
	}
	if perNode {
		if has, cause = c.fetch(ctx, f); has {
			c.result.FromNodes++
			return f.Restored(ctx)
		}
	}
	if f.Provisional && cause == nil {
		return nil
	}
	table, err := c.neededBy(ctx, c.req.Shard, f)
	if err != nil || table == "" {
		return err
	}
	if c.req.Scrub && c.restoreFromBackup(ctx, f) {
		c.result.FromBackups++
		return f.Restored(ctx)
	}
	if !perNode && !c.req.Scrub {
		cause = nil // the scrub's finding stands, and a shared storage must not delay a move
	}
	return c.record(f, table, cause)
}

// fetch restores a file from other nodes, without a timeout for each node that is down.
func (c *checker) fetch(ctx context.Context, f *File) (bool, error) {
	if f.Parts[0].Storage == ident.LocalStorage {
		if err := c.Room(); err != nil {
			return false, err
		}
	}
	s := *c.Store
	s.Get = func(ctx context.Context, node ident.NodeID, o Object) (io.ReadCloser, error) {
		if !c.Cluster.Answers(node) {
			return nil, errNotResponding(node)
		}
		return c.Store.Get(ctx, node, o)
	}
	return s.Restore(ctx, f.Content)
}

func (c *checker) restoreFromBackup(ctx context.Context, f *File) bool {
	copies, failed := c.Backups(ctx, f.Checksum)
	for _, open := range copies {
		err := c.Store.restoreFrom(ctx, f.Content, open)
		if err == nil {
			return true
		}
		if !fault.Is(err, fault.NotFound) {
			failed = cmp.Or(failed, err)
		}
	}
	if failed != nil {
		c.result.BackupError = failed.Error()
	}
	return false
}

// record notes a file that could not be repaired. cause is nil if no node has it.
func (c *checker) record(f *File, table string, cause error) error {
	c.result.Missing++
	onlyLeaving, err := c.onlyLeavingFailed(cause)
	if err != nil {
		return err
	}
	c.stalled = c.stalled || onlyLeaving
	lost := cause == nil || onlyLeaving && c.giveUp
	_, remembered := c.suspects[hashPath(f.id())]
	if len(c.damaged) < maxDamaged {
		c.damaged[hashPath(f.id())] = true
	} else {
		remembered = true
	}
	name := describe(table, f.Owner)
	if !lost {
		c.result.Error = name + ": " + fault.From(cause).Message
		return nil
	}
	c.result.Lost++
	c.result.LostFrom = addName(c.result.LostFrom, name)
	if !remembered || c.req.Scrub {
		c.Logger.Error("a file is missing or damaged, and no other node has a copy", "table", table,
			"owner", f.Owner.Shown(), "storage", f.Parts[0].Storage, "path", f.id())
	}
	return nil
}

// onlyLeavingFailed reports whether a fetch failed only because leaving nodes did not respond.
func (c *checker) onlyLeavingFailed(cause error) (bool, error) {
	var unreachable *unreachableError
	if !errors.As(cause, &unreachable) {
		return false, nil
	}
	for _, node := range unreachable.nodes {
		if leaving, err := c.Cluster.Leaving(node); err != nil || !leaving {
			return false, err
		}
	}
	return true, nil
}
