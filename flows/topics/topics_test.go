package topics_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

// openEngine is engine.Open with generous timeouts wherever o has none.
func openEngine(dir string, o engine.Options) (*engine.Engine, error) {
	timelimit.Fill(&o.Limits.StatementTimeout, &o.Limits.TransactionTimeout, &o.Live.RerunTimeout)
	return engine.Open(dir, o)
}

var root = engine.Identity{Caller: "root", Role: ident.RoleDBA}

func user(id string) engine.Identity {
	return engine.Identity{Caller: ident.UserID(id), Role: ident.RoleUser}
}

type server struct {
	*engine.Engine
	t testing.TB
}

func start(t testing.TB, dir string, o topics.Options) *server {
	t.Helper()
	db, err := openEngine(dir, engine.Options{RootPassword: "root-password",
		Flows: flows.Open(flows.Options{Topics: o})})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &server{db, t}
}

func (s *server) run(id engine.Identity, sql string) engine.Table {
	s.t.Helper()
	got, err := s.Query(s.t.Context(), id, sql)
	if err != nil {
		s.t.Fatalf("%s: %v", sql, err)
	}
	return got
}

func (s *server) fails(id engine.Identity, code fault.Code, sql string) {
	s.t.Helper()
	if _, err := s.Query(s.t.Context(), id, sql); !fault.Is(err, code) {
		s.t.Errorf("%s: %v, want %s", sql, err, code)
	}
}

// text returns columns of the rows of a statement, values with | between and rows with spaces.
func (s *server) text(sql string, columns ...string) string {
	s.t.Helper()
	got := s.run(root, sql)
	var rows []string
	for _, r := range got.Rows {
		var vals []string
		for i, v := range r {
			for _, c := range columns {
				if got.Columns[i].Name == c {
					vals = append(vals, v.Text())
				}
			}
		}
		rows = append(rows, strings.Join(vals, "|"))
	}
	return strings.Join(rows, " ")
}

func (s *server) want(sql, want string, columns ...string) {
	s.t.Helper()
	if got := s.text(sql, columns...); got != want {
		s.t.Errorf("%s: %s, want %s", sql, got, want)
	}
}

func (s *server) schema() {
	s.run(root, "CREATE NAMESPACE chat")
	s.run(root, "CREATE TABLE chat.messages (id INT PRIMARY KEY, kind TEXT, text TEXT)")
	s.run(root, "CREATE TOPIC chat.news")
	s.run(root, "ALTER TOPIC chat.news ADD SOURCE chat.messages ON INSERT")
}

// TestTopic_everyUser has one topic tell of the new rows of every user.
func TestTopic_everyUser(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	const users = 20
	for i := range users {
		s.run(user(fmt.Sprint("u", i)), fmt.Sprintf("INSERT INTO chat.messages VALUES (%d, 'a', 'hi')", i))
	}
	seen := make(map[string]int)
	for len(seen) < users {
		got := s.run(root, "CONSUME FROM chat.news GROUP 'w' LIMIT 7 WAIT '30s'")
		last := int64(-1)
		for _, r := range got.Rows {
			if last = r[2].Int(); seen[r[6].Str()] > 0 {
				t.Errorf("%s comes again", r[6].Str())
			}
			seen[r[6].Str()]++
		}
		if last < 0 {
			t.Fatalf("only %d users are told of", len(seen))
		}
		s.run(root, fmt.Sprintf("ACK chat.news GROUP 'w' UPTO OFFSET %d", last))
	}
	s.want("CONSUME FROM chat.news GROUP 'w'", "", "key")
	s.want("SELECT * FROM system.topic_offsets", "chat.news|w|0|19|20|0",
		"topic_id", "group_id", "partition_id", "last_acked_offset", "next_offset", "in_flight")
}

func TestTopic_payloads(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	for _, kind := range []string{"key", "full", "diff"} {
		s.run(root, "CREATE TOPIC "+kind)
		s.run(root, "ALTER TOPIC "+kind+" ADD SOURCE chat.messages ON INSERT, UPDATE, DELETE "+
			"WHERE kind <> 'draft' WITH (payload = '"+kind+"')")
	}
	alice := user("alice")
	s.run(alice, "INSERT INTO chat.messages VALUES (1, 'note', 'one'), (2, 'draft', 'two')")
	s.run(alice, "UPDATE chat.messages SET text = CONCAT(text, '!') WHERE id = 1")
	s.run(alice, "DELETE FROM chat.messages WHERE id = 1")
	for kind, want := range map[string]string{
		"key": `{"id":1}|INSERT {"id":1}|UPDATE {"id":1}|DELETE`,
		"full": `{"id":1,"kind":"note","text":"one","_table":"chat.messages"}|INSERT ` +
			`{"id":1,"kind":"note","text":"one!","_table":"chat.messages"}|UPDATE ` +
			`{"id":1,"kind":"note","text":"one!","_table":"chat.messages"}|DELETE`,
		"diff": `{"id":1,"kind":"note","text":"one","_table":"chat.messages"}|INSERT ` +
			`{"id":1,"text":"one!","_table":"chat.messages","_old":{"text":"one"}}|UPDATE ` +
			`{"id":1,"_table":"chat.messages"}|DELETE`,
	} {
		var got string
		testkit.Eventually(t, "three messages", func() bool {
			got = s.text("CONSUME FROM "+kind, "op", "payload")
			return strings.Count(got, "|") == 3
		})
		if got != want {
			t.Errorf("payloads of %s:\n%s\nwant\n%s", kind, got, want)
		}
	}
}

