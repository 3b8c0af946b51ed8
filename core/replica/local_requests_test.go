package replica_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func (b *bench) record(id string) {
	b.t.Helper()
	check(b.t, b.propose(&command.Command{Shard: shard, Request: &command.Request{ID: id}}).Err)
}

func TestMachine_MayRecallEveryRecordedRequest(t *testing.T) {
	for _, senders := range []int{20, 1000} { // fewer and more keys than a start loads
		b := newBench(t)
		ids := []string{"", "plain", "u1", "u1\x00", "u1\x00x", "u1\x00\x01", "u1\x00\x00"}
		for _, own := range []string{
			"a", "kalam-seq:a", "kalam-seq:a:1", "kalam-seq:a:1:2", "kalam-seq:b:1",
		} {
			ids = append(ids, "u9\x00\x001\x00"+own, "u9\x00\x002\x00"+own)
		}
		for i := range senders {
			ids = append(ids, fmt.Sprintf("u%d\x00\x001\x00r", i), fmt.Sprintf("u%d\x00\x002\x00r", i), fmt.Sprintf("app\x00u%d\x001\x00r", i))
		}
		for _, id := range ids {
			b.record(id)
		}
		for _, when := range []string{"before", "after"} {
			for _, id := range slices.Repeat(ids, 2) { // the first round completes the filter
				if got := b.machine.ShardsToRecall(id); len(got) != 1 || got[0] != shard {
					t.Fatalf("%d senders, %s a restart: %q is in %v", senders, when, id, got)
				}
			}
			if b.machine.MayRecall(shard, "new\x00\x001\x00kalam-seq:a:1") &&
				b.machine.MayRecall(shard, "new\x00\x001\x00kalam-seq:b:1") {
				t.Errorf("%d senders, %s a restart: the filter matches new clients", senders, when)
			}
			b.open(replica.Options{})
		}
	}
}

// Ids of any form arrive in any order. A replica that gets them with a snapshot must know them too.
func TestMachine_RecognizesExactlyTheRepeatedRequests(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	b := newBench(t)
	recorded := make(map[string]bool)
	absent := b.machine
	b.open(replica.Options{})
	for i := range 3000 {
		const alphabet = "\x00-09:Aafg\xff"
		id := fmt.Sprintf("u%d\x00\x00%s\x00", random.IntN(40), []string{"1", "1", "2", "10"}[random.IntN(4)])
		for range random.IntN(4) {
			id += string(alphabet[random.IntN(len(alphabet))])
		}
		out := b.propose(&command.Command{Shard: shard, Request: &command.Request{ID: id}})
		if out.Err != nil || out.Repeat != recorded[id] {
			t.Fatalf("%q, sent before: %t, got %+v", id, recorded[id], out)
		}
		if recorded[id] = true; i%100 == 0 {
			b.open(replica.Options{})
		}
	}
	v := b.db.View()
	defer v.Release()
	check(t, absent.ReloadShard(shard, v))
	for id := range recorded {
		if !absent.MayRecall(shard, id) {
			t.Errorf("%q is unknown after a snapshot", id)
		}
	}
}

func TestMachine_RulesOutIncreasingIDs(t *testing.T) {
	b := newBench(t)
	for i := range 40 {
		id := fmt.Sprintf("alice\x00\x001\x00%016xffff", 1<<60+i)
		if b.machine.MayRecall(shard, id) {
			t.Fatalf("new request %d would be searched for", i)
		}
		if b.record(id); i%10 == 0 {
			b.open(replica.Options{})
		}
	}
}

func TestMachine_ForgetsExpiredRequests(t *testing.T) {
	b := newBench(t)
	part, err := b.machine.Partition(shard)
	check(t, err)
	start := b.now
	const perDay = 48
	for i := range 3 * perDay {
		b.now = b.now.Add(24*time.Hour/perDay + time.Second)
		b.record(fmt.Sprint(i))
		if i == 2*perDay {
			b.open(replica.Options{})
		}
		v := b.db.View()
		for earlier := range i + 1 { // as of the start, none counts as expired
			_, stored, err := apply.Recall(v, part, &command.Request{ID: fmt.Sprint(earlier)}, clock.SeqAt(start))
			check(t, err)
			if stored != (i-earlier < perDay) {
				t.Errorf("after request %d, request %d is stored: %t", i, earlier, stored)
			}
		}
		v.Release()
	}
}
