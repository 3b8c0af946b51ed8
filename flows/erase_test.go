package flows_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestFlow_erasedAuthor removes a user's id from the runs that the user's rows in a group have
// triggered, whether these have ended, wait or are being retried.
func TestFlow_erasedAuthor(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := start(t, dir, flows.Options{})
	s.run(root, `CREATE NAMESPACE a; CREATE TABLE a.chat (id INT PRIMARY KEY, who TEXT, v TEXT) WITH (AUTHOR = 'who');
		CREATE SHARED TABLE a.gate (id INT PRIMARY KEY);
		INSERT INTO a.gate VALUES (1); CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice';
		CREATE USER 'alice' WITH PASSWORD 'her password' ROLE dba`)
	const first = " ON INSERT OF a.chat DO (SELECT NEW.who AS who"
	s.run(root, "CREATE FLOW a.ended"+first+", CONCAT('by ', NEW.who) AS line)")
	s.run(root, "CREATE FLOW a.waits"+first+"; WAIT '1h')")
	s.run(root, "CREATE FLOW a.retries"+first+"; INSERT INTO a.gate VALUES (1))")
	s.run(root, "ALTER FLOW a.retries SET (backoff = '10m')")
	dba := user("alice")
	dba.Role = root.Role
	s.run(dba, "CREATE FLOW a.hers ON SCHEDULE '@every 1h' DO (SELECT 'her secret' AS v)")
	s.run(dba, "RUN FLOW a.hers")
	s.run(user("alice"), "INSERT INTO a.room.chat (id, v) VALUES (1, 'hello')")
	s.eventually(root, "SELECT status FROM system.flow_runs ORDER BY flow", "completed completed retrying waiting")

	s.run(root, "ERASE USER 'alice'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	for _, restart := range []bool{false, true} {
		if restart {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = start(t, dir, flows.Options{})
		}
		steps := s.text(root, "SELECT * FROM system.flow_steps")
		if strings.Contains(steps, "alice") || strings.Contains(steps, "secret") ||
			strings.Count(steps, `"who":"erased-`) != 3 {
			t.Errorf("after a restart %v, the steps are %s", restart, steps)
		}
		s.eventually(root, "SELECT name FROM system.flows WHERE name LIKE 'a.%' ORDER BY name", "a.ended a.retries a.waits")
	}
}

