package member

import (
	"context"
	"math"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Recover starts the recovery of a shard on a node, from its replica or empty. The lost nodes are
// shut out for good, and leave the cluster. The caller has checked that the shard has no majority.
func (b *Book) Recover(
	ctx context.Context, id ident.ShardID, on ident.NodeID, empty bool, lost []ident.NodeID,
) error {
	return b.change(ctx, func(st *state) error {
		if id == ident.SystemShard || int(id) >= len(st.shards) ||
			st.shards[id].Recoveries == math.MaxUint16 {
			return fault.New(fault.InvalidParameter, "shard %d cannot be recovered", id)
		}
		for _, node := range lost {
			if err := st.leave(node, b.Now()); err != nil {
				return err
			}
			n, _ := st.node(node) // leave has found it
			n.Lost = true
		}
		s := &st.shards[id]
		s.Recoveries, s.RecoverOn, s.RecoverEmpty = s.Recoveries+1, on, empty
		replan(st.nodes, st.shards, b.Replicas)
		return nil
	})
}

// recover runs a shard's recovery if it is this node's. Afterwards the shard has one replica, and
// gets the others by ordinary moves.
func (a *Agent) recover(ctx context.Context, s *Shard) error {
	if s.RecoverOn != a.Groups.Node() || a.recoverShard == nil {
		return nil
	}
	err := a.recoverShard(ctx, s.ID)
	if err == nil {
		err = a.edit(ctx, s.ID, func(d *Shard) {
			if d.Recoveries == s.Recoveries {
				d.Has, d.Replicas, d.Ready = []ident.NodeID{s.RecoverOn}, nil, nil
				d.RecoverOn, d.RecoverEmpty = 0, false
			}
		})
	}
	switch {
	case err == nil:
		a.Logger.Warn("recovered a shard that had lost its majority",
			"shard", s.ID, "empty", s.RecoverEmpty)
	case ctx.Err() == nil:
		a.Logger.Warn("failed to recover a shard; will retry", "shard", s.ID, "error", err)
	}
	return err
}

// recoverer is a Log that can recover a shard; see raft.Log.
type recoverer interface {
	Recover(context.Context, ident.ShardID) error
}

// recoverShard makes this node the only replica of a shard, which then knows all tables.
func (s *Self) recoverShard(ctx context.Context, shard ident.ShardID) error {
	log, ok := s.Log.(recoverer)
	if !ok || s.RepairShard == nil {
		return fault.New(fault.Unsupported, "this node cannot recover shards")
	}
	if err := log.Recover(ctx, shard); err != nil {
		return err
	}
	return s.RepairShard(ctx, shard)
}
