package raft

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Members returns the current members of a shard's group, as confirmed by a majority.
func (r *Log) Members(ctx context.Context, s ident.ShardID) (m replica.Membership, err error) {
	err = r.retryGroupRequest(ctx, s, func(ctx context.Context) error {
		m, err = r.members(ctx, s)
		return err
	})
	if err == nil && len(m.Voting) == 1 {
		r.resumeNonVoting(s, m)
	}
	return m, err
}

// resumeNonVoting makes a group's only voter resume replication to non-voting replicas.
//
// A read that is waiting for the second voter when that is removed stays pending in dragonboat
// until the group has two voters again. Meanwhile non-voting replicas get no heartbeats, and
// after one lost message the leader sends them nothing until they respond to one. So a new
// replica could never catch up. This function fakes their response, which confirms no read and
// acknowledges no entry. It runs regularly because the leader's agent polls Members.
func (r *Log) resumeNonVoting(s ident.ShardID, m replica.Membership) {
	g := r.group(s)
	leader, term := r.Leader(s)
	if leader != r.opts.Node || r.opts.Alone {
		return
	}
	for id := range m.NonVoting {
		if g.leases.lacksHeartbeat(uint64(id)) {
			r.deliverLocally(raftpb.Message{
				Type: raftpb.HeartbeatResp, ShardID: raftShard(s), From: uint64(id),
				To: g.replica.Load(), Term: term,
			})
		}
	}
}

func (r *Log) members(ctx context.Context, s ident.ShardID) (m replica.Membership, err error) {
	got, err := r.host.SyncGetShardMembership(ctx, raftShard(s))
	if err != nil {
		return m, err
	}
	m = replica.Membership{
		Voting: map[replica.ReplicaID]string{}, NonVoting: map[replica.ReplicaID]string{},
		Removed: map[replica.ReplicaID]bool{},
	}
	for id, addr := range got.Nodes {
		m.Voting[replica.ReplicaID(id)] = addr
	}
	for id, addr := range got.NonVotings {
		m.NonVoting[replica.ReplicaID(id)] = addr
	}
	for id := range got.Removed {
		m.Removed[replica.ReplicaID(id)] = true
	}
	return m, nil
}

// AddReplica makes node n a voting member of a group, promoting it if necessary. It
// returns the id of the replica, which that node must start with StartGroup.
func (r *Log) AddReplica(ctx context.Context, s ident.ShardID, n ident.NodeID, addr string) (
	replica.ReplicaID, error,
) {
	return r.add(ctx, s, n, addr, true)
}

// AddNonVoting is like AddReplica, but gives no vote, so the member can catch up before it counts.
func (r *Log) AddNonVoting(ctx context.Context, s ident.ShardID, n ident.NodeID, addr string) (
	replica.ReplicaID, error,
) {
	return r.add(ctx, s, n, addr, false)
}

func (r *Log) add(
	ctx context.Context, s ident.ShardID, n ident.NodeID, addr string, votes bool,
) (id replica.ReplicaID, err error) {
	err = r.retryGroupRequest(ctx, s, func(ctx context.Context) error {
		m, err := r.members(ctx, s)
		if err != nil {
			return err
		}
		id = m.Replica(n)
		switch {
		case id == 0:
			if err := r.freeAddress(ctx, s, m, addr); err != nil {
				return err
			}
			id = max(m.Next(n), r.group(s).lowestReplica(n))
		case !votes, m.Voting[id] != "":
			return nil
		}
		if err := r.pauseLeases(ctx, s); err != nil {
			return err
		}
		if votes {
			return r.host.SyncRequestAddReplica(ctx, raftShard(s), uint64(id), addr, 0)
		}
		return r.host.SyncRequestAddNonVoting(ctx, raftShard(s), uint64(id), addr, 0)
	})
	return id, err
}

// freeAddress removes the member that has addr, if any, since dragonboat allows an
// address only once in a group. A new node is taking over the address, so that
// member can't be running, and the group loses no working replica.
func (r *Log) freeAddress(
	ctx context.Context, s ident.ShardID, m replica.Membership, addr string,
) error {
	for _, list := range []map[replica.ReplicaID]string{m.Voting, m.NonVoting} {
		for id, at := range list {
			switch {
			case !strings.EqualFold(at, addr):
			case id.Node() == r.opts.Node:
				return fault.New(fault.InUse, "node %d is still running at %s; stop it", id.Node(), at)
			default:
				return r.host.SyncRequestDeleteReplica(ctx, raftShard(s), uint64(id), 0)
			}
		}
	}
	return nil
}

// RemoveReplica removes node n from a group, if present. The node must then call StopGroup.
func (r *Log) RemoveReplica(ctx context.Context, s ident.ShardID, n ident.NodeID) error {
	return r.retryGroupRequest(ctx, s, func(ctx context.Context) error {
		m, err := r.members(ctx, s)
		if err != nil {
			return err
		}
		id := m.Replica(n)
		if id == 0 {
			return nil
		}
		if len(m.Voting) == 1 && m.Voting[id] != "" {
			return fault.New(fault.InvalidParameter,
				"node %d has the only replica of shard %d; add another replica first", n, s)
		}
		if err := r.pauseLeases(ctx, s); err != nil {
			return err
		}
		return r.host.SyncRequestDeleteReplica(ctx, raftShard(s), uint64(id), 0)
	})
}

