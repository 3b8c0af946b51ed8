package replica_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

func (b *bench) record(id string) {
	b.t.Helper()
	check(b.t, b.propose(&command.Command{Shard: shard, Request: &command.Request{ID: id}}).Err)
}

func TestMachine_MayRecallEveryRecordedRequest(t *testing.T) {
	for _, senders := range []int{20, 5000} { // fewer and more than a shard loads
		b := newBench(t)
		ids := []string{"", "plain", "u1", "u1\x00", "u1\x00x", "u1\x00\x01", "u1\x00\x00"}
		for i := range senders {
			ids = append(ids, fmt.Sprintf("u%d\x00\x001\x00r", i), fmt.Sprintf("u%d\x00\x002\x00r", i), fmt.Sprintf("app\x00u%d\x001\x00r", i))
		}
		for _, id := range ids {
			b.record(id)
		}
		for _, when := range []string{"before", "after"} {
			for _, id := range ids {
				if !b.machine.MayRecall(shard, id) || b.machine.MayRecall(shard+1, id) {
					t.Fatalf("%d senders, %s a restart: %q is not expected in its shard alone", senders, when, id)
				}
			}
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
