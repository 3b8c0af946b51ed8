package apply_test

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

// The records of these clients have expired, so only their buckets are left.
func TestMachine_ShardsToRecall_idleClients(t *testing.T) {
	const clients, restored, child = 5000, 70, 102
	check := func(errs ...error) {
		t.Helper()
		if err := cmp.Or(errs...); err != nil {
			t.Fatal(err)
		}
	}
	db, err := store.Open("",
		store.Options{Engine: store.Memory, Shards: 100, OpenEngine: memkv.Open})
	check(err)
	defer db.Close()
	n := &splitNode{t: t, db: db}
	n.m, err = apply.Open(db)
	check(err)
	client := func(i int) string { return fmt.Sprintf("u%d\x00\x001\x00kalam-seq:a:b", i) }
	want := func(when string, m *apply.Machine, shard ident.ShardID, from int) {
		t.Helper()
		extra := 0
		for i := range 2 * clients {
			got := m.ShardsToRecall(client(i) + ":7")
			if extra += len(got); i >= from && i < from+clients {
				if extra--; !slices.Contains(got, shard) {
					t.Fatalf("%s: client %d is in shard %d, got %v", when, i, shard, got)
				}
			}
		}
		if extra > clients+clients/10 { // each client of the other shard, and a few mistakes
			t.Errorf("%s: %d lookups in vain", when, extra)
		}
	}
	var backup, copied []command.Pair
	for i := range 2 * clients {
		h := fnv.New64a()
		h.Write([]byte(client(i)))
		key := fmt.Appendf(nil, "nu%d\x00\x00b", i)
		bucket := append(binary.BigEndian.AppendUint64(h.Sum(nil), 7), make([]byte, 8)...)
		if i < clients {
			withSeq := append(make([]byte, 8), bucket...)
			backup = append(backup, command.Pair{Key: key, Value: withSeq})
		} else {
			copied = append(copied, command.Pair{Key: key, Value: bucket})
		}
	}
	follower := n.m
	n.apply(command.Command{Split: &command.Split{
		Step: command.SplitPlan, State: store.SplitState{Reserved: 101},
	}})
	m := n.m // apply replaces it afterwards
	check(n.apply(command.Command{Shard: restored, Place: &command.Place{Pairs: backup}}).Err)
	want("after a restore", m, restored, 0)
	m = n.m
	check(n.apply(command.Command{
		Shard: child, Split: &command.Split{Step: command.SplitCopy, Pairs: copied},
	}).Err)
	want("after a split", m, child, clients)
	want("after a restart", n.m, restored, 0)
	v := db.View()
	defer v.Release()
	check(follower.ReloadShard(child, v))
	want("after a snapshot", follower, child, clients)
}