// TestFlow_erasedAuthorInTopic replaces the author in the messages about a group's rows.
func TestFlow_erasedAuthorInTopic(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, `CREATE NAMESPACE a; CREATE TABLE a.chat (id INT PRIMARY KEY, who TEXT, v TEXT) WITH (AUTHOR = 'who');
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER '42'; ALTER GROUP 'room' ADD MEMBER 'bob';
		CREATE TOPIC a.news; ALTER TOPIC a.news ADD SOURCE a.chat ON INSERT WITH (payload = 'full')`)
	s.run(user("42"), "INSERT INTO a.room.chat (id, v) VALUES (1, 'hello')")
	s.run(user("bob"), "INSERT INTO a.room.chat (id, v) VALUES (2, '42')")
	messages := func() string { return s.text(root, "CONSUME FROM a.news FROM EARLIEST") }
	testkit.Eventually(t, "both messages", func() bool { return strings.Contains(messages(), "bob") })
	s.run(root, "ERASE USER '42'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	if got := messages(); !strings.Contains(got, `"id":1,"who":"erased-`) || !strings.Contains(got, `"who":"bob","v":"42"`) {
		t.Errorf("the messages are %s", got)
	}
}

// TestFlow_erasedAuthorInKey checks that a row which an erasure moves to the alias's key is neither
// deleted nor inserted for flows and topics, and that no message or run keeps the id.
func TestFlow_erasedAuthorInKey(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, `CREATE NAMESPACE a; CREATE SHARED TABLE a.log (op TEXT, id TEXT, who TEXT);
		CREATE TABLE a.r (id TEXT, who TEXT, PRIMARY KEY (id, who)) WITH (AUTHOR = 'who');
		CREATE TABLE a.plain (id TEXT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who');
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'doris'; ALTER GROUP 'room' ADD MEMBER 'bob';
		CREATE TOPIC a.news; ALTER TOPIC a.news ADD SOURCE a.r ON INSERT WITH (payload = 'key');
		ALTER TOPIC a.news ADD SOURCE a.r ON DELETE WITH (payload = 'full')`)
	s.run(root, "CREATE FLOW a.i ON INSERT OF a.r DO (INSERT INTO a.log VALUES ('i', NEW.id, ''))")
	s.run(root, "CREATE FLOW a.d ON DELETE OF a.r DO (INSERT INTO a.log VALUES ('d', OLD.id, OLD.who))")
	s.run(root, "CREATE FLOW a.u ON UPDATE OF a.plain DO (INSERT INTO a.log VALUES ('u', OLD.id, OLD.who))")
	s.run(root, "CREATE FLOW a.late ON DELETE OF a.r DO (INSERT INTO a.log VALUES ('l', OLD.id, OLD.who))")
	s.run(root, "ALTER FLOW a.late PAUSE")
	s.run(user("doris"), "INSERT INTO a.room.r (id) VALUES ('1'), ('2,3'); INSERT INTO a.room.plain (id) VALUES ('4')")
	const log = "SELECT CONCAT(op, id, LEFT(who, 6)) FROM a.log ORDER BY op, id"
	var messages string
	awaitMessage := func(text string) {
		t.Helper()
		testkit.Eventually(t, text, func() bool {
			messages = s.text(root, "CONSUME FROM a.news FROM EARLIEST")
			return strings.Contains(messages, text)
		})
	}
	s.eventually(root, log, "i1 i2,3")
	awaitMessage("2,3,doris")

	s.run(root, "ERASE USER 'doris'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	s.run(user("bob"), "INSERT INTO a.room.r (id) VALUES ('9')")
	s.run(root, "DELETE FROM a.room.r WHERE id = '1'; ALTER FLOW a.late RESUME")
	awaitMessage("DELETE")
	if strings.Contains(messages, "doris") || strings.Count(messages, ",erased-") != 3 {
		t.Errorf("the messages are %s", messages)
	}
	s.eventually(root, log, "d1erased i1 i2,3 i9 l1erased u4erased")
	for _, table := range []string{"flow_runs", "flow_steps"} {
		if rows := s.text(root, "SELECT * FROM system."+table); strings.Contains(rows, "doris") {
			t.Errorf("%s has %s", table, rows)
		}
	}
}

func TestFlow_erasedAuthorOfFile(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, `CREATE NAMESPACE a; CREATE SHARED TABLE a.log (who TEXT);
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'doris'`)
	doris := user("doris")
	doris.Group = "room"
	_, err := s.Files().Put(t.Context(), doris, files.Sent{Ref: files.Ref{Namespace: "a", Path: "f"}}, -1, strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	s.run(root, "CREATE FLOW a.u ON UPDATE OF a.user_files DO (INSERT INTO a.log VALUES (OLD.created_by))")
	s.run(root, "ERASE USER 'doris'")
	s.eventually(root, "SELECT LEFT(who, 6) FROM a.log", "erased")
}

func TestFlow_erasureKeepsWordsThatEqualTheID(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, `CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY, v TEXT);
		CREATE SHARED TABLE a.gate (id INT PRIMARY KEY); INSERT INTO a.gate VALUES (1);
		CREATE TABLE a.people (id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who');
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'doris'`)
	s.run(user("doris"), "INSERT INTO a.room.people (id) VALUES (1)")
	s.run(root, "CREATE FLOW a.echo ON INSERT OF a.t DO (SELECT CONCAT(NEW.v, ' again') AS line)")
	s.run(root, "CREATE FLOW a.fails ON INSERT OF a.t DO (INSERT INTO a.gate VALUES (1))")
	s.run(root, "CREATE FLOW a.reads ON RUN DO (SELECT CONCAT('by ', who) AS line FROM a.room.people)")
	s.run(root, "RUN FLOW a.reads")
	s.run(root, "ALTER FLOW a.fails SET (retries = 0)")
	s.run(user("bob"), "INSERT INTO a.t VALUES (1, 'hello world')")
	s.eventually(root, "SELECT status FROM system.flow_runs ORDER BY flow", "completed failed completed")
	records := func() string {
		return s.text(root, "SELECT error FROM system.flow_runs WHERE flow = 'a.fails'") + " " +
			s.text(root, "SELECT * FROM system.flow_steps WHERE run_id IN (SELECT run_id FROM system.flow_runs WHERE flow = 'a.echo')")
	}
	want := records()
	for _, id := range []string{"hello", "again", "row", "doris"} {
		if id != "doris" && !strings.Contains(want, id) {
			t.Fatalf("%s lacks the word %s", want, id)
		}
		s.run(user(id), "ERASE USER '"+id+"'")
	}
	s.eventually(root, "SELECT COUNT(*) FROM system.erasures WHERE status = 'completed'", "4")
	if got := records(); got != want {
		t.Errorf("the erasures changed\n%s\ninto\n%s", want, got)
	}
	if steps := s.text(root, "SELECT * FROM system.flow_steps"); strings.Contains(steps, "doris") || !strings.Contains(steps, removed) {
		t.Errorf("the steps are %s", steps)
	}
}
