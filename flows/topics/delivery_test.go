package topics_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/statement"
	statements "github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const take = "CONSUME FROM chat.news GROUP 'w' "

// timedBench returns a bench with n messages in chat.news, and a function that advances its clock.
func timedBench(t *testing.T, o topics.Options, n int) (b *bench, pass func(time.Duration)) {
	var ahead atomic.Int64
	b = newBench(t, o, func(o *engine.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	f := b.open(b.own, nil)
	b.insert(0, n-1)
	f.copy()
	return b, func(d time.Duration) { ahead.Add(int64(d)) }
}

// reload makes the service read its groups from the store again, as after a restart.
func (b *bench) reload() { b.must(b.own.Trim(b.t.Context())) }

func TestConsume_visibility(t *testing.T) {
	t.Parallel()
	b, pass := timedBench(t, topics.Options{}, 2)
	b.want(take+"VISIBILITY '1d' LIMIT 1", "0", "offset")
	b.want(take, "1", "offset")
	pass(23 * time.Hour)
	b.want(take+"VISIBILITY '2d'", "1", "offset")
	pass(2 * time.Hour)
	b.want(take, "0", "offset")
	b.fails(root, fault.InvalidParameter, take+"VISIBILITY '31d'")
	b.fails(root, fault.InvalidParameter, "CONSUME FROM chat.news VISIBILITY '1m'")
}

func TestExtend(t *testing.T) {
	t.Parallel()
	b, pass := timedBench(t, topics.Options{}, 3)
	const extend = "EXTEND chat.news GROUP 'w' OFFSET "
	b.fails(root, fault.OffsetOutOfRange, extend+"0 BY '1h'")
	b.want(take+"LIMIT 2", "0 1", "offset")
	b.fails(root, fault.OffsetOutOfRange, extend+"2 BY '1h'")
	b.fails(root, fault.InvalidParameter, extend+"0 BY '31d'")
	b.fails(user("alice"), fault.PermissionDenied, extend+"0 BY '1h'")
	for _, by := range []string{"1h", "1h", "1s"} { // neither adds up nor shortens
		b.run(root, extend+"0 BY '"+by+"'")
	}
	b.reload()
	pass(59 * time.Minute)
	b.want(take+"VISIBILITY '1h'", "2", "offset")
	pass(2 * time.Minute)
	b.want(take, "0 1", "offset")

	pass(2 * time.Minute)
	b.run(root, extend+"1 BY '1m'") // late, but no other consumer has taken it
	b.want(take, "", "offset")
	b.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 1")
	b.fails(root, fault.NotFound, extend+"1 BY '1m'")
}

func TestNack(t *testing.T) {
	t.Parallel()
	b, pass := timedBench(t, topics.Options{Deliveries: 3}, 3)
	const nack = "NACK chat.news GROUP 'w' OFFSET 1"
	b.fails(root, fault.OffsetOutOfRange, nack)
	b.want(take, "0 1 2", "offset")
	b.run(root, nack)
	b.run(root, nack)
	b.fails(root, fault.NotFound, "EXTEND chat.news GROUP 'w' OFFSET 1 BY '1m'")
	b.reload()
	b.want("SELECT * FROM system.topic_offsets", "2|3", "in_flight", "backlog")
	b.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 1") // covers only 0
	b.want(take, "1", "offset")
	b.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 2")
	b.want("SELECT * FROM system.topic_offsets", "0|1", "last_acked_offset", "backlog")

	b.run(root, nack+" DELAY '1h'")
	pass(59 * time.Minute)
	b.want(take, "", "offset")
	pass(2 * time.Minute)
	b.want(take, "1", "offset")
	b.run(root, nack+" DELAY '1h'") // the last delivery
	b.want("SELECT * FROM system.topic_dead_letters", "1|3", "offset", "deliveries")
	b.fails(root, fault.NotFound, nack)

	b.run(root, "RETRY TOPIC chat.news GROUP 'w'")
	b.want(take, "1", "offset")
	b.run(root, nack)
	b.want(take, "1", "offset")
	b.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 1")
	if s := b.own.Stats()[0]; s.Stored != 3 || s.Delivered != 7 || s.Acked != 3 || s.Failed != 4 || s.GivenUp != 1 ||
		s.Lag != 0 || s.DeadLetters != 0 {
		t.Errorf("the metrics are %+v", s)
	}
}

// Two consumers can be at the same position with different messages. An ACK of one must not cover
// what only the other has had.
func TestNack_samePosition(t *testing.T) {
	t.Parallel()
	b, pass := timedBench(t, topics.Options{}, 3)
	b.want(take+"LIMIT 2", "0 1", "offset")
	b.run(root, "NACK chat.news GROUP 'w' OFFSET 1")
	b.want(take, "1", "offset")
	b.want(take+"FROM 2", "2", "offset")
	b.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 2")
	pass(2 * time.Minute)
	b.want(take, "0", "offset")
	b.want(take, "1", "offset")
}

func TestDeliveries_needPartition(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	b.spread()
	b.fails(root, fault.InvalidParameter, "NACK spread GROUP 'w' OFFSET 0")
	b.fails(root, fault.InvalidParameter, "EXTEND spread GROUP 'w' OFFSET 0 BY '1m'")
	b.fails(root, fault.InvalidParameter, "RESET CONSUMER GROUP 'w' ON spread TO 1")
	b.fails(root, fault.NotFound, "NACK spread GROUP 'w' PARTITION 16 OFFSET 0")
	b.run(root, "RESET CONSUMER GROUP 'w' ON spread TO LATEST")
	b.want("SELECT COUNT(*) AS n FROM system.topic_offsets", "16", "n")
	b.run(root, "DROP CONSUMER GROUP 'w' ON spread")
	b.want("SELECT COUNT(*) AS n FROM system.topic_offsets", "0", "n")
}

func TestTopic_orderByOwner(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	s.run(root, "CREATE TABLE chat.notes (id INT PRIMARY KEY)")
	s.run(root, "CREATE TOPIC turns PARTITIONS 4 WITH (order = 'owner')")
	s.run(root, "ALTER TOPIC turns ADD SOURCE chat.messages ON INSERT")
	s.run(root, "ALTER TOPIC turns ADD SOURCE chat.notes ON INSERT")
	s.want("SHOW TOPICS", "chat.news|1|row turns|4|owner", "topic_id", "partitions", "ordering")
	s.fails(user("alice"), fault.PermissionDenied, "SHOW TOPICS")
	const rows = 6
	for id := range rows {
		for _, name := range []string{"alice", "bob"} {
			s.run(user(name), fmt.Sprintf("INSERT INTO chat.%s (id) VALUES (%d)", []string{"messages", "notes"}[id%2], id))
		}
	}
	const next = "CONSUME FROM turns GROUP 'w' LIMIT 1"
	for id := range rows {
		var acks []string
		for range 2 {
			m := strings.Split(s.text(next+" WAIT '30s'", "partition_id", "offset", "key"), "|")
			if len(m) != 3 || m[2] != fmt.Sprint(id) {
				t.Fatalf("got %v, want row %d", m, id)
			}
			acks = append(acks, "ACK turns GROUP 'w' PARTITION "+m[0]+" UPTO OFFSET "+m[1])
		}
		s.want(next, "", "key") // a message of each owner is in flight
		s.run(root, acks[0])
		s.run(root, acks[1])
	}
}

func TestResetConsumerGroup(t *testing.T) {
	t.Parallel()
	b, _ := timedBench(t, topics.Options{Deliveries: 1}, 4)
	const reset = "RESET CONSUMER GROUP 'w' ON chat.news TO "
	b.want(take, "0 1 2 3", "offset")
	b.run(root, reset+"2")
	b.want(take, "2 3", "offset")
	b.run(root, "NACK chat.news GROUP 'w' OFFSET 2")
	b.run(root, reset+"LATEST")
	b.want("SELECT * FROM system.topic_offsets", "3|0|0", "last_acked_offset", "in_flight", "backlog")
	b.fails(root, fault.OffsetOutOfRange, reset+"5")
	b.fails(user("alice"), fault.PermissionDenied, reset+"0")

	// A dead letter that is retried is ahead of the group now.
	b.run(root, reset+"EARLIEST")
	b.run(root, "RETRY TOPIC chat.news GROUP 'w'")
	b.reload()
	b.want(take, "2", "offset")
	b.want(take, "0 1 3", "offset")
	b.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 3")
	b.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 2")
	b.want("SELECT * FROM system.topic_offsets", "3|0", "last_acked_offset", "in_flight")
	b.want("SELECT DISTINCT actor FROM system.audit_log WHERE kind = 'RESET CONSUMER GROUP' AND actor = 'root'", "root", "actor")
}

func TestDropConsumerGroup(t *testing.T) {
	t.Parallel()
	b, pass := timedBench(t, topics.Options{Deliveries: 1}, 600) // more dead letters than one command deletes
	for _, group := range []string{"w", "w/2"} {
		consume := "CONSUME FROM chat.news GROUP '" + group + "' LIMIT 1000"
		b.run(root, consume)
		pass(2 * time.Minute)
		b.want(consume, "", "offset")
	}
	b.run(root, "DROP CONSUMER GROUP 'w' ON chat.news")
	b.want("SELECT * FROM system.topic_offsets", "w/2", "group_id")
	b.want("SELECT group_id, COUNT(*) AS n FROM system.topic_dead_letters GROUP BY group_id", "w/2|600", "group_id", "n")
	b.fails(root, fault.NotFound, "DROP CONSUMER GROUP 'w' ON chat.news")
	b.run(root, "DROP CONSUMER GROUP IF EXISTS 'w' ON chat.news")
	b.want(take+"LIMIT 1", "0", "offset")
}

func TestStats(t *testing.T) {
	t.Parallel()
	b, pass := timedBench(t, topics.Options{}, 5)
	b.want(take+"LIMIT 2", "0 1", "offset")
	b.run(root, "RESET CONSUMER GROUP 'ahead' ON chat.news TO 4")
	b.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 0")
	if s := b.own.Stats()[0]; s.Topic != "chat.news" || s.Lag != 4 || s.InFlight != 1 {
		t.Errorf("the metrics are %+v", s)
	}
	pass(time.Hour)
	b.want(take, "1", "offset")
	if s := b.own.Stats()[0]; s.OldestAge < 59*time.Minute || s.Failed != 1 {
		t.Errorf("after an hour, the metrics are %+v", s)
	}
	pass(8 * 24 * time.Hour)
	b.reload()
	if s := b.own.Stats()[0]; s.OldestAge != 0 || s.Lag != 0 {
		t.Errorf("after the retention, the metrics are %+v", s)
	}
	for i := range 102 {
		b.run(root, fmt.Sprint("CREATE TOPIC a", i))
	}
	if all := b.own.Stats(); len(all) != 101 || all[0].Topic != "chat.news" || all[100].Topic != "_other" {
		t.Errorf("%d topics have metrics", len(all))
	}
}

// A node that does not lead a partition forwards each request to the one that does.
func TestDeliveries_forwarded(t *testing.T) {
	t.Parallel()
	b, pass := timedBench(t, topics.Options{Deliveries: 2}, 1)
	n := b.node(func(h *engine.Host) {
		h.Leads, h.AskTopics = func(ident.ShardID) bool { return false }, b.own.Serve
	})
	c := consuming("chat.news")
	c.Visibility = time.Hour
	d := ast.Delivery{TopicRef: c.TopicRef, Group: c.Group}
	consume := func(after time.Duration, want int) {
		t.Helper()
		pass(after)
		if got, err := n.Consume(t.Context(), c); err != nil || len(got.Messages) != want {
			t.Fatalf("got %+v, %v, want %d messages", got, err, want)
		}
	}
	nack := func(wantDead bool) {
		t.Helper()
		if dead, err := n.Nack(t.Context(), &ast.Nack{Delivery: d, Delay: time.Hour}, statements.NackOptions{}); err != nil || dead != wantDead {
			t.Fatalf("NACK returned %v, %v", dead, err)
		}
	}
	consume(0, 1)
	consume(50*time.Minute, 0)
	b.must(n.Extend(t.Context(), &ast.Extend{Delivery: d, By: time.Hour}))
	consume(50*time.Minute, 0)
	nack(false)
	consume(50*time.Minute, 0)
	consume(11*time.Minute, 1)
	nack(true)
	if s := n.Stats()[0]; s != (statements.Stats{Topic: "chat.news"}) {
		t.Errorf("a node that leads nothing reports %+v", s)
	}
	for _, node := range []dialect.Node{
		&ast.ResetConsumerGroup{TopicRef: c.TopicRef, Group: c.Group, Partition: -1, To: ast.TopicEarliest},
		&ast.DropConsumerGroup{TopicRef: c.TopicRef, Group: c.Group},
	} {
		_, err := n.Do(t.Context(), &statement.Call{Statement: &dialect.Statement{Node: node}})
		b.must(err)
		consume(0, 1)
	}
}

func TestConsume_hiddenWhileTheClockWasAhead(t *testing.T) {
	t.Parallel()
	b, pass := timedBench(t, topics.Options{}, 1)
	pass(8 * time.Hour)
	b.want(take+"VISIBILITY '1h'", "0", "offset")
	pass(-8 * time.Hour)
	b.want(take, "", "offset")
	b.reload()
	pass(59 * time.Minute)
	b.want(take, "", "offset")
	pass(2 * time.Minute)
	b.want(take, "0", "offset")
}
