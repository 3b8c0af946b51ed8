package raft_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/raft"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// TestRaft_Recover recovers a shard from a replica that has missed writes and has a prepared
// transaction. The lost nodes then return, with a majority of the old group.
func TestRaft_Recover(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	var recovery atomic.Pointer[replica.Recovery]
	recovery.Store(new(replica.Recovery))
	var fromLostNodes atomic.Int32 // messages
	c.options = func(o *raft.Options) {
		if o.Groups = map[ident.ShardID]raft.Members{shard: c.members}; o.Node != 1 {
			return
		}
		o.Groups[ident.SystemShard] = raft.Members{1: c.members[1]}
		o.Lost = func(n ident.NodeID) bool {
			if n == 1 || recovery.Load().Count == 0 {
				return false
			}
			fromLostNodes.Add(1)
			return true
		}
		o.Recovery = func(s ident.ShardID) (none replica.Recovery) {
			if s != shard {
				return none
			}
			return *recovery.Load()
		}
	}
	for n := range c.members {
		c.start(n, nil)
	}
	last := c.nodes[1]
	check(t, last.propose(fenceOf(c, shard)).Err)
	check(t, last.propose(&command.Command{Barrier: command.Release04}).Err)
	last.fill(shard, 0, 5)
	tx := command.Tx{Began: last.clock.Now()}
	part := on(shard, write(row.Insert, "a", "prepared", "x", 0))
	part.Prepare = &command.Prepare{Tx: tx}
	prepared := last.propose(part)
	check(t, prepared.Err)
	check(t, last.propose(&command.Command{Decide: &command.Decide{
		Tx: tx, Commit: true, Parts: []command.Part{{Shard: shard, Seq: prepared.Seq}},
	}}).Err)
	last.close()
	lost := c.nodes[2].propose(on(shard, write(row.Insert, "a", "lost", "x", 0)))
	check(t, lost.Err)
	c.stop()

	recovery.Store(&replica.Recovery{Count: 1, Node: 1})
	last = c.start(1, nil)
	if state, err := last.log.ReplicaState(shard); err != nil || !state.Votes || state.Index == 0 {
		t.Fatalf("the last replica is %+v: %v", state, err)
	}
	if _, err := last.log.Propose(t.Context(), fenceOf(c, shard)); err == nil {
		t.Error("a command was accepted before the gap")
	}
	testkit.Eventually(t, "the shard is recovered", func() bool {
		return last.log.Recover(t.Context(), shard) == nil
	})
	early, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if last.log.Barrier(early, shard) == nil {
		t.Error("a read was served during the recovery")
	}
	recovery.Store(&replica.Recovery{Count: 1})

	// The old group gets a higher term, with which its leader would depose the recovered one.
	_, term := last.log.Leader(shard)
	for oldTerm := uint64(0); oldTerm < term+3; _, oldTerm = c.nodes[3].log.Leader(shard) {
		c.stop()
		c.start(2, nil)
		c.start(3, nil).barrier(shard)
	}
	last = c.start(1, nil)
	last.barrier(shard)
	c.nodes[3].fill(shard, 100, 120)
	fromLostNodes.Store(0)
	testkit.Eventually(t, "the old leader calls node 1", func() bool {
		return fromLostNodes.Load() > 20
	})
	if leader, now := last.log.Leader(shard); leader != 1 || now >= term+3 {
		t.Fatalf("node 1 follows node %d in term %d", leader, now)
	}
	if out := last.propose(on(shard, write(row.Insert, "a", "new", "x", 0))); out.Seq <= lost.Seq {
		t.Errorf("a new write has seq %d, after %d: %v", out.Seq, lost.Seq, out.Err)
	}
	now := time.Now()
	last.log.Coordinator().RecoverBy(func() time.Time { now = now.Add(time.Minute); return now })
	testkit.Eventually(t, "the transaction is committed", func() bool {
		err := last.log.Coordinator().Recover(context.Background())
		_, found := last.read(shard, "a", "prepared")
		return err == nil && found
	})
	for key, want := range map[string]bool{"4": true, "new": true, "lost": false, "100": false} {
		if _, found := last.read(shard, "a", key); found != want {
			t.Errorf("row %s: found is %t", key, found)
		}
	}
	v := last.db.View()
	defer v.Release()
	own, err := last.m.Partition(shard)
	check(t, err)
	if inGap, err := apply.InGap(v, own, lost.Seq); err != nil || !inGap {
		t.Errorf("the seq of the lost write is in no gap: %v", err)
	}
}