// TestTopic_again delivers what nobody has acknowledged to somebody else, also after a restart, and
// gives it up in the end.
func TestTopic_again(t *testing.T) {
	t.Parallel()
	dir, o := t.TempDir(), topics.Options{Visibility: 50 * time.Millisecond, Deliveries: 3}
	s := start(t, dir, o)
	s.schema()
	s.run(user("alice"), "INSERT INTO chat.messages VALUES (1, 'a', 'one')")
	for range 3 {
		s.want("CONSUME FROM chat.news GROUP 'w' WAIT '30s'", "0|1", "offset", "key")
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = start(t, dir, o)
	}
	testkit.Within(t, 30*time.Second, "the last delivery to time out", func() bool {
		return s.text("SELECT * FROM system.topic_offsets", "in_flight") == "0"
	})
	s.run(user("bob"), "INSERT INTO chat.messages VALUES (2, 'a', 'two')")
	s.want("CONSUME FROM chat.news GROUP 'w' WAIT '30s'", "1|2", "offset", "key")
	s.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 1")
	s.want("SELECT * FROM system.topic_dead_letters", "w|0|1|alice|3",
		"group_id", "offset", "key", "user_id", "deliveries")
	s.run(root, "RETRY TOPIC chat.news GROUP 'w' PARTITION 0 OFFSET 0")
	s.want("CONSUME FROM chat.news GROUP 'w' WAIT '30s'", "0|1", "offset", "key")
	s.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 0")
	s.want("SELECT * FROM system.topic_dead_letters", "", "key")
	s.want("CONSUME FROM chat.news GROUP 'w'", "", "key")
}

// TestTopic_partitions has all changes of a row in one partition, in their order.
func TestTopic_partitions(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	s.run(root, "CREATE TOPIC spread PARTITIONS 5")
	s.run(root, "ALTER TOPIC spread ADD SOURCE chat.messages ON INSERT, UPDATE WITH (payload = 'full')")
	const rows, changes = 12, 4
	for n := range changes {
		for i := range rows {
			sql := fmt.Sprintf("UPDATE chat.messages SET text = '%d' WHERE id = %d", n, i)
			if n == 0 {
				sql = fmt.Sprintf("INSERT INTO chat.messages VALUES (%d, 'a', '0')", i)
			}
			s.run(user(fmt.Sprint("u", i%3)), sql)
		}
	}
	told, places := make(map[string]int), make(map[string]int64)
	for all := 0; all < rows*changes; {
		got := s.run(root, "CONSUME FROM spread GROUP 'w' LIMIT 9 WAIT '30s'")
		if len(got.Rows) == 0 {
			t.Fatalf("only %d messages come", all)
		}
		last := make(map[int64]int64)
		for _, r := range got.Rows {
			key, at := r[3].Str(), r[1].Int()
			if was, ok := places[key]; ok && was != at {
				t.Errorf("row %s is in partitions %d and %d", key, was, at)
			}
			places[key], last[at] = at, r[2].Int()
			if want := fmt.Sprintf(`"text":"%d"`, told[key]); !strings.Contains(r[4].Str(), want) {
				t.Errorf("row %s: %s comes, want %s", key, r[4].Str(), want)
			}
			told[key]++
			all++
		}
		for p, offset := range last {
			s.run(root, fmt.Sprintf("ACK spread GROUP 'w' PARTITION %d UPTO OFFSET %d", p, offset))
		}
	}
	if used := make(map[int64]bool); len(places) == rows {
		for _, p := range places {
			used[p] = true
		}
		if len(used) < 2 {
			t.Errorf("all rows are in one partition")
		}
	}
}

