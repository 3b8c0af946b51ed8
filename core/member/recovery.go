package member

import (
	"context"
	"math"
	"slices"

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
	var complete bool
	err := a.recoverShard(ctx, s.ID)
	if err == nil {
		complete, err = a.repair(ctx, s.ID)
	}
	if err == nil {
		err = a.edit(ctx, s.ID, func(d *Shard) {
			if d.Recoveries == s.Recoveries {
				d.Has, d.Replicas, d.Ready = []ident.NodeID{s.RecoverOn}, nil, nil
				d.RecoverOn, d.RecoverEmpty, d.Unrepaired = 0, false, !complete
				d.NonVoting = nil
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

// repair brings a recovered shard up to date, and reports whether all other shards took part.
func (a *Agent) repair(ctx context.Context, s ident.ShardID) (complete bool, err error) {
	delete(a.skipped, s)
	skipped, err := a.repairShard(ctx, s)
	if err != nil || len(skipped) == 0 {
		return err == nil, err
	}
	if a.skipped == nil {
		a.skipped = make(map[ident.ShardID][]ident.ShardID)
	}
	a.skipped[s] = skipped
	a.Logger.Warn("the lists of groups of a recovered shard are incomplete until other shards are "+
		"available", "shard", s, "unavailable", skipped)
	return false, nil
}

// finishRepair repeats the incomplete repair of a shard that this node leads. A repair reads all
// groups, so the next one waits until a skipped shard is back, or the shard has a new leader.
func (a *Agent) finishRepair(ctx context.Context, shards []Shard, s *Shard) error {
	if !s.Unrepaired || a.repairShard == nil {
		return nil
	}
	skipped, tried := a.skipped[s.ID]
	if tried && !slices.ContainsFunc(shards, func(o Shard) bool {
		return slices.Contains(skipped, o.ID) && o.RecoverOn == 0 && a.routes.MajorityAnswers(o.Has)
	}) {
		return nil
	}
	if complete, err := a.repair(ctx, s.ID); !complete {
		return err
	}
	a.Logger.Info("repaired the lists of groups of a recovered shard", "shard", s.ID)
	return a.edit(ctx, s.ID, func(d *Shard) {
		if d.Recoveries == s.Recoveries {
			d.Unrepaired = false
		}
	})
}

// recoverer is a Log that can recover a shard; see raft.Log.
type recoverer interface {
	Recover(context.Context, ident.ShardID) error
}

// recoverShard makes this node the only replica of a shard.
func (s *Self) recoverShard(ctx context.Context, shard ident.ShardID) error {
	log, ok := s.Log.(recoverer)
	if !ok || s.RepairShard == nil {
		return fault.New(fault.Unsupported, "this node cannot recover shards")
	}
	return log.Recover(ctx, shard)
}
