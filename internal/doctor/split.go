package doctor

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// minShardsPerNode is the number of shards from which one more matters little to a node's load.
const minShardsPerNode = 3

// shardCount checks that a cluster has enough user shards for its nodes to share the load.
func shardCount(ctx context.Context, s *Server) ([]Finding, error) {
	nodes, err := s.Query(ctx, "SELECT node FROM system.nodes WHERE state = 'member'")
	if err != nil {
		return nil, err
	}
	if len(nodes) < 2 {
		return nil, errNotApplicable
	}
	shards, err := s.Query(ctx, "SELECT shard FROM system.shards WHERE holds = 'users'")
	if err != nil || len(shards) >= minShardsPerNode*len(nodes) || len(shards)%len(nodes) == 0 {
		return nil, err
	}
	return []Finding{{Urgency: Hint, SQL: "CLUSTER SPLIT",
		What: fmt.Sprintf("The %d nodes can't share the load of %s evenly.", len(nodes),
			units.Count(len(shards), "user shard")),
		Do: "If the nodes are busy, read docs/operate/cluster.md#more-shards and double the shards:",
	}}, nil
}
