package raft_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestRaft_Rejoin takes a node's votes away while it runs and while it is down, with logs that are
// whole and logs that were cut.
func TestRaft_Rejoin(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ down, cut, crash bool }{
		"running": {}, "running, with a snapshot": {cut: true},
		"down": {down: true}, "down, with a snapshot": {down: true, cut: true},
		"stopped before its first entry": {crash: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 3)
			first, shards := c.nodes[1], []ident.ShardID{ident.SystemShard, shard}
			for _, s := range shards {
				check(t, first.log.TransferLeader(t.Context(), s, 1))
				first.fill(s, 0, 20)
				c.nodes[3].barrier(s)
			}
			if tt.down || tt.crash {
				c.nodes[3].close()
			}
			ids := make(map[ident.ShardID]replica.ReplicaID)
			for _, s := range shards {
				check(t, first.log.RemoveReplica(t.Context(), s, 3))
				if first.fill(s, 20, 40); tt.cut {
					_, err := first.log.Cut(t.Context(), s, 0)
					check(t, err)
				}
				id, err := first.log.AddNonVoting(t.Context(), s, 3, c.members[3])
				check(t, err)
				ids[s] = id
			}
			if tt.crash {
				c.stop()
				check(t, c.start(3, c.members).log.Rejoin(t.Context(), shard, ids[shard]))
				c.stop()
				c.start(1, c.members)
				c.start(2, c.members)
			}
			if tt.down || tt.crash {
				c.start(3, c.members)
			}
			check(t, c.nodes[3].log.Rejoin(t.Context(), shard, ids[shard]))
			for range 2 {
				for _, s := range shards {
					third := c.nodes[3].log
					testkit.Eventually(t, "the new replica can be read", func() bool {
						return third.Figures(s).Replica == ids[s] && third.Barrier(t.Context(), s) == nil
					})
					c.same(s)
				}
				c.start(c.restart(3), c.members)
			}
		})
	}
}
