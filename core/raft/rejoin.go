package raft

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
)

// dragonboat can't take a vote away from a replica. So the leader removes the replica, and adds the
// node again without a vote. The node then rejoins: it replaces its log, but keeps its data.
// Emptying the system shard instead would show the node a past placement while the log is replayed.
//
// dragonboat refuses a new replica whose state machine has applied anything. Until
// the new log has an entry, the state machine therefore reports that it is empty,
// and skips the entries that it has already applied.

// keyRejoining, followed by a shard, is a key in the node's partition. Its value is
// the id of the new replica that takes over the shard's data.
const keyRejoining = "rejoining"

type rejoinState struct {
	running  atomic.Bool   // a goroutine is replacing the replica
	recorded atomic.Bool   // the store has keyRejoining, the record of an unfinished replacement
	skipUpTo atomic.Uint64 // last index that the previous replica applied
}

// Rejoin replaces this node's replica of a shard with the non-voting replica id,
// and keeps the shard's data. It does nothing unless the node has a replica with a
// lower id. After an error, call it again.
func (r *Log) Rejoin(ctx context.Context, s ident.ShardID, id replica.ReplicaID) error {
	r.replicasMu.RLock()
	defer r.replicasMu.RUnlock()
	if r.replicasClosed {
		return replica.ErrClosing
	}
	g := r.group(s)
	if g == nil || !g.isSupersededBy(uint64(id)) {
		return nil
	}
	// The new replica must not apply entries to a partly installed snapshot.
	if err := g.requireNoPartialSnapshot(); err != nil {
		return err
	}
	var b store.Batch
	b.Put(r.node, nonVotingKey(s, id), nil)
	b.Put(r.node, shardKey(keyRejoining, s), binary.BigEndian.AppendUint64(nil, uint64(id)))
	if err := r.db.Commit(&b, true); err != nil {
		return err
	}
	old := g.replica.Load()
	err := r.host.StopReplica(raftShard(s), old)
	if err != nil && !errors.Is(err, dragonboat.ErrShardNotFound) {
		return fault.Wrap(fault.Internal, err, "stop the replica of shard %d", s)
	}
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	if err := r.host.SyncRemoveData(ctx, raftShard(s), old); err != nil {
		return fault.Wrap(fault.Internal, err, "remove the log of shard %d", s)
	}
	return g.startRejoined(id)
}

func (g *group) isSupersededBy(id uint64) bool {
	current := g.replica.Load()
	return current != 0 && id > current && nodeOf(id) == g.r.opts.Node
}

func (g *group) requireNoPartialSnapshot() error {
	v := g.r.db.View()
	defer v.Release()
	installing, err := g.isInstalling(v)
	if err == nil && installing {
		err = fault.New(fault.StorageUnavailable, "shard %d can't rejoin its group while a snapshot is "+
			"half installed; if this persists, replace the node with CLUSTER REPLACE", g.shard)
	}
	return err
}

func (g *group) startRejoined(id replica.ReplicaID) error {
	if err := g.requireNoPartialSnapshot(); err != nil {
		return err
	}
	g.founded.Store(false)
	return g.r.start(g.shard, id, nil, true)
}

// rejoinSoon runs Rejoin in the background, unless it is running. It serves the system shard, where
// a node learns of its new replica only from the leader's messages to that replica. After a
// failure, the next such message tries again.
func (g *group) rejoinSoon(id uint64) {
	if !g.rejoin.running.CompareAndSwap(false, true) {
		return
	}
	g.r.goUnlessClosed(func() {
		defer g.rejoin.running.Store(false)
		if err := g.r.Rejoin(g.r.life, g.shard, replica.ReplicaID(id)); err != nil {
			g.r.opts.Logger.Warn("failed to rejoin a shard without a vote; will retry",
				"shard", g.shard, "error", err)
		}
	})
}

// rejoiningAs returns the replica that is taking over the shard's data, or 0.
func (g *group) rejoiningAs(v *store.View) (replica.ReplicaID, error) {
	val, found, err := v.Get(g.r.node, shardKey(keyRejoining, g.shard))
	if err != nil || !found {
		return 0, err
	}
	if len(val) != 8 {
		return 0, fault.New(fault.Corruption, "the replica id of shard %d is damaged", g.shard)
	}
	return replica.ReplicaID(binary.BigEndian.Uint64(val)), nil
}

// resumeRejoins finishes the calls of Rejoin that a crash interrupted, and returns their shards.
func (r *Log) resumeRejoins() (map[ident.ShardID]bool, error) {
	v := r.db.View()
	defer v.Release()
	started := make(map[ident.ShardID]bool)
	for _, info := range r.host.GetNodeHostInfo(dragonboat.NodeHostInfoOption{}).LogInfo {
		g := r.group(ident.ShardID(info.ShardID - 1))
		if g == nil {
			continue
		}
		id, err := g.rejoiningAs(v)
		if err == nil && info.ReplicaID < uint64(id) {
			err = r.host.RemoveData(info.ShardID, info.ReplicaID)
		}
		if err != nil {
			return nil, fault.Wrap(fault.Internal, err, "remove the old log of shard %d", g.shard)
		}
	}
	for _, g := range r.allGroups() {
		id, err := g.rejoiningAs(v)
		if started[g.shard] = id != 0; err == nil && id != 0 {
			err = g.startRejoined(id)
		}
		if err != nil {
			return nil, err
		}
	}
	return started, nil
}

// openRejoined returns the applied index to report to dragonboat. That is 0 while a new replica
// takes over the shard's data (Rejoin), since dragonboat requires a new replica to be empty.
func (g *group) openRejoined(v *store.View, applied uint64) (uint64, error) {
	id, err := g.rejoiningAs(v)
	if g.rejoin.recorded.Store(id != 0); id == 0 {
		g.rejoin.skipUpTo.Store(0)
		return applied, err
	}
	g.rejoin.skipUpTo.Store(applied)
	return 0, nil
}

// unapplied returns list without the entries that the node's previous replica applied before
// Rejoin. It also deletes keyRejoining, since a restart can now report the real applied index.
func (g *group) unapplied(list []statemachine.Entry) ([]statemachine.Entry, error) {
	if g.rejoin.recorded.Swap(false) {
		if err := g.r.clearFlag(shardKey(keyRejoining, g.shard)); err != nil {
			return nil, err
		}
	}
	skip := g.rejoin.skipUpTo.Load()
	for len(list) > 0 && list[0].Index <= skip {
		list = list[1:]
	}
	return list, nil
}
