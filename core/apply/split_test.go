package apply_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// splitNode has one user shard, 1, whose child is 3.
type splitNode struct {
	t  *testing.T
	db *store.DB
	m  *apply.Machine
	at clock.Seq
}

func (n *splitNode) apply(c command.Command) apply.Outcome {
	n.t.Helper()
	var b store.Batch
	v := n.db.View()
	defer v.Release()
	c.Clock = n.at
	outs, err := n.m.Apply(&b, v, []*command.Command{&c})
	if err = cmp.Or(err, n.m.Seal(&b, v), n.db.Commit(&b, false)); err != nil {
		n.t.Fatal(err)
	}
	// Each command meets a machine that has only what is stored.
	if n.m, err = apply.Open(n.db); err != nil {
		n.t.Fatal(err)
	}
	return outs[0]
}

func (n *splitNode) step(s ident.ShardID, step command.SplitStep, attempt clock.Seq, admitted bool) {
	n.t.Helper()
	out := n.apply(command.Command{Shard: s, Split: &command.Split{Step: step, Attempt: attempt,
		State: store.SplitState{Count: 2}}})
	if (out.Err == nil) != admitted {
		n.t.Fatalf("step %d of attempt %d on shard %d: %v", step, attempt, s, out.Err)
	}
}

func (n *splitNode) insert(u ident.UserID) apply.Outcome {
	return n.apply(command.Command{Shard: 1, Writes: []command.Write{{Table: 100, Op: row.Insert,
		User: u, PK: []byte(rand.Text()), Payload: []byte{1}, Codec: serde.Row}}})
}

func TestSplit_lateStepsAreRefused(t *testing.T) {
	db, err := store.Open("", store.Options{Engine: store.Memory, Shards: 1, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	n := &splitNode{t: t, db: db, at: clock.SeqAt(time.Now())}
	if n.m, err = apply.Open(db); err != nil {
		t.Fatal(err)
	}
	var owners [4]ident.UserID // by shard
	for i := range 20 {
		u := ident.UserID(fmt.Sprint("u", i))
		owners[keyspace.Layout{Initial: 1, Count: 2}.Of(u)] = u
	}
	n.apply(command.Command{Shard: 1, Fences: []command.Fence{{Table: 100, Partition: "user.a.t.100.1"}}})
	n.apply(command.Command{Split: &command.Split{Step: command.SplitPlan, State: store.SplitState{Reserved: 2}}})
	n.step(0, command.SplitPlan, 0, false) // the state has changed

	n.step(3, command.SplitBegin, 5, true)
	n.step(1, command.SplitCut, 5, false) // without a pause
	n.step(1, command.SplitPause, 5, true)
	if out := n.insert(owners[1]); !out.Paused {
		t.Fatalf("a write during the pause: %+v", out)
	}
	n.at = clock.SeqAt(n.at.Time().Add(2 * command.SplitPauseTime))
	if out := n.insert(owners[3]); out.Err != nil {
		t.Fatalf("a write after the pause: %v", out.Err)
	}
	n.step(1, command.SplitCut, 5, false) // the copy lacks that write

	n.step(1, command.SplitPause, 5, true)
	n.step(3, command.SplitAbort, 6, true)
	n.step(1, command.SplitAbort, 6, true)
	n.step(1, command.SplitCut, 5, false)
	n.step(1, command.SplitPause, 5, false)
	n.step(3, command.SplitCopy, 5, false)
	n.step(3, command.SplitBegin, 5, false)

	n.step(3, command.SplitBegin, 7, true)
	n.step(1, command.SplitPause, 7, true)
	n.step(1, command.SplitCut, 7, true)
	n.step(3, command.SplitOpen, 0, true)
	n.step(3, command.SplitBegin, 8, false) // would empty a shard that has owners
	if stays, moves := n.insert(owners[1]), n.insert(owners[3]); stays.Err != nil || !store.IsMoved(moves.Err) {
		t.Errorf("writes after the cut: %v; %v", stays.Err, moves.Err)
	}

	v := db.View()
	defer v.Release()
	part, _ := db.Partition("user.a.t.100.1")
	count := func(p store.Partition, prefix []byte) (n int, err error) {
		it := v.Scan(p, store.Range{Lo: prefix, Hi: row.PrefixEnd(prefix)})
		for it.Next() {
			n++
		}
		return n, it.Close()
	}
	rows, _ := row.RowSpace()
	for _, prefix := range [][]byte{row.UserPrefix(owners[3], 0), rows} {
		if _, err := count(part, prefix); !store.IsMoved(err) {
			t.Errorf("a scan of %q before the layout is published: %v", prefix, err)
		}
	}
	if got, err := count(part.Unguarded(), rows); got != 2 || err != nil {
		t.Errorf("the shard stores %d rows, %v", got, err)
	}
}
