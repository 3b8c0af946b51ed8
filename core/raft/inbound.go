package raft

import (
	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// inboundFilter drops what the library must not receive: messages and snapshots for a previous
// node at this address, those from lost nodes or for a shard that is being recovered here, and
// everything once this node is known to have lost entries.
type inboundFilter struct {
	config.TransportFactory
	r *Log
}

// replicaLog is the durable log of a started replica.
type replicaLog struct {
	dragonboat.ReadonlyLogReader
	replica uint64
}

// Create implements config.TransportFactory.
func (f inboundFilter) Create(
	c config.NodeHostConfig, messages raftio.MessageHandler, chunks raftio.ChunkHandler,
) raftio.ITransport {
	t := f.TransportFactory.Create(c, func(batch raftpb.MessageBatch) {
		if batch.DeploymentId == c.GetDeploymentID() { // the library drops the others
			f.deliver(batch, messages)
		} else {
			messages(batch)
		}
	}, func(chunk raftpb.Chunk) bool {
		return !f.shutsOut(chunk.ShardID, chunk.From, chunk.ReplicaID) && !f.halted() && chunks(chunk)
	})
	f.r.standIn = standIn{messages}
	return recoveryTransport{outboundFilter{t, f.r}, f.r, f.r.standIn}
}

// deliver gives the library the messages that it may receive, after the leases have seen them.
func (f inboundFilter) deliver(batch raftpb.MessageBatch, messages raftio.MessageHandler) {
	var effects leaseEffects
	batch.Requests = keepMessages(batch.Requests, func(m *raftpb.Message) bool {
		if f.drops(m) {
			return false
		}
		g := f.r.group(ident.ShardID(m.ShardID - 1))
		if g.shard == ident.SystemShard && g.isSupersededBy(m.To) {
			g.rejoinSoon(m.To)
			return false
		}
		keep := g.leases.receive(m, &effects)
		if effects.needsRound {
			effects.needsRound = false
			g.join()
		}
		return keep
	})
	if f.halted() {
		return
	}
	if messages(batch); len(effects.acks) > 0 {
		// These are from several nodes, so the batch must not have the address of one.
		messages(raftpb.MessageBatch{
			DeploymentId: batch.DeploymentId, BinVer: batch.BinVer, Requests: effects.acks,
		})
	}
}

// deliverLocally gives the library a message as if it had come from another node.
func (r *Log) deliverLocally(m raftpb.Message) {
	r.standIn.messages(raftpb.MessageBatch{
		DeploymentId: max(r.opts.Cluster, 1), BinVer: raftio.TransportBinVersion,
		Requests: []raftpb.Message{m},
	})
}

// shutsOut reports whether to drop everything that a replica sends to another one in a group.
func (f inboundFilter) shutsOut(group, from, to uint64) bool {
	g := f.r.group(ident.ShardID(group - 1))
	return g == nil || nodeOf(to) != f.r.opts.Node || f.r.opts.Lost(nodeOf(from)) || g.recovering()
}

func (f inboundFilter) halted() bool {
	return f.r.lostEntries.Load() || f.r.opts.Rejected() != nil
}

// drops reports whether to drop a message. A heartbeat commits only entries that its receiver has
// acknowledged, and those are in the durable log first. The library panics if they are missing.
func (f inboundFilter) drops(m *raftpb.Message) bool {
	if f.shutsOut(m.ShardID, m.From, m.To) {
		return true
	}
	if m.Type != raftpb.Heartbeat || m.Commit == 0 {
		return false
	}
	g := f.r.group(ident.ShardID(m.ShardID - 1))
	log := g.durable.Load()
	if log == nil || log.replica != m.To {
		return true // the replica is still starting
	}
	_, last := log.GetRange()
	if m.Commit > last && !f.r.lostEntries.Swap(true) {
		f.r.opts.OnLostEntries()
		f.r.fail(fault.New(fault.Corruption, "the log of shard %d ends at entry %d, but this node "+
			"has acknowledged entry %d; replace the node with CLUSTER REPLACE", g.shard, last, m.Commit))
	}
	return m.Commit > last
}
