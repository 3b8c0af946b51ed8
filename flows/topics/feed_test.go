package topics_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// says checks the message of a topic in system.topics; "" is for none.
func (s *server) says(topic, want string) {
	s.t.Helper()
	got := s.text("SELECT COALESCE(message, '') AS m FROM system.topics WHERE topic_id = '"+topic+"'", "m")
	if !strings.Contains(got, want) || want == "" && got != "" {
		s.t.Errorf("system.topics says %q of %s, want %q", got, topic, want)
	}
}

// One row on which the condition fails must not stop the topic for everybody.
func TestFeed_conditionFailsOnRow(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	s.run(root, "CREATE TOPIC some")
	s.run(root, "ALTER TOPIC some ADD SOURCE chat.messages ON INSERT WHERE JSON_EXTRACT(text, '$.n') = 1")
	s.run(user("alice"), `INSERT INTO chat.messages VALUES (1, 'a', 'no JSON'), (2, 'a', '{"n": 1}')`)
	s.want("CONSUME FROM some WAIT '10s'", "2", "key")
	s.says("some", "condition of source chat.messages")
	s.run(root, "ALTER TOPIC some DROP SOURCE chat.messages")
	s.says("some", "")
}

// Without the column of its condition a topic waits and says why. Nothing is lost meanwhile.
func TestFeed_conditionLosesColumn(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	s.run(root, "CREATE TOPIC some")
	s.run(root, "ALTER TOPIC some ADD SOURCE chat.messages ON INSERT WHERE kind = 'a'")
	s.run(root, "ALTER TABLE chat.messages RENAME COLUMN kind TO sort")
	s.run(user("alice"), "INSERT INTO chat.messages VALUES (1, 'b', ''), (2, 'a', '')")
	s.want("CONSUME FROM chat.news FROM 0 WAIT '10s'", "1 2", "key")
	s.says("some", "kind")
	s.run(root, "ALTER TABLE chat.messages RENAME COLUMN sort TO kind")
	s.want("CONSUME FROM some WAIT '10s'", "2", "key")
}

// The condition must be compiled again for a new table of the same name.
func TestFeed_tableMadeAgain(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	s.run(root, "CREATE TOPIC some")
	s.run(root, "ALTER TOPIC some ADD SOURCE chat.messages ON INSERT WHERE kind = 'a'")
	s.insert(1, 1)
	s.want("CONSUME FROM some WAIT '10s'", "1", "key")
	s.run(root, "DROP TABLE chat.messages")
	s.says("some", "chat.messages does not exist")
	s.run(root, "CREATE TABLE chat.messages (id INT PRIMARY KEY, text TEXT, kind TEXT)")
	s.run(user("alice"), "INSERT INTO chat.messages VALUES (2, 'a', 'b'), (3, 'b', 'a')")
	s.want("CONSUME FROM some FROM 1 WAIT '10s'", "3", "key")
	s.says("some", "")
}

// A topic that can't write says why, and goes on when it can.
func TestFeed_saysWhyItWaits(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	var full atomic.Bool
	full.Store(true)
	n := b.node((&hooks{before: func(*command.Command) error {
		if full.Load() {
			return fault.New(fault.StorageFull, "the disk is full")
		}
		return nil
	}}).install)
	message := func() string {
		rows, err := n.Rows(t.Context(), system.Topics)
		b.must(err)
		return rows[0][3].Text()
	}
	f := b.open(n, nil)
	b.insert(1, 1)
	f.tell()
	testkit.Eventually(t, "the reason", func() bool {
		return strings.Contains(message(), "the disk is full")
	})
	full.Store(false)
	f.workers.Wait()
	b.want("CONSUME FROM chat.news", "1", "key")
	if got := message(); strings.Contains(got, "full") {
		t.Errorf("it still says %q", got)
	}
}

// benchWithClock returns a bench, and a function that lets two days pass and trims the history.
func benchWithClock(t *testing.T) (b *bench, age func()) {
	var ahead atomic.Int64
	b = newBench(t, topics.Options{}, func(o *engine.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	return b, func() {
		ahead.Add(int64(48 * time.Hour))
		b.must(b.TrimHistory(t.Context()))
	}
}

// A shard that was idle for longer than the history has missed nothing.
func TestFeed_idleForLongerThanHistory(t *testing.T) {
	t.Parallel()
	b, age := benchWithClock(t)
	f := b.open(b.own, nil)
	b.insert(1, 1)
	f.copy()
	age()
	b.insert(2, 2)
	f.copy()
	b.want("CONSUME FROM chat.news", "1 2", "key")
	b.says("chat.news", "")
}

// A topic that was behind for longer than the history loses only what the history has lost.
func TestFeed_behindForLongerThanHistory(t *testing.T) {
	t.Parallel()
	b, age := benchWithClock(t)
	var topic topics.Topic
	_, err := b.host.Get(catalog.KeptTopics, "chat.news", &topic)
	b.must(err)
	stored := map[int]clock.Seq{topic.ID: b.applied()}
	b.insert(1, 1)
	age()
	b.insert(2, 2)
	b.open(b.own, stored).workers.Wait()
	b.want("CONSUME FROM chat.news", "2", "key")
	b.says("chat.news", "missing")
}

// A node may learn of a source while it sends a page that it has read without that source.
func TestFeed_sourceAddedDuringPage(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	b.run(root, "CREATE TABLE chat.other (id INT PRIMARY KEY)")
	var n *topics.Service
	learn := sync.OnceFunc(func() {
		if err := n.Load(); err != nil {
			t.Error(err)
		}
	})
	n = b.node((&hooks{after: learn}).install)
	f := b.open(n, nil)
	b.run(root, "ALTER TOPIC chat.news ADD SOURCE chat.other ON INSERT")
	b.run(user("alice"), "INSERT INTO chat.other VALUES (7)")
	b.insert(1, 1)
	f.copy()
	b.want("CONSUME FROM chat.news", "1 7", "key")
}

// A node that learns of a source late still sends all changes since the source was added.
func TestFeed_sourceLearnedLate(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	b := newBench(t, topics.Options{}, func(o *engine.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	n := b.node(nil)
	f := b.open(n, nil)
	b.run(root, "CREATE TOPIC late")
	b.run(root, "ALTER TOPIC late ADD SOURCE chat.messages ON INSERT")
	b.insert(1, 1)
	ahead.Add(int64(time.Hour))
	b.insert(2, 2)
	f.copy()
	b.must(n.Load())
	f.workers.Wait()
	b.want("CONSUME FROM late", "1 2", "key")
}

// The cursor of a topic that was dropped must not be stored for ever.
func TestFeed_forgetsDroppedTopic(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{})
	f := b.open(b.own, map[int]clock.Seq{1: 1})
	f.workers.Wait()
	if left := f.Cursors(); len(left) > 0 {
		t.Errorf("cursors %v are left", left)
	}
}
