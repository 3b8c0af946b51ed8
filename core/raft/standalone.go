package raft

import (
	"context"
	"errors"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file turns a node into a standalone server after the other nodes are
// permanently lost. The end of the node's log may have been committed and acknowledged
// to clients without this node learning of it. To apply those entries, the node leads
// its groups once more, while a stand-in transport votes for the lost nodes
// (Options.Alone, Log.Finish). Forget then removes the Raft state from the store.

type standInFactory struct{ wireFactory }

func (standInFactory) Create(
	_ config.NodeHostConfig, messages raftio.MessageHandler, _ raftio.ChunkHandler,
) raftio.ITransport {
	return standIn{messages}
}

// standIn is a transport that sends nothing, and responds in place of all other
// nodes. It grants every vote and acknowledges every entry and heartbeat.
type standIn struct{ messages raftio.MessageHandler }

func (standIn) Name() string { return "kalamdb alone" }

func (standIn) Start() error { return nil }

func (standIn) Close() error { return nil }

func (s standIn) GetConnection(context.Context, string) (raftio.IConnection, error) {
	return standInConnection{s}, nil
}

// GetSnapshotConnection fails: a stand-in acknowledges every entry, so it needs no snapshot.
func (standIn) GetSnapshotConnection(context.Context, string) (raftio.ISnapshotConnection, error) {
	return nil, fault.New(fault.Unsupported, "there is no other node")
}

type standInConnection struct{ standIn }

func (standInConnection) Close() {}

func (c standInConnection) SendMessageBatch(batch raftpb.MessageBatch) error {
	answers := raftpb.MessageBatch{DeploymentId: batch.DeploymentId, BinVer: batch.BinVer}
	for i := range batch.Requests {
		if answer, ok := approvingResponse(&batch.Requests[i]); ok {
			answers.Requests = append(answers.Requests, answer)
		}
	}
	if len(answers.Requests) > 0 {
		c.messages(answers)
	}
	return nil
}

// approvingResponse returns a follower's positive response to m, if m needs one.
func approvingResponse(m *raftpb.Message) (answer raftpb.Message, ok bool) {
	answer = raftpb.Message{From: m.To, To: m.From, ShardID: m.ShardID, Term: m.Term}
	switch m.Type {
	case raftpb.RequestPreVote:
		answer.Type = raftpb.RequestPreVoteResp
	case raftpb.RequestVote:
		answer.Type = raftpb.RequestVoteResp
	case raftpb.Replicate:
		answer.Type, answer.LogIndex = raftpb.ReplicateResp, m.LogIndex+uint64(len(m.Entries))
	case raftpb.Heartbeat:
		answer.Type, answer.Hint, answer.HintHigh = raftpb.HeartbeatResp, m.Hint, m.HintHigh
	default:
		return answer, false
	}
	return answer, true
}

// Finish waits until this node has applied its whole log, and all cross-shard
// transactions are resolved. The Log must have been opened with Options.Alone.
//
// It returns the shards that it could not bring up to date, which may be empty or
// lack acknowledged writes. Of those, this node has neither a voting replica nor
// one that Options.Groups lists as complete.
func (r *Log) Finish(ctx context.Context) (incomplete []ident.ShardID, err error) {
	var complete []ident.ShardID
	for _, g := range r.allGroups() {
		votes, err := g.hasVote()
		if err == nil && !votes && r.opts.Groups[g.shard] != nil {
			votes, err = g.promoteAlone()
		}
		switch {
		case err != nil:
			return nil, fault.Wrap(fault.Internal, err, "read the log of shard %d", g.shard)
		case votes:
			complete = append(complete, g.shard)
		default:
			incomplete = append(incomplete, g.shard)
		}
	}
	for {
		err := r.Barrier(ctx, complete...)
		if err == nil {
			err = r.coordinator.Recover(ctx)
		}
		if err != nil && !fault.Is(err, fault.NoQuorum) {
			return nil, err
		}
		unresolved, bad := r.hasIntents(complete)
		if bad != nil || err == nil && !unresolved {
			return incomplete, bad
		}
		if retry.Sleep(ctx, retryPause) != nil {
			return nil, fault.New(fault.StatementTimeout, "timed out while applying the Raft "+
				"log; progress is saved, so run the command again")
		}
	}
}

// promoteAlone gives a non-voting replica a vote, by a message from a fictitious
// leader that also commits the replica's whole log. It reports false if the replica
// has been removed, or has just rejoined and its new log is still behind its data.
func (g *group) promoteAlone() (bool, error) {
	r, id := g.r, g.replica.Load()
	log, err := r.host.GetLogReader(raftShard(g.shard))
	if id == 0 || errors.Is(err, dragonboat.ErrLogDBNotCreatedOrClosed) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	state, _ := log.NodeState()
	_, last := log.GetRange()
	if last == 0 || last < g.applied.Load() {
		return false, nil
	}
	lastTerm, err := log.Term(last)
	if err != nil {
		return false, err
	}
	change := raftpb.ConfigChange{Type: raftpb.AddNode, ReplicaID: id, Address: r.opts.Advertise}
	cmd, err := change.Marshal()
	if err != nil {
		return false, err
	}
	const noNode = 1 << 16 // a replica id of node 0, which does not exist
	term := state.Term + 1
	r.deliverLocally(raftpb.Message{
		Type: raftpb.Replicate, ShardID: raftShard(g.shard), From: noNode, To: id, Term: term,
		LogIndex: last, LogTerm: lastTerm, Commit: last + 1,
		Entries: []raftpb.Entry{{Type: raftpb.ConfigChangeEntry, Index: last + 1, Term: term, Cmd: cmd}},
	})
	return true, nil
}

// logReadBytes bounds how much of the log hasVote reads at a time.
const logReadBytes = 16 << 20

// hasVote reports whether this node's replica is a voting member. For a while after
// a start, dragonboat's member list lacks committed membership changes. Until the
// list shows a change made since the start, hasVote reads the changes from the log.
func (g *group) hasVote() (votes bool, err error) {
	id := g.replica.Load()
	if id == 0 || g.founded.Load() {
		return id != 0, nil
	}
	log, err := g.r.host.GetLogReader(raftShard(g.shard))
	if errors.Is(err, dragonboat.ErrLogDBNotCreatedOrClosed) { // the replica was removed
		return false, nil
	} else if err != nil {
		return false, err
	}
	state, atSnapshot := log.NodeState() // state.Commit is the commit index at the replica's start
	if info := g.info(); info.ConfigChangeIndex > state.Commit {
		return info.Replicas[id] != "", nil
	}
	_, votes = atSnapshot.Addresses[id]
	for next, _ := log.GetRange(); next <= state.Commit; {
		entries, err := log.Entries(next, state.Commit+1, logReadBytes)
		if err != nil {
			return false, err
		}
		for _, e := range entries {
			if next = e.Index + 1; e.Type != raftpb.ConfigChangeEntry {
				continue
			}
			var change raftpb.ConfigChange
			if err := change.Unmarshal(e.Cmd); err != nil {
				return false, err
			}
			if change.ReplicaID == id && change.Type != raftpb.AddNonVoting {
				votes = change.Type == raftpb.AddNode
			}
		}
	}
	return votes, nil
}

func (r *Log) hasIntents(shards []ident.ShardID) (bool, error) {
	v := r.db.View()
	defer v.Release()
	for _, s := range shards {
		if list, err := r.machine.Intents(v, s); err != nil || len(list) > 0 {
			return true, err
		}
	}
	return false, nil
}

// Forget removes the Raft state from a store whose Raft log has been discarded, so that a
// standalone server can open the store. It is idempotent. The caller must not use m afterwards.
func Forget(db *store.DB, m *apply.Machine) error {
	var b store.Batch
	for s := ident.SystemShard; s <= m.LastShard(); s++ {
		p, err := m.Partition(s)
		if err != nil {
			return err
		}
		b.Delete(p, []byte(keyIndex))
		apply.ForgetEpoch(&b, p)
	}
	node, err := db.CreatePartition(keyspace.Node)
	if err != nil {
		return err
	}
	for _, key := range []string{keyInherited, keyInstalling, keyLeft, keyNonVoting, keyRejoining} {
		b.DeleteRange(node, []byte(key), []byte(key+"\xff\xff\xff"))
	}
	if err := db.Commit(&b, true); err != nil {
		return err
	}
	return replica.JournalsFromCluster(db, m)
}
