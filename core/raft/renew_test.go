package raft_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/raft"
)

func TestLog_Renew_besideOtherSnapshots(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.options = func(o *raft.Options) { o.SnapshotEntries = 1 } // every entry starts a snapshot
	n := c.start(1, c.members)
	check(t, n.propose(fenceOf(c, shard)).Err)
	for round := range 5 {
		n.fill(shard, 3*round, 3*round+3)
		reached, err := n.log.Reached(t.Context())
		check(t, err)
		_, err = n.log.Renew(t.Context(), reached)
		check(t, err)
	}
}
