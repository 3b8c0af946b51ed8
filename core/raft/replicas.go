package raft

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/store"
)

func nodeOf(id uint64) ident.NodeID { return replica.ReplicaID(id).Node() }

// The election timeout and the heartbeat interval, in units of Options.RTT.
const (
	electionRTT  = 8
	heartbeatRTT = 2
)

// maxUnappliedBytes bounds the entries of a group that wait in memory to be
// applied. Above it, dragonboat temporarily refuses proposals.
const maxUnappliedBytes = 64 << 20

// startGroups restarts the node's replicas, and founds the missing ones of Options.Groups.
func (r *Log) startGroups(ctx context.Context) error {
	if err := r.addGroups(r.machine.LastShard()); err != nil {
		return err
	}
	known, err := r.resumeRejoins()
	if err != nil {
		return err
	}
	for _, info := range r.host.GetNodeHostInfo(dragonboat.NodeHostInfoOption{}).LogInfo {
		s := ident.ShardID(info.ShardID - 1)
		if known[s] {
			continue
		}
		switch err := r.start(s, replica.ReplicaID(info.ReplicaID), nil, false); {
		case err == nil:
			known[s] = true
		case !errors.Is(err, dragonboat.ErrReplicaRemoved):
			return err
		}
	}
	for s, members := range r.opts.Groups {
		if known[s] {
			continue
		}
		left, err := r.hasFlag(shardKey(keyLeft, s))
		switch {
		case err != nil:
		case left:
			err = r.dropShardData(s) // the node left the group, but may have crashed before this
		default:
			err = r.startNew(s, members)
		}
		// ErrReplicaRemoved means that the node left the group under a release without keyLeft.
		if err != nil && !errors.Is(err, dragonboat.ErrReplicaRemoved) {
			return err
		}
	}
	for _, g := range r.allGroups() {
		if err := r.finishInherited(ctx, g); err != nil {
			return err
		}
	}
	return nil
}

// start starts replica id of a shard, and returns once the shard is readable. Pass members
// to found a new group, join to enter an existing one, and neither to restart a replica.
func (r *Log) start(s ident.ShardID, id replica.ReplicaID, members Members, join bool) error {
	g := r.group(s)
	if g == nil {
		return fault.New(fault.InvalidParameter, "shard %d does not exist in this cluster", s)
	}
	first := make(map[uint64]string)
	for n, addr := range members {
		if n == r.opts.Node {
			first[uint64(id)] = addr
		} else {
			first[uint64(replica.FirstReplica(n))] = addr
		}
	}
	nonVoting, err := r.hasFlag(nonVotingKey(s, id))
	if err != nil {
		return err
	}
	if err := r.checkAppliedIndex(g); err != nil {
		return err
	}
	g.leases.start(uint64(id), !join && len(members) == 0)
	ready := make(chan struct{})
	var watch sync.WaitGroup
	watch.Go(func() {
		select {
		case <-r.stalled: // the node has failed, so the replica would never become ready
			untilStopped(func() error { return r.host.StopReplica(raftShard(s), uint64(id)) }, ready)
		case <-ready:
		}
	})
	err = r.host.StartOnDiskReplica(first, join,
		func(uint64, uint64) statemachine.IOnDiskStateMachine { return stateMachine{g} },
		groupConfig(s, id, nonVoting))
	close(ready)
	watch.Wait()
	if f := r.failed.Load(); f != nil {
		return f
	}
	// A node that lags may try to start a replica that it has already removed. dragonboat refuses,
	// but has recorded the replica again by then, and would list it at every later start.
	if errors.Is(err, dragonboat.ErrReplicaRemoved) {
		if err := r.host.RemoveData(raftShard(s), uint64(id)); err != nil {
			return fault.Wrap(fault.Internal, err, "forget the removed replica of shard %d", s)
		}
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err, "start the replica of shard %d", s)
	}
	// This fails only if the replica was removed meanwhile, and then no log is needed.
	if log, err := r.host.GetLogReader(raftShard(s)); err == nil {
		g.durable.Store(&replicaLog{log, uint64(id)})
	}
	g.heldMu.Lock()
	defer g.heldMu.Unlock()
	g.replica.Store(uint64(id))
	g.held.Store(true)
	return nil
}

// untilStopped calls stop until it succeeds or ready is closed. It aborts the start
// of a replica: dragonboat refuses to stop one that it has not registered yet, and
// would then wait for ever for it to become ready.
func untilStopped(stop func() error, ready <-chan struct{}) {
	tick := time.NewTicker(retryPause)
	defer tick.Stop()
	for stop() != nil {
		select {
		case <-tick.C:
		case <-ready:
			return
		}
	}
}

// checkAppliedIndex returns an error if the shard's applied index can't be read.
// The same error from stateMachine.Open would crash the process.
func (r *Log) checkAppliedIndex(g *group) error {
	v := r.db.View()
	defer v.Release()
	_, _, err := appliedIndex(v, g.part)
	return err
}

func groupConfig(s ident.ShardID, id replica.ReplicaID, nonVoting bool) config.Config {
	return config.Config{
		ReplicaID: uint64(id), ShardID: raftShard(s), IsNonVoting: nonVoting,
		CheckQuorum: true, PreVote: true, ElectionRTT: electionRTT, HeartbeatRTT: heartbeatRTT,
		MaxInMemLogSize: maxUnappliedBytes, WaitReady: true,
		DisableAutoCompactions: true, // they can panic, so group.compact requests them instead
	}
}

