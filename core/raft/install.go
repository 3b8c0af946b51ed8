package raft

import (
	"errors"
	"io"

	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/store"
)

// keyInstalling, followed by a shard, is a key in the node's partition. While it
// exists, the shard's data is incomplete, and a restart installs the snapshot again.
const keyInstalling = "installing"

// installer writes a received snapshot to the store. It submits one batch at a time
// to the applier, so that other groups make progress in between.
type installer struct {
	g    *group
	stop <-chan struct{}
	b    *store.Batch
	part store.Partition
	had  []keyspace.Name        // the shard's partitions before the snapshot
	has  map[keyspace.Name]bool // the partitions in the snapshot
}

// install replaces the shard's data with a snapshot. The shard is unreadable meanwhile.
func (g *group) install(from io.Reader, stop <-chan struct{}) error {
	g.held.Store(false)
	g.r.opts.OnLost(g.shard)
	in := &installer{g: g, stop: stop, b: new(store.Batch), has: map[keyspace.Name]bool{}}
	err := in.begin()
	if err == nil {
		err = readSnapshot(from, g.shard, in)
	}
	if err == nil {
		err = in.finish()
	}
	if err != nil && !errors.Is(err, statemachine.ErrSnapshotStopped) {
		g.r.fail(err)
		// Wait for the replica to stop, or dragonboat would apply the following entries, and panic.
		<-stop
		err = statemachine.ErrSnapshotStopped
	}
	return err
}

func (in *installer) begin() error {
	g := in.g
	return g.r.runOnApplier(&applyRequest{do: func() error {
		var mark store.Batch
		mark.Put(g.r.node, shardKey(keyInstalling, g.shard), nil)
		mark.Delete(g.r.node, shardKey(keyRejoining, g.shard))
		if err := g.r.db.Commit(&mark, true); err != nil {
			return err
		}
		var err error
		in.had, err = g.clear()
		return err
	}})
}

// clear deletes the shard's data and returns its table partitions. It runs on the applier.
func (g *group) clear() ([]keyspace.Name, error) {
	v := g.r.db.View()
	defer v.Release()
	names, err := apply.Partitions(v, g.part)
	if err != nil {
		return nil, err
	}
	var b store.Batch
	b.Delete(g.r.node, shardKey(keyRejoining, g.shard))
	for _, name := range append(names, g.part.Name) {
		if p, ok := g.r.db.Partition(name); ok {
			b.DeleteRange(p, nil, nil)
		}
	}
	return names, g.r.db.Commit(&b, false)
}

func (in *installer) partition(name keyspace.Name) (err error) {
	if err = in.flush(); err != nil {
		return err
	}
	in.part, err = in.g.r.db.CreatePartition(name)
	in.has[name] = true
	return err
}

func (in *installer) pair(key, value []byte) error {
	in.b.Put(in.part, key, value)
	if in.b.Bytes() < applyBytes {
		return nil
	}
	return in.flush()
}

func (in *installer) flush() error {
	select {
	case <-in.stop:
		return statemachine.ErrSnapshotStopped
	default:
	}
	if in.b.Len() == 0 {
		return nil
	}
	b := in.b
	in.b = new(store.Batch)
	return in.g.r.runOnApplier(&applyRequest{do: func() error { return in.g.r.db.Commit(b, false) }})
}

// finish drops the partitions that the snapshot lacks, durably removes keyInstalling,
// reloads the shard and makes it readable. It also schedules Options.OnInstalled.
func (in *installer) finish() error {
	if err := in.flush(); err != nil {
		return err
	}
	g := in.g
	err := g.r.runOnApplier(&applyRequest{do: func() error {
		for _, name := range in.had {
			if in.has[name] {
				continue
			}
			if err := g.r.db.DropPartition(name); err != nil {
				return err
			}
		}
		if err := g.r.clearFlag(shardKey(keyInstalling, g.shard)); err != nil {
			return err
		}
		return g.reload()
	}})
	if err != nil {
		return err
	}
	g.leaderMu.Lock()
	g.installPending = true
	g.leaderMu.Unlock()
	g.held.Store(true)
	g.r.totals.installed.Add(1)
	g.r.wakeLeaders()
	return nil
}

// reload rebuilds the shard's in-memory state from the store. It must run on the applier.
func (g *group) reload() error {
	v := g.r.db.View()
	defer v.Release()
	if err := g.r.machine.ReloadShard(g.shard, v); err != nil {
		return err
	}
	index, _, err := appliedIndex(v, g.part)
	g.applied.Store(index)
	g.r.clock.Observe(g.r.machine.Last())
	g.r.audience.Replaced(g.shard)
	return err
}

// isInstalling reports whether the installation of a snapshot has begun but not finished.
func (g *group) isInstalling(v *store.View) (bool, error) {
	_, found, err := v.Get(g.r.node, shardKey(keyInstalling, g.shard))
	return found, err
}

// dropShardData durably deletes the data of a shard whose replica has been removed.
func (r *Log) dropShardData(s ident.ShardID) error {
	g := r.group(s)
	return r.runOnApplier(&applyRequest{do: func() error {
		names, err := g.clear()
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := r.db.DropPartition(name); err != nil {
				return err
			}
		}
		if err := r.db.Sync(); err != nil {
			return err
		}
		return g.reload()
	}})
}
