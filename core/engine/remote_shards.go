package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
)

// openRemoteShards lets statements use the shards that this node does not hold.
func (e *Engine) openRemoteShards(ctx context.Context) error {
	c := e.opts.Cluster
	if c == nil || c.Calls == nil {
		return nil
	}
	e.remote.Store(remoteshard.New(ctx, remoteshard.Options{
		DB: e.db, Machine: e.machine, Clock: e.clock, Log: e.log, Coordinator: e.self.Log.Coordinator(),
		Cold: e.cold, Nodes: e.nodes, Wire: c.Calls, Admit: e.room.Admit,
		Candidates: e.self.Watch.Routes.Candidates, HasMajority: e.self.Watch.Routes.HasMajority,
		Patience: c.QuorumTimeout, Memory: e.memory,
	}))
	return nil
}
