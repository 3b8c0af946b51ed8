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

// How a node goes on without the others when they are lost for good. What it has of the log
// may be acknowledged without this node having heard so. It has all of that applied by
// leading its groups once more, with the votes of the others given by a stand-in
// (Options.Alone). Then it forgets that there was a log.

// standInFactory has the library talk to nobody but a stand-in for all other nodes.
type standInFactory struct{ wireFactory }

// Create implements config.TransportFactory.
func (standInFactory) Create(
	_ config.NodeHostConfig, messages raftio.MessageHandler, _ raftio.ChunkHandler,
) raftio.ITransport {
	return standIn{messages}
}

// standIn says yes to all that a leader or a candidate asks.
type standIn struct{ messages raftio.MessageHandler }

// Name implements raftio.ITransport.
func (standIn) Name() string { return "kalamdb alone" }

// Start implements raftio.ITransport.
func (standIn) Start() error { return nil }

// Close implements raftio.ITransport.
func (standIn) Close() error { return nil }

// GetConnection implements raftio.ITransport.
func (s standIn) GetConnection(context.Context, string) (raftio.IConnection, error) {
	return standInConnection{s}, nil
}

// GetSnapshotConnection implements raftio.ITransport. Nobody asks the stand-in for a snapshot:
// it has taken every entry.
func (standIn) GetSnapshotConnection(context.Context, string) (raftio.ISnapshotConnection, error) {
	return nil, fault.New(fault.Unsupported, "there is no other node")
}

type standInConnection struct{ standIn }

// Close implements raftio.IConnection.
func (standInConnection) Close() {}

// SendMessageBatch implements raftio.IConnection.
func (c standInConnection) SendMessageBatch(batch raftpb.MessageBatch) error {
	answers := raftpb.MessageBatch{DeploymentId: batch.DeploymentId, BinVer: batch.BinVer}
	for i := range batch.Requests {
		if answer, ok := agree(&batch.Requests[i]); ok {
			answers.Requests = append(answers.Requests, answer)
		}
	}
	if len(answers.Requests) > 0 {
		c.messages(answers)
	}
	return nil
}

// agree returns the answer to a message that wants one.
func agree(m *raftpb.Message) (answer raftpb.Message, ok bool) {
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

// Finish returns once this node has applied all that its log has, and transactions over
// several shards are ended. The log is one that was opened with Options.Alone. It returns
// the shards that stay as they are, behind what was acknowledged or empty: this node has no
// replica of them that had a vote, or that Options.Groups lists as complete.
func (r *Log) Finish(ctx context.Context) (without []ident.ShardID, err error) {
	var whole []ident.ShardID
	for _, g := range r.allGroups() {
		votes, err := g.votes()
		if err == nil && !votes && r.opts.Groups[g.shard] != nil {
			votes, err = g.promoteAlone()
		}
		switch {
		case err != nil:
			return nil, fault.Wrap(fault.Internal, err, "read the log of shard %d", g.shard)
		case votes:
			whole = append(whole, g.shard)
		default:
			without = append(without, g.shard)
		}
	}
	for {
		err := r.Barrier(ctx, whole...)
		if err == nil {
			err = r.several.Recover(ctx)
		}
		if err != nil && !fault.Is(err, fault.NoQuorum) {
			return nil, err
		}
		standing, bad := r.standing(whole)
		if bad != nil || err == nil && !standing {
			return without, bad
		}
		if retry.Sleep(ctx, retryPause) != nil {
			return nil, fault.New(fault.StatementTimeout, "timed out while applying the Raft "+
				"log; progress is saved, so run the command again")
		}
	}
}

// promoteAlone has the stand-in act as a last leader, which commits the replica's whole log and
// gives it a vote. It reports false if the replica has been removed, or has only just rejoined.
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
	const noNode = 1 << 16 // a replica of node 0
	term := state.Term + 1
	r.deliverLocally(raftpb.Message{
		Type: raftpb.Replicate, ShardID: raftShard(g.shard), From: noNode, To: id, Term: term,
		LogIndex: last, LogTerm: lastTerm, Commit: last + 1,
		Entries: []raftpb.Entry{{Type: raftpb.ConfigChangeEntry, Index: last + 1, Term: term, Cmd: cmd}},
	})
	return true, nil
}

// entriesAtOnce bounds, in bytes, how much of a log votes reads at a time.
const entriesAtOnce = 16 << 20

// votes reports whether this node's replica has a vote. The library's list of members lacks the
// committed changes for a while after a start, so until it has a later one, they are read here.
func (g *group) votes() (votes bool, err error) {
	id := g.replica.Load()
	if id == 0 || g.founded.Load() {
		return id != 0, nil
	}
	log, err := g.r.host.GetLogReader(raftShard(g.shard))
	if errors.Is(err, dragonboat.ErrLogDBNotCreatedOrClosed) { // it has stopped: it was removed
		return false, nil
	} else if err != nil {
		return false, err
	}
	state, atSnapshot := log.NodeState() // state is that of the replica's start
	if info := g.info(); info.ConfigChangeIndex > state.Commit {
		return info.Replicas[id] != "", nil
	}
	_, votes = atSnapshot.Addresses[id]
	for next, _ := log.GetRange(); next <= state.Commit; {
		entries, err := log.Entries(next, state.Commit+1, entriesAtOnce)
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

// standing reports whether a part of a transaction over several shards is in the middle.
func (r *Log) standing(shards []ident.ShardID) (bool, error) {
	v := r.db.View()
	defer v.Release()
	for _, s := range shards {
		if list, err := r.machine.Intents(v, s); err != nil || len(list) > 0 {
			return true, err
		}
	}
	return false, nil
}

// Forget removes from a store what it knows of a Raft log that is there no more, so that it
// is one of a server alone. It may be called again. The machine is not used afterwards.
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