// startNew starts this node's replica of a new group. Data from a standalone server becomes the
// group's initial state; this node must then be the only member, and others are added later.
func (r *Log) startNew(s ident.ShardID, members Members) error {
	g := r.group(s)
	if g == nil || members[r.opts.Node] == "" {
		return fault.New(fault.InvalidParameter,
			"node %d is not a member of the Raft group of shard %d", r.opts.Node, s)
	}
	v := r.db.View()
	defer v.Release()
	seq, err := apply.AppliedSeq(v, g.part)
	if err != nil {
		return err
	}
	if seq > 0 {
		if len(members) > 1 {
			return fault.New(fault.InvalidParameter,
				"this node already has data for shard %d; start a cluster with only this node, "+
					"then join the other nodes to it", s)
		}
		if err := r.setFlag(shardKey(keyInherited, s)); err != nil {
			return err
		}
	}
	g.founded.Store(true)
	return r.start(s, replica.FirstReplica(r.opts.Node), members, false)
}

// Prefixes of flags in the node's own store partition. A shard id follows, and for keyNonVoting
// also a replica id. See docs/format/shard.md.
const (
	keyInherited = "inherited" // the shard has data that predates its Raft log
	keyNonVoting = "nonvoting" // the replica was started without a vote
	keyLeft      = "left"      // the node has left the shard's group, and must not found it again
)

func shardKey(key string, s ident.ShardID) []byte {
	return binary.BigEndian.AppendUint16([]byte(key), uint16(s))
}

func nonVotingKey(s ident.ShardID, id replica.ReplicaID) []byte {
	return binary.BigEndian.AppendUint64(shardKey(keyNonVoting, s), uint64(id))
}

func (r *Log) hasFlag(key []byte) (bool, error) {
	v := r.db.View()
	defer v.Release()
	_, found, err := v.Get(r.node, key)
	return found, err
}

// setFlag durably adds key, without a value, to the node's partition.
func (r *Log) setFlag(key []byte) error {
	var b store.Batch
	b.Put(r.node, key, nil)
	return r.db.Commit(&b, true)
}

// clearFlag durably deletes key from the node's partition.
func (r *Log) clearFlag(key []byte) error {
	var b store.Batch
	b.Delete(r.node, key)
	return r.db.Commit(&b, true)
}

// finishInherited truncates the log of a group that was founded on existing data.
// The log lacks that data, so a new replica must be made to start from a snapshot.
func (r *Log) finishInherited(ctx context.Context, g *group) error {
	inherited, err := r.hasFlag(shardKey(keyInherited, g.shard))
	if err != nil || !inherited {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*r.opts.Timeout)
	defer cancel()
	for begun := false; !begun; {
		out, err := r.Propose(ctx, &command.Command{Shard: g.shard, Clock: r.clock.Now()})
		if err != nil && !fault.Is(err, fault.NoQuorum) || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		begun = err == nil && out.Err == nil
	}
	if err := g.cutAll(ctx); err != nil {
		return err
	}
	return r.clearFlag(shardKey(keyInherited, g.shard))
}

// cutAll takes a snapshot, and waits until the entries before it are truncated.
func (g *group) cutAll(ctx context.Context) error {
	_, err := g.snapshot(ctx, dragonboat.SnapshotOption{
		OverrideCompactionOverhead: true,
	})
	if err != nil {
		return fault.Wrap(fault.Internal, err, "take a snapshot of shard %d", g.shard)
	}
	log, err := g.r.host.GetLogReader(raftShard(g.shard))
	if err != nil {
		return fault.Wrap(fault.Internal, err, "read the log of shard %d", g.shard)
	}
	for first, _ := log.GetRange(); first <= 1; first, _ = log.GetRange() {
		if err := retry.Sleep(ctx, retryPause); err != nil {
			return fault.Wrap(fault.Internal, err, "truncate the log of shard %d", g.shard)
		}
	}
	return nil
}

// handOver asks other nodes to take over the groups that this node leads, so that a
// shutdown does not cost an election timeout. It waits only briefly for the transfers.
func (r *Log) handOver() {
	r.retireLeases()
	asked := false
	for _, g := range r.allGroups() {
		if leader, _ := r.Leader(g.shard); leader != r.opts.Node || !g.held.Load() {
			continue
		}
		for id := range g.info().Replicas {
			if nodeOf(id) != r.opts.Node {
				// If the transfer fails, the group elects a new leader anyway.
				_ = r.host.RequestLeaderTransfer(raftShard(g.shard), id)
				asked = true
				break
			}
		}
	}
	if asked {
		time.Sleep(3 * r.opts.RTT)
	}
}

// retireLeases waits until no group depends on this node for a lease.
func (r *Log) retireLeases() {
	var longest time.Duration
	for _, g := range r.allGroups() {
		if g.held.Load() {
			longest = max(longest, g.leases.retire())
		}
	}
	time.Sleep(longest)
}

// info returns dragonboat's description of this node's replica, or zero if there is
// none. Its Replicas are the voting members, and may be stale.
func (g *group) info() dragonboat.ShardInfo {
	host := g.r.host.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true})
	for _, s := range host.ShardInfoList {
		if s.ShardID == raftShard(g.shard) {
			return s
		}
	}
	return dragonboat.ShardInfo{}
}
