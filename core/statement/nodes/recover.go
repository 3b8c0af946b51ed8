package nodes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// recoveryPlan is how a shard without a majority would be recovered.
type recoveryPlan struct {
	shard ident.ShardID
	lost  []ident.NodeID // sorted
	on    ident.NodeID
	from  replica.ReplicaState // of that node; without a vote, the shard starts empty
}

// statement returns the statement that confirms the plan.
func (r *recoveryPlan) statement() string {
	sql := fmt.Sprintf("CLUSTER RECOVER SHARD %d WITHOUT %s", r.shard, nodeList(r.lost))
	if !r.from.Votes {
		sql += " EMPTY"
	}
	return sql
}

// losses describes the cost of the plan.
func (r *recoveryPlan) losses() string {
	rows := "no replica is left, so all of its rows are lost unless you restore them from a backup"
	if r.from.Votes && r.from.Seq == 0 {
		rows = fmt.Sprintf("the replica on node %d has not got the shard's rows yet, so all of them "+
			"may be lost unless you restore them from a backup", r.on)
	} else if r.from.Votes {
		rows = fmt.Sprintf("the replica on node %d has applied the writes up to %s, and later ones "+
			"may be lost, including parts of transactions, erasures, schema changes, and removals of "+
			"members and groups",
			r.on, r.from.Seq.Time().UTC().Format(time.RFC3339))
	}
	return fmt.Sprintf("%s; nodes %s can never return with their data, for any shard",
		rows, nodeList(r.lost))
}

func nodeList(nodes []ident.NodeID) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes), "[]"), " ", ", ")
}

// recover starts the recovery of a shard, provided that the statement names exactly what is lost.
func (p *nodes) recover(ctx context.Context, n *ast.ClusterRecover) (string, error) {
	plan, err := p.planRecovery(ctx, n.Shard)
	if err != nil {
		return "", err
	}
	named := slices.Compact(slices.Sorted(slices.Values(n.Without)))
	if !slices.Equal(named, plan.lost) || n.Empty == plan.from.Votes {
		return "", fault.New(fault.InvalidParameter, "shard %d has lost its majority, and nothing "+
			"was changed. If you recover it: %s. Start those nodes if you can. If they are gone for "+
			"good, run: %s", n.Shard, plan.losses(), plan.statement())
	}
	err = p.Members.Recover(ctx, n.Shard, plan.on, n.Empty, plan.lost)
	return fmt.Sprintf("node %d is recovering shard %d: %s; see system.shards for progress",
		plan.on, n.Shard, plan.losses()), err
}

// planRecovery asks all nodes about a shard, and fails unless it has lost its majority.
func (p *nodes) planRecovery(ctx context.Context, id ident.ShardID) (*recoveryPlan, error) {
	shards, err := p.Members.Shards()
	switch {
	case err != nil:
		return nil, err
	case int(id) >= len(shards):
		return nil, fault.New(fault.NotFound, "there is no shard %d; see system.shards", id)
	}
	s := &shards[id]
	states, err := p.replicaStates(ctx, id)
	if err != nil {
		return nil, err
	}
	if state, answers := states[s.RecoverOn]; answers && (state.Votes || s.RecoverEmpty) {
		return nil, fault.New(fault.InvalidParameter,
			"node %d is already recovering shard %d; see system.shards for progress", s.RecoverOn, id)
	}
	plan := &recoveryPlan{shard: id, on: p.Log.Node()}
	for _, n := range append(s.Voters(), s.RecoverOn) {
		if _, answers := states[n]; !answers && n != 0 && !slices.Contains(plan.lost, n) {
			plan.lost = append(plan.lost, n)
		}
	}
	slices.Sort(plan.lost)
	led := false
	for n, state := range states {
		led = led || state.Leader == n
		if state.Votes && (!plan.from.Votes || cmp.Or(cmp.Compare(state.Term, plan.from.Term),
			cmp.Compare(state.Index, plan.from.Index), cmp.Compare(plan.on, n)) > 0) {
			plan.on, plan.from = n, state
		}
	}
	if led || len(plan.lost) == 0 || 2*len(plan.lost) < len(s.Voters()) {
		return nil, fault.New(fault.InvalidParameter, "shard %d has a leader or a responding "+
			"majority, so it needs no recovery; remove a dead node with CLUSTER REPLACE or CLUSTER "+
			"LEAVE", id)
	}
	// A listed voter has no vote if the others were lost before it heard of its promotion.
	for _, n := range s.Has {
		state, answers := states[n]
		if answers && !plan.from.Votes && (state.Seq > 0 || slices.Contains(s.NonVoting, n)) {
			return nil, fault.New(fault.InvalidParameter, "all voters of shard %d are lost, but node %d "+
				"has its rows; take that node out of the cluster with recover --alone", id, n)
		}
	}
	return plan, p.checkDead(plan.lost)
}

// checkDead fails unless the other members can't reach the nodes either.
func (p *nodes) checkDead(nodes []ident.NodeID) error {
	for _, n := range nodes {
		if !p.Watch.Routes.Dead(n, 0) {
			return fault.New(fault.InvalidParameter, "node %d does not respond to this node, but "+
				"others have heard from it lately; check the network, and try again in a few seconds", n)
		}
	}
	return nil
}

// replicaStates returns the state of a shard on each member that responds.
func (p *nodes) replicaStates(ctx context.Context, id ident.ShardID) (
	map[ident.NodeID]replica.ReplicaState, error,
) {
	nodes, err := p.present()
	if err != nil {
		return nil, err
	}
	list, errs := member.AskAll(ctx, p.Watch, p.replicaState, nodes, id)
	states := make(map[ident.NodeID]replica.ReplicaState)
	for i, n := range nodes {
		if errs[i] == nil {
			states[n] = list[i]
		} else if p.Watch.Routes.Answers(n) {
			return nil, errs[i]
		}
	}
	return states, ctx.Err()
}

func (p *nodes) replicaStateHere(
	_ context.Context, _, s ident.ShardID, emit func(replica.ReplicaState) error,
) error {
	groups, ok := p.Groups.(interface {
		ReplicaState(ident.ShardID) (replica.ReplicaState, error)
	})
	if !ok {
		return fault.New(fault.Unsupported, "this node cannot recover shards")
	}
	state, err := groups.ReplicaState(s)
	if err != nil {
		return err
	}
	v := p.DB.View()
	split, err := v.SplitState(s)
	if v.Release(); err != nil {
		return err
	}
	if split.Count == 0 { // a partial copy from a split, which the recovery discards
		state.Seq = 0
	}
	return emit(state)
}
