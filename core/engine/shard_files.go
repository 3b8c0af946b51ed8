package engine

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/core/member"
)

// openShardFiles creates the manager of this node's copies of segments, uploads and exports.
func (e *Engine) openShardFiles() {
	e.copies.Manager = shardfiles.New(shardfiles.Config{
		DB: e.db, Log: e.log, Nodes: e.nodes, Cluster: filePlacement{e}, Store: e.cold.FileStore(),
		Standalone: !e.InCluster(), PerNode: e.cold.Own, Now: e.opts.Now, Logger: e.opts.Logger,
		Room: func() error { return e.cold.Room(false) },
		Indexes: func(s ident.ShardID) []shardfiles.Index {
			return append(e.cold.FileIndexes(s), e.files.FileIndexes(s)...)
		},
		CatchUp: func(ctx context.Context, s ident.ShardID) error {
			if !e.InCluster() {
				return nil
			}
			if err := e.log.Barrier(ctx, s, ident.SystemShard); err != nil {
				return err
			}
			return e.exec.Follow()
		},
		Backups: func(ctx context.Context, sum shardfiles.Checksum) ([]shardfiles.Opener, error) {
			return e.backups.FileCopies(ctx, sum)
		},
	})
	e.self.Files = e.copies.Manager
}

// MissingFiles returns how many copies of segments, uploads and exports the nodes that respond
// found missing or damaged at their last check.
func (e *Engine) MissingFiles() int64 { return e.copies.Manager.Status().Missing() }

// filePlacement implements shardfiles.Cluster.
type filePlacement struct{ *Engine }

// shard returns the document of a shard, which is empty while a cluster is being founded.
func (p filePlacement) shard(s ident.ShardID) (member.Shard, error) {
	if !p.InCluster() {
		self := []ident.NodeID{p.log.Node()}
		return member.Shard{Has: self, Wanted: self}, nil
	}
	shards, err := p.self.Book.Shards()
	if err != nil || int(s) >= len(shards) {
		return member.Shard{}, err
	}
	return shards[s], nil
}

// Replicas implements shardfiles.Cluster.
func (p filePlacement) Replicas(s ident.ShardID) (voting, wanted []ident.NodeID, err error) {
	shard, err := p.shard(s)
	if len(shard.Has) == 0 { // the founders have all shards
		for _, n := range p.Holders(s) {
			shard.Has = append(shard.Has, n.ID)
		}
	}
	return shard.Has, shard.Wanted, err
}

// Leaving implements shardfiles.Cluster.
func (p filePlacement) Leaving(id ident.NodeID) (bool, error) {
	nodes, err := p.self.Book.Nodes()
	return slices.ContainsFunc(nodes, func(n member.Node) bool {
		return n.ID == id && n.State != member.Present
	}), err
}

// fileHolders returns the nodes that get the new files of a shard. For the system shard it returns
// all nodes that may have a file, with those that don't respond last.
func (p filePlacement) fileHolders(s ident.ShardID) []cluster.Node {
	if s == ident.SystemShard { // a lost node is not worth waiting for
		return slices.DeleteFunc(p.Holders(s), func(n cluster.Node) bool {
			return p.self.Watch.Routes.Lost(n.ID)
		})
	}
	shard, err := p.shard(s)
	if err != nil || len(shard.Has) == 0 {
		return p.Holders(s) // falls back to the configured nodes
	}
	var nodes []cluster.Node
	for _, id := range shard.FileHolders() {
		nodes = append(nodes, cluster.Node{ID: id}) // addresses come from the system shard
	}
	return nodes
}
