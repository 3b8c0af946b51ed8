package raft

import (
	"context"
	"sync/atomic"

	"github.com/lni/dragonboat/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Figures returns the figures of a shard's group.
func (r *Log) Figures(s ident.ShardID) (f replica.GroupFigures) {
	g := r.group(s)
	if g == nil {
		return f
	}
	f = replica.GroupFigures{
		Replica: replica.ReplicaID(g.replica.Load()), Applied: g.applied.Load(), LogBytes: g.size.Load(),
		Reads: g.held.Load(),
	}
	f.Leader, f.Term = r.Leader(s)
	if first, last := g.logRange(); last >= first {
		f.Entries = last - first + 1
		if last > f.Applied {
			f.Behind = last - f.Applied
		}
	}
	return f
}

// Follows returns the shards in which this node has a vote and that it does not lead: it is to have
// what the leader has. It may know of no leader, since heartbeats wait behind rows on a slow link.
func (r *Log) Follows() (list []ident.ShardID) {
	r.using.RLock()
	defer r.using.RUnlock()
	if r.closed {
		return nil
	}
	info := r.host.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true})
	for _, s := range info.ShardInfoList {
		if !s.Pending && !s.IsNonVoting && nodeOf(s.LeaderID) != r.opts.Node {
			list = append(list, ident.ShardID(s.ShardID-1))
		}
	}
	return list
}

// logRange returns the indexes of the first and the last entry that the log has; the
// last is the smaller one when it has none.
func (g *group) logRange() (first, last uint64) {
	g.r.using.RLock()
	defer g.r.using.RUnlock()
	if g.r.closed {
		return 1, 0
	}
	log, err := g.r.host.GetLogReader(raftShard(g.shard))
	if err != nil {
		return 1, 0
	}
	return log.GetRange()
}

// totals count from the start of the node on.
type totals struct{ proposals, noQuorum, sent, installed atomic.Int64 }

// Totals returns the figures of all groups.
func (r *Log) Totals() replica.Totals {
	t := replica.Totals{
		Proposals: r.totals.proposals.Load(), NoQuorum: r.totals.noQuorum.Load(),
		Sent: r.totals.sent.Load(), Installed: r.totals.installed.Load(),
	}
	for _, g := range r.allGroups() {
		f := r.Figures(g.shard)
		t.Behind += f.Behind
		if f.Reads {
			t.Held++
		}
		switch {
		case f.Leader == r.opts.Node:
			t.Led++
		case f.Leader == 0 && f.Replica != 0:
			t.Leaderless++
		}
	}
	return t
}

// noted counts a refusal for want of a majority.
func (t *totals) noted(err error) error {
	if fault.Is(err, fault.NoQuorum) {
		t.noQuorum.Add(1)
	}
	return err
}

// Propose implements replica.Log. Where a command was given to the group and no answer came
// within Options.Timeout, it fails with a NO_QUORUM that says so.
func (r *Log) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	r.totals.proposals.Add(1)
	out, err := r.propose(ctx, c)
	return out, r.totals.noted(err)
}

// Barrier implements replica.Log by a lease, or else by ReadIndex.
func (r *Log) Barrier(ctx context.Context, shards ...ident.ShardID) error {
	return r.totals.noted(r.barrier(ctx, shards))
}
