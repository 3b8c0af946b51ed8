package apply_test

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A replica that restarts or lags applies its log in larger batches than the leader did.
func TestSplit_batchesDoNotChangeTheResult(t *testing.T) {
	seed := testkit.Seed(t)
	for round := range uint64(200) {
		rnd := rand.New(rand.NewPCG(seed, round))
		log := randomSplitLog(rnd)
		want := applyInBatches(t, log, func() bool { return true })
		got := applyInBatches(t, log, func() bool { return rnd.IntN(6) == 0 })
		for key := range want {
			if got[key] != want[key] {
				t.Fatalf("round %d: %s is %q in batches, and %q without", round, key, got[key], want[key])
			}
		}
		if len(got) != len(want) {
			t.Fatalf("round %d: %d keys in batches, and %d without", round, len(got), len(want))
		}
	}
}

// randomSplitLog returns commands that fill, drop and empty tables while shard 1 is pruned and
// shard 3 is copied to.
func randomSplitLog(rnd *rand.Rand) []command.Command {
	log := []command.Command{
		{Split: &command.Split{Step: command.SplitPlan, State: store.SplitState{Reserved: 2}}},
		{Shard: 3, Split: &command.Split{Step: command.SplitBegin, Attempt: 1}},
		{Shard: 1, Split: &command.Split{Step: command.SplitCut, State: store.SplitState{Count: 2}}},
	}
	owner := ident.UserID("u")
	for (keyspace.Layout{Initial: 1, Count: 2}).Of(owner) != 1 {
		owner += "u"
	}
	for range 80 {
		id, pk := ident.TableID(100+rnd.IntN(2)), []byte{byte('a' + rnd.IntN(3))}
		c := command.Command{Shard: ident.ShardID(1 + 2*rnd.IntN(2))}
		edit := &command.Split{Step: command.SplitPrune, Table: id}
		if c.Shard == 3 {
			edit.Step, edit.Attempt = command.SplitCopy, 1
		}
		switch n := rnd.IntN(40); {
		case n < 10:
			c.Fences = []command.Fence{{Table: id, Dropped: n < 2, Emptied: n < 1 && rnd.IntN(4) == 0,
				Partition: keyspace.Name(fmt.Sprintf("user.a.t.%d.%d", id, c.Shard))}}
		case n < 20:
			c.Split, edit.Gone = edit, [][]byte{row.Key(owner, pk)}
		case c.Shard == 3:
			record := row.Record{Seq: 1, Codec: serde.Row, Payload: []byte{1}}
			c.Split, edit.Pairs = edit, []command.Pair{{Key: row.Key(owner, pk), Value: row.AppendRecord(nil, record)}}
		default:
			c.Writes = []command.Write{{Table: id, Op: row.Insert, User: owner, PK: pk,
				Payload: []byte{1}, Codec: serde.Row}}
		}
		log = append(log, c)
	}
	return log
}

// applyInBatches applies a log to a new store, and returns its keys.
func applyInBatches(t *testing.T, log []command.Command, endsBatch func() bool) map[string]string {
	t.Helper()
	db, err := store.Open("", store.Options{Engine: store.Memory, Shards: 1, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	m, err := apply.Open(db)
	start := clock.SeqAt(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	for i := 0; i < len(log) && err == nil; {
		var b store.Batch
		v := db.View()
		for more := true; more && err == nil; i++ {
			c := log[i]
			c.Clock = start
			_, err = m.Apply(&b, v, []*command.Command{&c})
			more = i+1 < len(log) && !c.Alone() && !log[i+1].Alone() && !endsBatch()
		}
		if err == nil {
			err = cmp.Or(m.Seal(&b, v), db.Commit(&b, false))
		}
		v.Release()
	}
	v := db.View()
	defer v.Release()
	stored := make(map[string]string)
	for _, p := range db.Partitions() {
		it := v.Scan(p.Unguarded(), store.Range{})
		for it.Next() {
			if table.IsRowCount(it.Key()) && binary.BigEndian.Uint64(it.Value()) == 0 {
				continue // the same as no count
			}
			stored[fmt.Sprintf("%s %q", p.Name, it.Key())] = string(it.Value())
		}
		err = cmp.Or(err, it.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return stored
}
