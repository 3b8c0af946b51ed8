package topics_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const (
	backUp  = "BACKUP DATABASE TO STORAGE safe"
	restore = "RESTORE DATABASE FROM STORAGE safe"
	consume = "CONSUME FROM chat.news GROUP 'w'"
)

// withStorage starts a server whose storage safe is a folder. Unless fed is set, it runs no topics.
func withStorage(t *testing.T, dir, safe string, shards int, fed bool) *server {
	t.Helper()
	o := engine.Options{RootPassword: "root-password", Shards: shards}
	if fed {
		o.Flows = flows.Open(flows.Options{Topics: topics.Options{Deliveries: 1, Visibility: time.Hour}})
	}
	db, err := openEngine(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	s := &server{db, t}
	s.run(root, "CREATE STORAGE IF NOT EXISTS safe TYPE filesystem WITH (uri = '"+safe+"')")
	return s
}

// completes runs a statement whose job must complete with a message that contains a text.
func (s *server) completes(sql, text string) {
	s.t.Helper()
	row := s.run(root, sql).Rows[0]
	id := row[len(row)-1].Str()
	s.run(root, "WAIT FOR JOB '"+id+"'")
	end := s.text("SELECT * FROM system.jobs WHERE job_id = '"+id+"'", "status", "message", "error")
	if !strings.HasPrefix(end, "completed") || !strings.Contains(end, text) ||
		strings.Contains(end, "lack") {
		s.t.Fatalf("%s: %s, want %q", sql, end, text)
	}
}

func (s *server) awaitMessages(topic string, n int) {
	s.t.Helper()
	testkit.Eventually(s.t, fmt.Sprint(n, " messages"), func() bool {
		return len(s.run(root, "CONSUME FROM "+topic+" LIMIT 1000").Rows) >= n
	})
}

// mixedGroup leaves offset 0 a dead letter, 1 in flight, 2 acknowledged and 3 undelivered.
func (s *server) mixedGroup() {
	s.run(user("alice"), "INSERT INTO chat.messages (id) VALUES (0), (1), (2), (3)")
	s.awaitMessages("chat.news", 4)
	for range 3 {
		s.run(root, consume+" LIMIT 1")
	}
	s.run(root, "NACK chat.news GROUP 'w' OFFSET 0")
	s.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 2")
}

func TestRestore_keepsMessagesAndGroups(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"", " INCREMENTAL"} {
		safe := t.TempDir()
		s := withStorage(t, t.TempDir(), safe, 4, true)
		s.schema()
		s.completes(backUp, "")
		s.mixedGroup()
		for _, shards := range []int{3, 1} { // the second backup is of a restored database
			path := ""
			if shards == 1 {
				path = " PATH 'second'"
			}
			s.completes(backUp+path+kind, "")
			s = withStorage(t, t.TempDir(), safe, shards, true)
			s.completes(restore+path, "4 messages and 1 dead letters, with 2 messages pending")
		}
		s.want("SELECT * FROM system.topic_dead_letters", "0|1", "key", "deliveries")
		s.want("SELECT * FROM system.topic_offsets", "1|2", "in_flight", "backlog")
		s.want(consume, "3|3", "offset", "key")
		s.run(user("bob"), "INSERT INTO chat.messages (id) VALUES (4)")
		s.want(consume+" WAIT '30s'", "4|4", "offset", "key")
	}
}

func TestRestore_untilHoldsMessages(t *testing.T) {
	t.Parallel()
	safe := t.TempDir()
	s := withStorage(t, t.TempDir(), safe, 2, true)
	s.schema()
	s.completes(backUp, "")
	s.mixedGroup()
	until := time.Now().UTC().Add(time.Millisecond)
	testkit.Eventually(t, "a later time", func() bool { return time.Since(until) > time.Millisecond })
	s.run(root, "DROP TOPIC chat.news")
	s.completes(backUp, "")

	s = withStorage(t, t.TempDir(), safe, 3, true)
	s.completes(restore+until.Format(" UNTIL '2006-01-02 15:04:05.000'"), "2 messages pending, which")
	s.want(consume, "", "key")
	s.want("CONSUME FROM chat.news GROUP 'new'", "", "key")
	s.want("SELECT * FROM system.topic_dead_letters", "0 1 3", "key")
	s.run(root, "RETRY TOPIC chat.news GROUP 'w'")
	for _, key := range []string{"0", "1", "3", ""} {
		s.want(consume, key, "key")
	}
	s.run(root, "RESET CONSUMER GROUP 'new' ON chat.news TO EARLIEST")
	s.want("CONSUME FROM chat.news GROUP 'new'", "0 1 2 3", "key")
}

