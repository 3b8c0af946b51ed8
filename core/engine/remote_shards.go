package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/command"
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
		Upgraded: e.allRun04, Patience: c.QuorumTimeout, Memory: e.memory,
	}))
	return nil
}

// allRun04 reports whether all nodes seem to run release 0.4. Using their shards stores nothing
// that 0.3 can't read, so it need not wait for CLUSTER UPGRADE.
func (e *Engine) allRun04() bool {
	version := e.machine.CommandVersion()
	return version >= command.Release04 || version >= command.Release03 &&
		e.self.Reads >= command.Release04 && !e.self.Watch.KnowsOlder(command.Release04)
}