// TestTopic_erased has nothing of a user in a topic after they were erased.
func TestTopic_erased(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{Visibility: time.Millisecond, Deliveries: 1})
	s.schema()
	for i, u := range []string{"alice", "bob"} {
		s.run(root, "CREATE USER '"+u+"' WITH PASSWORD 'password of "+u+"'")
		s.run(user(u), "INSERT INTO chat.messages VALUES (1, 'a', 'secret of "+u+"')")
		// Changes of different shards reach a topic in any order.
		testkit.Eventually(t, "the message of "+u, func() bool {
			return len(s.run(root, "CONSUME FROM chat.news").Rows) == i+1
		})
	}
	for seen := 0; seen < 2; { // and then they are dead letters
		seen += len(s.run(root, "CONSUME FROM chat.news GROUP 'w' WAIT '30s'").Rows)
	}
	testkit.Within(t, 30*time.Second, "two dead letters", func() bool {
		s.run(root, "CONSUME FROM chat.news GROUP 'w'")
		return len(s.run(root, "SELECT * FROM system.topic_dead_letters").Rows) == 2
	})
	job := s.run(root, "ERASE USER 'alice'").Rows[0][1].Str()
	s.run(root, "WAIT FOR JOB '"+job+"'")
	s.want("CONSUME FROM chat.news", "1|bob", "offset", "user_id")
	s.want("SELECT * FROM system.topic_dead_letters", "bob", "user_id")
}

func TestTopic_refuses(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	for sql, code := range map[string]fault.Code{
		"CONSUME FROM nothing":                                    fault.NotFound,
		"CONSUME FROM chat.news PARTITION 1":                      fault.NotFound,
		"CONSUME FROM chat.news LIMIT 0":                          fault.InvalidParameter,
		"CONSUME FROM chat.news LIMIT 100000":                     fault.InvalidParameter,
		"CONSUME FROM chat.news FROM 1":                           fault.OffsetOutOfRange,
		"CONSUME FROM chat.news FROM -1":                          fault.InvalidSQL,
		"CONSUME FROM chat.news GROUP ''":                         fault.InvalidParameter,
		"ACK chat.news GROUP 'w' UPTO OFFSET 0":                   fault.OffsetOutOfRange,
		"ACK nothing GROUP 'w' UPTO OFFSET 0":                     fault.NotFound,
		"ACK chat.news UPTO OFFSET 0":                             fault.InvalidSQL,
		"ALTER TOPIC chat.news ADD SOURCE system.users ON INSERT": fault.Unsupported,
		"CREATE TOPIC `a b`":                                      fault.InvalidParameter,
	} {
		s.fails(root, code, sql)
	}
	s.fails(user("alice"), fault.PermissionDenied, "CONSUME FROM chat.news")
	s.run(root, "CREATE SHARED TABLE chat.vault (id INT PRIMARY KEY) WITH (ACCESS = 'private')")
	s.fails(engine.Identity{Caller: "sam", Role: ident.RoleService}, fault.TableNotFound,
		"ALTER TOPIC chat.news ADD SOURCE chat.vault ON INSERT")
}

// TestTopic_restored continues after the acknowledged messages, which can still be read.
func TestTopic_restored(t *testing.T) {
	t.Parallel()
	safe := t.TempDir()
	first, second := start(t, t.TempDir(), topics.Options{}), start(t, t.TempDir(), topics.Options{})
	first.schema()
	first.run(user("alice"), "INSERT INTO chat.messages VALUES (1, 'a', 'one')")
	first.want("CONSUME FROM chat.news GROUP 'w' WAIT '30s'", "0|1", "offset", "key")
	first.run(root, "ACK chat.news GROUP 'w' UPTO OFFSET 0")
	for _, one := range []struct {
		*server
		sql string
	}{
		{first, "BACKUP DATABASE TO STORAGE 'safe' PATH 'all'"},
		{second, "RESTORE DATABASE FROM STORAGE 'safe' PATH 'all'"},
	} {
		one.run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+safe+"')")
		row := one.run(root, one.sql).Rows[0]
		one.run(root, "WAIT FOR JOB '"+row[len(row)-1].Str()+"'")
	}
	second.run(user("alice"), "INSERT INTO chat.messages VALUES (2, 'a', 'two')")
	second.want("CONSUME FROM chat.news GROUP 'w' WAIT '30s'", "1|2", "offset", "key")
	second.want("CONSUME FROM chat.news FROM EARLIEST", "0|1 1|2", "offset", "key")
}

// TestTopic_parameters takes an offset as a number, or as the text that JSON has for a BIGINT.
func TestTopic_parameters(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), topics.Options{})
	s.schema()
	for i, offset := range []any{0, "1"} {
		s.run(user("alice"), fmt.Sprintf("INSERT INTO chat.messages VALUES (%d, 'a', 'one')", i))
		_, taken := s.Query(t.Context(), root, "CONSUME FROM chat.news GROUP $1 LIMIT $2 WAIT $3", "w", 1, "30s")
		_, acked := s.Query(t.Context(), root, "ACK chat.news GROUP 'w' UPTO OFFSET $1", offset)
		if taken != nil || acked != nil {
			t.Fatal(taken, acked)
		}
		s.want("SELECT * FROM system.topic_offsets", fmt.Sprint(offset), "last_acked_offset")
	}
}
