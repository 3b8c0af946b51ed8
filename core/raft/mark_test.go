package raft_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// marked returns the digests of a shard on all nodes at one mark.
func (c *cluster) marked(s ident.ShardID) map[ident.NodeID]replica.Digest {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), timelimit.Patience)
	defer cancel()
	mark, err := c.nodes[1].log.Mark(ctx, s)
	check(c.t, err)
	all := make(map[ident.NodeID]replica.Digest)
	for id, n := range c.nodes {
		all[id], err = n.log.Digest(ctx, s, mark, 20*time.Second)
		check(c.t, err)
	}
	return all
}

// TestRaft_Marks compares replicas while rows are written through all nodes, then one that
// has another row.
func TestRaft_Marks(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	if _, err := c.nodes[1].log.Mark(t.Context(), 1); !fault.Is(err, fault.Unsupported) {
		t.Fatalf("a mark before the cluster is upgraded: %v", err)
	}
	check(t, c.nodes[1].propose(&command.Command{Barrier: command.Newest}).Err)
	c.nodes[1].barrier(ident.SystemShard)
	const writers, rows = 3, 60
	var wg sync.WaitGroup
	for w := range writers {
		n := c.nodes[ident.NodeID(w+1)]
		wg.Go(func() {
			for i := range rows {
				n.propose(on(1, write(row.Insert, fmt.Sprint("user", w), fmt.Sprint(i), "x", 0)))
			}
		})
	}
	keys := int64(0)
	for keys < writers*rows && !t.Failed() {
		all := c.marked(1)
		if all[2] != all[1] || all[3] != all[1] || all[1].Keys < keys {
			t.Errorf("after %d keys the digests differ: %+v", keys, all)
		}
		keys = all[1].Keys
	}
	wg.Wait()
	n := c.nodes[2]
	part, ok := n.db.Partition(rowsOf(1))
	if !ok {
		t.Fatal("no rows")
	}
	var b store.Batch
	b.Delete(part, row.Key("user0", []byte("7")))
	check(t, n.db.Commit(&b, true))
	if all := c.marked(1); all[1] != all[3] || all[2] == all[1] || all[2].Keys != all[1].Keys-1 {
		t.Errorf("node 2 lost a row, and the digests are %+v", all)
	}
}

// TestRaft_Cut cuts the log of each replica of a shard.
func TestRaft_Cut(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	c.nodes[1].fill(1, 0, 50)
	for id, n := range c.nodes {
		n.barrier(1)
		before := n.log.Figures(1).Entries
		cut, err := n.log.Cut(t.Context(), 1, 10)
		if err != nil || cut.Index < 50 || cut.Removed < 30 {
			t.Errorf("node %d: %+v %v", id, cut, err)
		}
		testkit.Eventually(t, "the log is short", func() bool {
			return n.log.Figures(1).Entries <= before-cut.Removed
		})
		if again, err := n.log.Cut(t.Context(), 1, 10); err != nil || again.Removed != 0 {
			t.Errorf("node %d again: %+v %v", id, again, err)
		}
	}
	c.nodes[2].fill(1, 50, 60)
	c.same(1)
}

func TestRaft_Cut_waitsForAnotherCut(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1).nodes[1]
	n.fill(1, 0, 50)
	end, err := n.log.BeginCut(t.Context(), 1)
	check(t, err)
	brief, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if cut, err := n.log.Cut(brief, 1, 10); err == nil {
		t.Errorf("reported %+v while another cut was in progress", cut)
	}
	end()
	if cut, err := n.log.Cut(t.Context(), 1, 10); err != nil || cut.Removed < 30 {
		t.Errorf("after the other cut: %+v %v", cut, err)
	}
}
