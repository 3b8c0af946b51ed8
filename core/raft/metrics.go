package raft

import (
	"sync/atomic"

	"github.com/lni/dragonboat/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// Figures returns the metrics of a shard's Raft group, or zero for an unknown shard.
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

// Follows returns the shards in which this node is a voting follower, and so is
// expected to keep up with the leader. That includes shards without a known leader,
// because on a slow link heartbeats queue up after rows.
func (r *Log) Follows() (list []ident.ShardID) {
	r.closeMu.RLock()
	defer r.closeMu.RUnlock()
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

// logRange returns the indexes of the first and last entry in the replica's log. If
// the log is empty or unavailable, last < first.
func (g *group) logRange() (first, last uint64) {
	g.r.closeMu.RLock()
	defer g.r.closeMu.RUnlock()
	if g.r.closed {
		return 1, 0
	}
	log, err := g.r.host.GetLogReader(raftShard(g.shard))
	if err != nil {
		return 1, 0
	}
	return log.GetRange()
}

// totals are the counters of replica.Totals, since the node started.
type totals struct{ proposals, noQuorum, sent, installed atomic.Int64 }

// Totals returns the metrics summed over all groups.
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

func (t *totals) countNoQuorum(err error) error {
	if fault.Is(err, fault.NoQuorum) {
		t.noQuorum.Add(1)
	}
	return err
}
