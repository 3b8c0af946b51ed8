package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Settle waits until every node reports that all nodes respond, and that each shard has the
// replicas and the leader that it should have. All nodes must be running.
//
// A new cluster starts with whichever nodes win the first elections, and a restarted node takes
// its shards back. A change of leader can abort a schema change or repeat a job's work, so tests
// that are not about such changes call Settle first.
func (c *Cluster) Settle() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), timelimit.Workload)
	defer cancel()
	for {
		var err error
		for _, n := range c.Nodes {
			if err = c.Root(n.ID).CheckSettled(ctx, n.ID); err != nil {
				err = fmt.Errorf("node %d: %w", n.ID, err)
				break
			}
		}
		if err == nil {
			return
		}
		if retry.Sleep(ctx, 50*time.Millisecond) != nil {
			c.t.Fatalf("the cluster did not settle: %v", err)
		}
	}
}