// TransferLeader makes node n the leader of a group, and waits until it is.
func (r *Log) TransferLeader(ctx context.Context, s ident.ShardID, n ident.NodeID) error {
	return r.retryGroupRequest(ctx, s, func(ctx context.Context) error {
		m, err := r.members(ctx, s)
		if err != nil {
			return err
		}
		id := m.Replica(n)
		if m.Voting[id] == "" {
			return fault.New(fault.InvalidParameter, "node %d is not a voting member of shard %d",
				n, s)
		}
		changed := r.group(s).leaderChanged()
		if leader, _ := r.Leader(s); leader == n {
			return nil
		}
		if err := r.pauseLeases(ctx, s); err != nil {
			return err
		}
		if err := r.host.RequestLeaderTransfer(raftShard(s), uint64(id)); err != nil {
			return err
		}
		wait := time.NewTimer(electionRTT * r.opts.RTT)
		defer wait.Stop()
		select {
		case <-changed:
		case <-wait.C:
		case <-ctx.Done():
		}
		if leader, _ := r.Leader(s); leader == n {
			return nil
		}
		return dragonboat.ErrShardNotReady // makes retryGroupRequest try again
	})
}

// pauseLeases suspends a group's read leases, and waits until they and the promises
// not to vote have expired. Writes continue during this wait, whereas they would
// stall if the leader transfer or membership change itself had to wait.
func (r *Log) pauseLeases(ctx context.Context, s ident.ShardID) error {
	if wait := r.group(s).leases.pause(); wait > 0 {
		return retry.Sleep(ctx, wait)
	}
	return nil
}

// StartGroup starts a replica that AddReplica or AddNonVoting has given to this node.
// It returns before the replica has caught up.
func (r *Log) StartGroup(s ident.ShardID, id replica.ReplicaID, votes bool) error {
	r.replicasMu.RLock()
	defer r.replicasMu.RUnlock()
	if r.replicasClosed {
		return replica.ErrClosing
	}
	g := r.group(s)
	if g == nil || id.Node() != r.opts.Node {
		return fault.New(fault.InvalidParameter,
			"replica %v of shard %d does not belong to this node", id, s)
	}
	if g.replica.Load() == uint64(id) {
		return nil
	}
	v := r.db.View()
	seq, err := apply.AppliedSeq(v, g.part)
	v.Release()
	if err != nil {
		return err
	}
	if seq > 0 {
		return fault.New(fault.NotEmpty, "this node has data for shard %d that does not belong "+
			"to the cluster; start it with an empty data directory", s)
	}
	if !votes {
		if err := r.setFlag(nonVotingKey(s, id)); err != nil {
			return err
		}
	}
	return r.start(s, id, nil, true)
}

// FoundGroup starts this node's replica of a new, empty group, unless the node has
// had a replica and left the group. All founding nodes must pass the same members.
func (r *Log) FoundGroup(s ident.ShardID, members Members) error {
	r.replicasMu.RLock()
	defer r.replicasMu.RUnlock()
	if r.replicasClosed {
		return replica.ErrClosing
	}
	if left, err := r.hasFlag(shardKey(keyLeft, s)); left || err != nil {
		return err
	}
	return r.startNew(s, members)
}

// StopGroup stops this node's replica of a shard and deletes its data. The node
// must have been removed from the group, or the group may lose acknowledged writes.
func (r *Log) StopGroup(ctx context.Context, s ident.ShardID) error {
	r.replicasMu.RLock()
	defer r.replicasMu.RUnlock()
	if r.replicasClosed {
		return replica.ErrClosing
	}
	g := r.group(s)
	if g == nil {
		return nil
	}
	id := g.replica.Load()
	if id == 0 {
		return nil
	}
	g.held.Store(false)
	r.opts.OnLost(s)
	err := r.host.StopReplica(raftShard(s), id)
	if err != nil && !errors.Is(err, dragonboat.ErrShardNotFound) {
		return fault.Wrap(fault.Internal, err, "stop the replica of shard %d", s)
	}
	if err := r.setFlag(shardKey(keyLeft, s)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	if err := r.host.SyncRemoveData(ctx, raftShard(s), id); err != nil {
		return fault.Wrap(fault.Internal, err, "remove the log of shard %d", s)
	}
	if err := r.dropShardData(s); err != nil {
		return err
	}
	g.founded.Store(false)
	g.replica.Store(0)
	return nil
}

// retryGroupRequest calls f until it succeeds, fails permanently, or Options.Timeout has
// passed. A request to a leader that has just died gets no response, so each attempt has
// a shorter timeout. f must be safe to repeat, usually by reading the members first.
func (r *Log) retryGroupRequest(
	ctx context.Context, s ident.ShardID, f func(context.Context) error,
) error {
	if r.group(s) == nil || !r.group(s).held.Load() {
		return replica.NotHere(s)
	}
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	backoff := attemptBackoff(r.opts.Again)
	for timeouts := 0; ; {
		attempt, end := context.WithTimeout(ctx, backoff.Delay(timeouts+1))
		err := f(attempt)
		late := attempt.Err() != nil || errors.Is(err, dragonboat.ErrTimeout) ||
			errors.Is(err, dragonboat.ErrTimeoutTooSmall) || errors.Is(err, dragonboat.ErrInvalidDeadline)
		end()
		var ours *fault.Error
		switch {
		case err == nil:
			return nil
		case errors.As(err, &ours), replica.IsElsewhere(err):
			return err
		case ctx.Err() != nil:
			return fault.New(fault.NoQuorum,
				"this node can't reach the leader or a majority of shard %d; the change "+
					"may still take effect, so check system.shards before you retry", s)
		case late:
			timeouts++
		case errors.Is(err, dragonboat.ErrShardNotFound):
			return replica.NotHere(s)
		case errors.Is(err, dragonboat.ErrClosed):
			return replica.ErrClosing
		case !dragonboat.IsTempError(err) && !errors.Is(err, dragonboat.ErrRejected):
			return fault.Wrap(fault.Internal, err, "change the Raft group of shard %d", s)
		}
		_ = retry.Sleep(ctx, retryPause) // the next attempt fails if ctx has ended
	}
}
