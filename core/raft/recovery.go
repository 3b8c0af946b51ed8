package raft

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// This file recovers a shard that has lost its majority, while the node keeps serving the others.
//
// While Options.Recovery names this node, the group is cut off from the network, and a standIn
// responds for all other members. The replica wins an election, commits its whole log, records
// a gap in the seqs, and removes the other members with ordinary membership changes. The state
// is read from the stored placement, so it survives a restart, and every step can be repeated.
//
// Seeding a new group from the applied state would drop the end of the log, which may have been
// acknowledged. dragonboat's ImportSnapshot has that flaw too, and needs the node stopped.

func (g *group) recovering() bool { return g.r.opts.Recovery(g.shard).Node == g.r.opts.Node }

// awaitsGap reports whether a recovery on this node has yet to record its gap, the
// command that skips the seqs which the lost replicas may have assigned. Other
// commands must wait until then, or they could reuse those seqs.
func (g *group) awaitsGap() bool {
	rec := g.r.opts.Recovery(g.shard)
	return rec.Node == g.r.opts.Node && g.gapFor.Load() != uint32(rec.Count)
}

// skipLostSeqs makes the shard skip the seqs (commit numbers) that it may have assigned after the
// disk snapshot from which it was restored, since readers may have cursors with them. Each node
// does so before its first command; skipping more than once is harmless.
func (g *group) skipLostSeqs(ctx context.Context) error {
	gap := &command.Command{Shard: g.shard, Clock: g.r.clock.Now(), Gap: true}
	// A cluster that still has older releases can't apply the command, so it skips no seqs.
	if gap.Version() <= g.r.machine.CommandVersion() {
		if out, err := g.r.propose(ctx, gap); err != nil || out.Err != nil {
			return cmp.Or(err, out.Err)
		}
	}
	g.skippedLost.Store(true)
	return nil
}

// lowestReplica returns the lowest id that node n's next replica may have. Each
// recovery starts a new range of ids, because the recovered log may not show all
// that the group has used, and a node refuses to restart an id that it has removed.
func (g *group) lowestReplica(n ident.NodeID) replica.ReplicaID {
	return replica.ReplicaID(g.r.opts.Recovery(g.shard).Count)<<32 | replica.FirstReplica(n)
}

// ReplicaState describes this node's replica of a shard.
func (r *Log) ReplicaState(s ident.ShardID) (state replica.ReplicaState, err error) {
	if f := r.failed.Load(); f != nil {
		return state, f
	}
	state.Leader, _ = r.Leader(s)
	if !r.Holds(s) {
		return state, nil
	}
	g := r.group(s)
	if state.Votes, err = g.hasVote(); err == nil && state.Votes {
		err = g.readLogEnd(&state)
	}
	if err != nil {
		return state, fault.Wrap(fault.Internal, err, "read the log of shard %d", s)
	}
	v := r.db.View()
	defer v.Release()
	state.Seq, err = apply.AppliedSeq(v, g.part)
	return state, err
}

func (g *group) readLogEnd(state *replica.ReplicaState) error {
	log, err := g.r.host.GetLogReader(raftShard(g.shard))
	if err != nil {
		return err
	}
	_, state.Index = log.GetRange()
	state.Term, err = log.Term(state.Index)
	return err
}

// Recover makes this node the only member of a shard that it is recovering. Retry it on an error.
func (r *Log) Recover(ctx context.Context, s ident.ShardID) error {
	g, rec := r.group(s), r.opts.Recovery(s)
	if g == nil || rec.Node != r.opts.Node {
		return replica.NotHere(s)
	}
	// Make the recovery's record durable, so that lost nodes stay blocked even after a crash.
	if err := r.db.Sync(); err != nil {
		return err
	}
	if id := g.lowestReplica(r.opts.Node); rec.Empty && g.replica.Load() != uint64(id) {
		if err := r.foundEmpty(ctx, g, id); err != nil {
			return err
		}
	}
	if g.awaitsGap() {
		out, err := r.Propose(ctx, &command.Command{Shard: s, Clock: r.clock.Now(), Gap: true})
		if err := errors.Join(err, out.Err); err != nil {
			return err
		}
		g.gapFor.Store(uint32(rec.Count))
	}
	m, err := r.Members(ctx, s)
	if err != nil {
		return err
	}
	maps.Copy(m.Voting, m.NonVoting)
	for id := range m.Voting {
		if id.Node() == r.opts.Node {
			continue
		}
		if err := r.RemoveReplica(ctx, s, id.Node()); err != nil {
			return err
		}
	}
	return nil
}

// foundEmpty replaces this node's replica with an empty group that has no other member.
func (r *Log) foundEmpty(ctx context.Context, g *group, id replica.ReplicaID) error {
	if err := r.StopGroup(ctx, g.shard); err != nil {
		return err
	}
	r.replicasMu.RLock()
	defer r.replicasMu.RUnlock()
	if r.replicasClosed {
		return replica.ErrClosing
	}
	if err := r.dropShardData(g.shard); err != nil {
		return err
	}
	g.founded.Store(true)
	return r.start(g.shard, id, Members{r.opts.Node: r.opts.Advertise}, false)
}

// recoveryTransport diverts the messages of groups that are being recovered to a stand-in.
type recoveryTransport struct {
	raftio.ITransport
	r       *Log
	standIn standIn
}

// redialAfter is how long a recovery drops the messages to an unreachable node before it redials.
const redialAfter = 5 * time.Second

// GetConnection succeeds during a recovery even if the node is unreachable, because
// dragonboat would otherwise drop the messages that the stand-in must respond to.
func (t recoveryTransport) GetConnection(ctx context.Context, target string) (
	raftio.IConnection, error,
) {
	c, err := t.ITransport.GetConnection(ctx, target)
	if err != nil {
		if !slices.ContainsFunc(t.r.allGroups(), (*group).recovering) {
			return nil, err
		}
		c = unreachable{err, time.Now().Add(redialAfter)}
	}
	return recoveryConnection{c, t}, nil
}

type recoveryConnection struct {
	raftio.IConnection
	t recoveryTransport
}

func (c recoveryConnection) SendMessageBatch(batch raftpb.MessageBatch) error {
	diverted := batch
	diverted.Requests = nil
	batch.Requests = slices.DeleteFunc(batch.Requests, func(m raftpb.Message) bool {
		g := c.t.r.group(ident.ShardID(m.ShardID - 1))
		if g == nil || !g.recovering() {
			return false
		}
		diverted.Requests = append(diverted.Requests, m)
		return true
	})
	if err := (standInConnection{c.t.standIn}).SendMessageBatch(diverted); err != nil {
		return err
	}
	if len(batch.Requests) == 0 {
		return nil
	}
	return c.IConnection.SendMessageBatch(batch)
}

// unreachable is a connection that drops messages, and fails with err after until to cause a dial.
type unreachable struct {
	err   error
	until time.Time
}

func (unreachable) Close() {}

func (u unreachable) SendMessageBatch(raftpb.MessageBatch) error {
	if time.Now().After(u.until) {
		return u.err
	}
	return nil
}
