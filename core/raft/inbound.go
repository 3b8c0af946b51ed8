package raft

import (
	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// inboundFilter drops the messages and snapshots that dragonboat must not receive: those
// for a previous node at this address, those from lost nodes, those for a shard that is
// being recovered here, and all once this node has been rejected or has lost entries.
type inboundFilter struct {
	config.TransportFactory
	r *Log
}

type replicaLog struct {
	dragonboat.ReadonlyLogReader
	replica uint64
}

func (f inboundFilter) Create(
	c config.NodeHostConfig, messages raftio.MessageHandler, chunks raftio.ChunkHandler,
) raftio.ITransport {
	t := f.TransportFactory.Create(c, func(batch raftpb.MessageBatch) {
		// Skip the filter for a batch from another cluster, which dragonboat drops by itself.
		if batch.DeploymentId == c.GetDeploymentID() {
			f.deliver(batch, messages)
		} else {
			messages(batch)
		}
	}, func(chunk raftpb.Chunk) bool {
		return !f.isBlocked(chunk.ShardID, chunk.From, chunk.ReplicaID) && !f.halted() && chunks(chunk)
	})
	f.r.standIn = standIn{messages}
	return recoveryTransport{outboundFilter{t, f.r}, f.r, f.r.standIn}
}

// deliver filters a batch, runs it through the lease protocol, and passes it to dragonboat.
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
			g.joinNextRound()
		}
		return keep
	})
	if f.halted() {
		return
	}
	if messages(batch); len(effects.acks) > 0 {
		// These delayed acknowledgements are from several nodes, so set no source address.
		messages(raftpb.MessageBatch{
			DeploymentId: batch.DeploymentId, BinVer: batch.BinVer, Requests: effects.acks,
		})
	}
}

// deliverLocally passes dragonboat a message as if it had come from another node.
func (r *Log) deliverLocally(m raftpb.Message) {
	r.standIn.messages(raftpb.MessageBatch{
		DeploymentId: max(r.opts.Cluster, 1), BinVer: raftio.TransportBinVersion,
		Requests: []raftpb.Message{m},
	})
}

// isBlocked reports whether to drop all traffic between two replicas of a group.
func (f inboundFilter) isBlocked(group, from, to uint64) bool {
	g := f.r.group(ident.ShardID(group - 1))
	return g == nil || nodeOf(to) != f.r.opts.Node || f.r.opts.Lost(nodeOf(from)) ||
		g.recovering() || f.r.hang.isolated.Load()
}

func (f inboundFilter) halted() bool {
	return f.r.lostEntries.Load() || f.r.opts.Rejected() != nil
}

// drops reports whether to drop a message. It also fails the node if its log has lost entries. A
// heartbeat commits only entries that its receiver has acknowledged, and those were durable first.
// So a commit index past the end of the log proves a loss, on which dragonboat would panic.
func (f inboundFilter) drops(m *raftpb.Message) bool {
	if f.isBlocked(m.ShardID, m.From, m.To) {
		return true
	}
	if m.Type != raftpb.Heartbeat || m.Commit == 0 {
		return false
	}
	g := f.r.group(ident.ShardID(m.ShardID - 1))
	log := g.durable.Load()
	if log == nil || log.replica != m.To {
		return true // the replica is still starting, so its log can't be checked yet
	}
	_, last := log.GetRange()
	if m.Commit > last && !f.r.lostEntries.Swap(true) {
		f.r.opts.OnLostEntries()
		f.r.fail(fault.New(fault.Corruption, "the log of shard %d ends at entry %d, but this node "+
			"has acknowledged entry %d; replace the node with CLUSTER REPLACE", g.shard, last, m.Commit))
	}
	return m.Commit > last
}
