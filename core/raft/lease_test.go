package raft_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/raft"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// leasedCluster is three upgraded nodes, each of which keeps checking that a barrier shows it the
// last acknowledged row.
type leasedCluster struct {
	*cluster
	cutOff atomic.Uint32 // the node that neither sends nor receives
	acked  atomic.Int64  // number of rows
}

func startLeasedCluster(t *testing.T) *leasedCluster {
	c := &leasedCluster{cluster: newCluster(t, 3)}
	c.options = func(o *raft.Options) {
		o.RTT = timelimit.Slower * 100 * time.Millisecond
		self := o.Node
		o.Lost = func(from ident.NodeID) bool {
			cut := ident.NodeID(c.cutOff.Load())
			return cut == self || cut == from
		}
	}
	for n := range c.members {
		c.start(n, c.members)
	}
	check(t, c.any().propose(&command.Command{Barrier: command.Release04}).Err)
	check(t, c.any().propose(fenceOf(c.cluster, shard)).Err)
	c.insert(c.any())
	var readers sync.WaitGroup
	for _, n := range c.nodes {
		readers.Go(func() {
			for retry.Sleep(t.Context(), 2*time.Millisecond) == nil {
				c.checkRead(n)
			}
		})
	}
	t.Cleanup(readers.Wait)
	return c
}

func (c *leasedCluster) insert(n *node) {
	next := int(c.acked.Load())
	n.propose(on(shard, write(row.Insert, "a", fmt.Sprint(next), "", 0))) // a repeat finds it there
	c.acked.Add(1)
}

func (c *leasedCluster) checkRead(n *node) {
	last := c.acked.Load() - 1
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Millisecond)
	defer cancel()
	if n.log.Barrier(ctx, shard) != nil {
		return
	}
	v := n.db.View()
	defer v.Release()
	p, _ := n.db.Partition(rowsOf(shard))
	_, found, err := table.Table{Part: p}.Get(context.Background(), v, "a", fmt.Append(nil, last))
	if err != nil || !found {
		c.t.Errorf("node %d passed a barrier without the acknowledged row %d: %v", n.id, last, err)
	}
}

// awaitLeases returns the leader once all nodes hold a lease.
func (c *leasedCluster) awaitLeases() (leader ident.NodeID) {
	testkit.Eventually(c.t, "all nodes hold a lease", func() bool {
		leader, _ = c.nodes[1].log.Leader(shard)
		return leader != 0 && c.nodes[1].log.HoldsLease(shard) && c.nodes[2].log.HoldsLease(shard) &&
			c.nodes[3].log.HoldsLease(shard)
	})
	return leader
}

func TestLeases_aNodeThatIsCutOffMissesNoWrite(t *testing.T) {
	t.Parallel()
	c := startLeasedCluster(t)
	for _, offset := range []ident.NodeID{1, 2, 0} { // each follower, and then the leader
		cut := (c.awaitLeases()-1+offset)%3 + 1
		for range 20 {
			c.insert(c.any())
		}
		c.awaitLeases()
		c.cutOff.Store(uint32(cut))
		for range 5 {
			c.insert(c.nodes[cut%3+1])
			c.checkRead(c.nodes[cut])
		}
		c.cutOff.Store(0)
	}
	c.awaitLeases()
}

func TestLeases_endBeforeATransferOrAChangeOfMembers(t *testing.T) {
	t.Parallel()
	c := startLeasedCluster(t)
	leader := c.awaitLeases()
	_, term := c.nodes[leader].log.Leader(shard)
	next := c.nodes[leader%3+1]
	check(t, next.log.TransferLeader(t.Context(), shard, next.id))
	c.insert(next)
	if _, now := next.log.Leader(shard); now != term+1 {
		t.Errorf("the transfer went from term %d to %d", term, now)
	}

	c.awaitLeases()
	c.cutOff.Store(uint32(leader))
	check(t, next.log.RemoveReplica(t.Context(), shard, leader))
	c.insert(next)
	c.checkRead(c.nodes[leader])
	testkit.Eventually(t, "the leader holds a lease again", func() bool {
		return next.log.HoldsLease(shard)
	})
}
