package raft_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/raft"
)

// TestRaft_Finish knows right after the start in which shards the node has a vote, though the
// library finds that out only as it goes through the log again.
func TestRaft_Finish(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	first, second := c.start(1, raft.Members{1: c.members[1]}), c.start(2, nil)
	for s := range ident.ShardID(testShards + 2) {
		check(t, first.propose(fenceOf(c, s)).Err)
	}
	first.fill(3, 0, 300)
	c.admit(0, second, true)
	c.admit(1, second, false) // and shard 2 not at all
	c.admit(3, second, false)
	second.barrier(3)
	_, err := first.log.AddReplica(t.Context(), 3, 2, c.members[2])
	check(t, err)
	first.fill(3, 300, 310)
	second.barrier(0)
	second.barrier(1)
	second.barrier(3)
	_, err = second.log.Cut(t.Context(), 0, 0) // its vote there is in a snapshot, and in no entry
	check(t, err)
	c.stop()

	c.options = func(o *raft.Options) { o.Alone = true }
	for range 5 {
		second = c.start(2, nil)
		without, err := second.log.Finish(t.Context())
		if err != nil || !slices.Equal(without, []ident.ShardID{1, 2}) {
			t.Fatalf("it is without the shards %v: %v", without, err)
		}
		second.close()
	}
}

// TestForget has a store begin a new cluster, whose terms start again at 1.
func TestForget(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.start(1, c.members)
	for s := range ident.ShardID(testShards + 2) {
		check(t, n.propose(&command.Command{Shard: s, Epoch: 9}).Err)
	}
	delete(c.nodes, 1)
	check(t, n.log.Close())
	check(t, os.RemoveAll(filepath.Join(c.dir, "1", "raft")))
	check(t, raft.Forget(n.db, n.m))
	check(t, n.db.Close())

	n = c.start(1, c.members)
	for s := range ident.ShardID(testShards + 2) {
		check(t, n.propose(&command.Command{Shard: s, Epoch: 2}).Err)
	}
}