func TestRestore_feedsPendingChangesOnce(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"", " INCREMENTAL"} {
		dir, safe := t.TempDir(), t.TempDir()
		s := withStorage(t, dir, safe, 4, true)
		s.schema()
		s.run(root, "CREATE TOPIC chat.edits PARTITIONS 3; ALTER TOPIC chat.edits ADD SOURCE "+
			"chat.messages ON INSERT, UPDATE, DELETE WHERE id > 0 WITH (payload = 'diff')")
		s.completes(backUp, "")
		for i := range 10 {
			s.run(user(fmt.Sprint("u", i)), "INSERT INTO chat.messages (id, text) VALUES (0, ''), (1, 'a')")
		}
		s.awaitMessages("chat.edits", 10)
		s.Close()
		s = withStorage(t, dir, safe, 4, false)
		for i := range 10 {
			s.run(user(fmt.Sprint("u", i)), "UPDATE chat.messages SET text = 'b'; DELETE FROM chat.messages")
		}
		s.completes(backUp+kind, "")
		s.Close()

		restored := withStorage(t, t.TempDir(), safe, 3, true)
		restored.completes(restore, "have 50 messages")
		all := func(s *server) []string {
			s.awaitMessages("chat.edits", 30)
			return slices.Sorted(strings.FieldsSeq(s.text("CONSUME FROM chat.edits",
				"partition_id", "payload", "timestamp_ms", "user_id", "op")))
		}
		if got, want := all(restored), all(withStorage(t, dir, safe, 4, true)); !slices.Equal(got, want) {
			t.Errorf("after a restore: %v\nafter a restart: %v", got, want)
		}
	}
}

func TestRestore_erasedUsersStayErased(t *testing.T) {
	t.Parallel()
	for _, incremental := range []bool{false, true} {
		safe := t.TempDir()
		s := withStorage(t, t.TempDir(), safe, 2, true)
		s.run(root, `CREATE NAMESPACE chat; CREATE USER 'alice'; CREATE GROUP 'room';
			ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin;
			CREATE TABLE chat.likes (id INT, who TEXT, PRIMARY KEY (id, who)) WITH (AUTHOR = who);
			CREATE TOPIC chat.news; ALTER TOPIC chat.news ADD SOURCE chat.likes ON INSERT`)
		for i, table := range []string{"chat.likes", "chat.`room`.likes"} {
			s.run(user("alice"), "INSERT INTO "+table+" (id) VALUES (1)")
			s.run(root, consume+" WAIT '30s'")
			s.run(root, fmt.Sprint("NACK chat.news GROUP 'w' OFFSET ", i))
		}
		s.completes(backUp, "")
		s.completes("ERASE USER 'alice'", "")
		if incremental {
			s.completes(backUp+" INCREMENTAL", "")
		}
		restored := withStorage(t, t.TempDir(), safe, 3, true)
		restored.completes(restore, "1 messages and 1 dead letters")
		for _, sql := range []string{"CONSUME FROM chat.news", "SELECT * FROM system.topic_dead_letters"} {
			restored.want(sql, s.text(sql, "offset", "key", "payload"), "offset", "key", "payload")
		}
	}
}

func TestRestore_leavesOutExpiredMessages(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{Retention: time.Nanosecond})
	safe := t.TempDir()
	s.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+safe+"')")
	s.schema()
	s.completes(backUp, "")
	s.run(user("alice"), "INSERT INTO chat.messages (id) VALUES (1)")
	testkit.Eventually(t, "the message", func() bool {
		next, err := s.Topics().Next(t.Context(), "chat.news", 0)
		return err == nil && next == 1
	})
	if err := s.Topics().(*topics.Service).Trim(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.completes(backUp+" INCREMENTAL", "")
	withStorage(t, t.TempDir(), safe, 1, true).completes(restore, "have 0 messages")
}
