// Package migrationlock_test checks the lock of migrations through the ways into a server. The
// tests change the wait for the whole process, so none of them is parallel.
package migrationlock_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/doctor"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestMain(m *testing.M) {
	migrationlock.SetWaitForTests(timelimit.Patience)
	testkit.Main(m)
}

const schema = `CREATE NAMESPACE app;
	CREATE TABLE app.teams (id INT PRIMARY KEY);
	CREATE TABLE app.people (id INT PRIMARY KEY, name TEXT, team INT,
		FOREIGN KEY (team) REFERENCES app.teams (id) ON DELETE CASCADE ENFORCED);
	CREATE TABLE app.notes (id INT PRIMARY KEY);
	CREATE SHARED TABLE app.prices (id INT PRIMARY KEY);
	CREATE PROCEDURE app.hire(n INT) DO (INSERT INTO people (id, name) VALUES (n, 'old'));
	GRANT EXECUTE ON PROCEDURE app.hire TO user`

// app is a server with the schema. In a cluster, ana and root use different nodes.
type app struct {
	*testing.T
	server    *servertest.Server
	root, ana *blackbox.Client
}

func clientOf(s *servertest.Server, who servertest.Header) *blackbox.Client {
	h := make(http.Header)
	who(h)
	return &blackbox.Client{URL: s.URL, Authorization: h.Get("Authorization"), Namespace: "app"}
}

func newApp(t *testing.T, nodes ...*servertest.Server) *app {
	last := nodes[len(nodes)-1]
	a := &app{t, last, clientOf(nodes[0], servertest.Root()),
		clientOf(last, servertest.Bearer(servertest.Token("ana", time.Hour)))}
	a.run(schema)
	testkit.Must(t, a.ana, "INSERT INTO teams VALUES (1); INSERT INTO people VALUES (1, 'a', 1)")
	return a
}

func (a *app) run(statements ...string) {
	a.Helper()
	for _, s := range statements {
		testkit.Must(a, a.root, s)
	}
}

func (a *app) lock(tables string) {
	a.Helper()
	a.run("ALTER NAMESPACE app SET (kalam_locked = '" + tables + "')")
}

func (a *app) want(query, want string) {
	a.Helper()
	if got := fmt.Sprint(testkit.Must(a, a.root, query).Strings()); got != want {
		a.Errorf("%s: got %s, want %s", query, got, want)
	}
}

func (a *app) waiting() int {
	return len(testkit.Must(a, a.root,
		"SELECT id FROM system.processes WHERE milliseconds > 100 AND statement NOT LIKE '%processes%'").Rows)
}

// held starts a write, and returns once it waits. The caller receives its error.
func (a *app) held(write func() error) <-chan error {
	a.Helper()
	before, done := a.waiting(), make(chan error, 1)
	go func() { done <- write() }()
	testkit.Eventually(a, "the write to wait", func() bool {
		if len(done) > 0 {
			a.Fatalf("the write did not wait: %v", <-done)
		}
		return a.waiting() > before
	})
	return done
}

func (a *app) heldSQL(c *blackbox.Client, text string) <-chan error {
	a.Helper()
	return a.held(func() error { _, err := c.SQL(a.Context(), text); return err })
}

func (a *app) succeed(writes ...<-chan error) {
	a.Helper()
	for i, done := range writes {
		if err := <-done; err != nil {
			a.Errorf("write %d: %v", i+1, err)
		}
	}
}

func (a *app) wantLocked(what string, err error) {
	a.Helper()
	e, ok := errors.AsType[*blackbox.Error](err)
	if !ok || e.Code != "TRANSACTION_CONFLICT" || !strings.Contains(e.Message, migrationlock.Option) {
		a.Errorf("%s: got %v, want the lock's error", what, err)
	}
}

// query runs a statement in the session of a socket.
func (a *app) query(s *blackbox.Socket, text string) error {
	if err := s.Send(map[string]any{"type": "query", "id": "q", "sql": "USE app; " + text}); err != nil {
		return err
	}
	raw, err := s.ReadRaw()
	if err != nil {
		return err
	}
	var answer struct{ Error *blackbox.Error }
	if err := json.Unmarshal(raw, &answer); err != nil || answer.Error == nil {
		return err
	}
	return answer.Error
}

var cases = map[string]func(*app){
	"writes wait, and meet the new schema": func(a *app) {
		a.lock("people,staff")
		writes := []<-chan error{a.heldSQL(a.ana, "CALL hire(2)")}
		a.run("REVOKE EXECUTE ON PROCEDURE app.hire FROM user")
		writes = append(writes, a.heldSQL(a.ana, "CALL hire(3)"))
		a.run("GRANT EXECUTE ON PROCEDURE app.hire TO user", "RENAME TABLE people TO staff",
			"REVOKE INSERT ON staff FROM user")
		writes = append(writes, a.heldSQL(a.ana, "CALL hire(4)"),
			a.heldSQL(a.ana, "INSERT INTO staff (id, title) VALUES (5, 'plain')"),
			a.heldSQL(a.ana, "BEGIN; INSERT INTO notes VALUES (1); INSERT INTO staff (id, title) VALUES (6, 'tx'); COMMIT"))
		testkit.Must(a, a.ana, "INSERT INTO notes VALUES (2); SELECT * FROM staff")
		testkit.WantCode(a, a.ana, "INSERT INTO notes VALUES (2)", "DUPLICATE_KEY")
		a.run("ALTER TABLE staff RENAME COLUMN name TO title", "UPDATE app.*.staff SET title = 'filled'",
			"ALTER TABLE staff MODIFY title VARCHAR(20) NOT NULL", "GRANT INSERT ON staff TO user",
			"CREATE OR REPLACE PROCEDURE hire(n INT) DO (INSERT INTO staff (id, title) VALUES (n, 'new'))")
		a.lock("")
		a.succeed(writes...)
		a.want("SELECT id, title FROM app.ana.staff ORDER BY id",
			"[[1 filled] [2 new] [3 new] [4 new] [5 plain] [6 tx]]")
	},
	"only a migration and a dba's own statements pass": func(a *app) {
		defer migrationlock.SetWaitForTests(0)()
		a.lock("people,prices")
		for _, s := range []string{"UPDATE people SET name = CONCAT(name, 'b') WHERE id = 1",
			"DELETE FROM teams", "DELETE FROM people WHERE id = 9", "INSERT INTO notes SELECT id FROM people",
		} {
			_, err := a.ana.SQL(a.Context(), s)
			a.wantLocked(s, err)
		}
		a.run("INSERT INTO prices VALUES (1)", "UPDATE app.ana.people SET name = 'c'")
		for i, s := range []string{"CALL hire(1)", "EXECUTE AS USER 'ana' (CALL hire(2))",
			"BEGIN; EXECUTE AS USER 'ana' (INSERT INTO people (id) VALUES (3)); COMMIT",
		} {
			_, err := a.root.SQL(a.Context(), s)
			a.wantLocked(s, err)
			req := wire.SQLRequest{SQL: s, NamespaceID: "app", RequestID: fmt.Sprint(migrationlock.RequestPrefix, i)}
			if status, answer := a.server.SQL(a, servertest.Root(), req); status != http.StatusOK {
				a.Errorf("%s: %+v", s, answer.Error)
			}
		}
		status, _ := a.server.SQL(a, servertest.Bearer(servertest.Token("ana", time.Hour)),
			wire.SQLRequest{SQL: "CALL app.hire(4)", RequestID: migrationlock.RequestPrefix + "ana"})
		if status != http.StatusConflict {
			a.Errorf("a user's request with the prefix got status %d", status)
		}
		a.want("SELECT id, name FROM app.ana.people WHERE id < 3 ORDER BY id", "[[1 c] [2 old]]")
	},
	"an earlier transaction does not commit": func(a *app) {
		var sockets [4]*blackbox.Socket
		for i := range sockets {
			sockets[i] = testkit.Dial(a, a.ana)
			sockets[i].ReadRaw() // the welcome
			text := fmt.Sprintf("BEGIN; INSERT INTO people (id) VALUES (%d)", 10+i)
			if i == 3 {
				text = "BEGIN; CALL hire(13)"
			}
			if err := a.query(sockets[i], text); err != nil {
				a.Fatal(err)
			}
		}
		conflicts := func(s *blackbox.Socket, text string) {
			if e, ok := errors.AsType[*blackbox.Error](a.query(s, text)); !ok || !e.Retryable {
				a.Errorf("%s: got %v, want a retryable error", text, e)
			}
		}
		a.lock("people")
		conflicts(sockets[0], "COMMIT")
		a.run("REVOKE EXECUTE ON PROCEDURE app.hire FROM user")
		commit := a.held(func() error { return a.query(sockets[3], "COMMIT") })
		write := a.held(func() error { return a.query(sockets[1], "DELETE FROM people") })
		a.lock("")
		a.wantLocked("a COMMIT after a CALL", <-commit)
		a.wantLocked("a write in a transaction", <-write)
		conflicts(sockets[1], "INSERT INTO people (id) VALUES (20)") // or it would commit by itself
		conflicts(sockets[2], "UPDATE people SET name = 'x' WHERE id = 12; COMMIT")
		a.want("SELECT id FROM app.ana.people", "[[1]]")
	},
	"uploads wait for the rules of a new namespace": func(a *app) {
		a.run("CREATE NAMESPACE fresh STRICT WITH (kalam_locked = 'user_files')")
		put := func() int {
			res, _ := a.server.Do(a, http.MethodPut, wire.PathFiles+"fresh/a.txt", strings.NewReader("a"),
				servertest.Bearer(servertest.Token("ana", time.Hour)))
			return res.StatusCode
		}
		restore := migrationlock.SetWaitForTests(0)
		status := put()
		if restore(); status != http.StatusConflict {
			a.Errorf("an upload under the lock got status %d", status)
		}
		done := make(chan int, 1)
		go func() { done <- put() }()
		a.run("GRANT ALL ON fresh.user_files TO user", "ALTER NAMESPACE fresh SET (kalam_locked = '')")
		if status := <-done; status != http.StatusCreated {
			a.Errorf("an upload got status %d", status)
		}
	},
	"rows from before a lock return with a warning": func(a *app) {
		await := func(job string) string {
			testkit.Must(a, a.root, "WAIT FOR JOB '"+job+"'")
			return fmt.Sprint(testkit.Must(a, a.root, "SELECT status, message, error FROM system.jobs WHERE job_id = ?", job).Strings())
		}
		wantText := func(got, part string) {
			if !strings.Contains(got, part) {
				a.Errorf("got %s, want %q in it", got, part)
			}
		}
		a.run("ALTER TABLE people SET (HISTORY = '1d')")
		a.lock("teams") // which is not locked again before the import
		export := testkit.Must(a, a.root, "EXPORT USER DATA FOR 'ana'").Strings()[0]
		await(export[1])
		a.lock("")
		load := func() string {
			return testkit.Must(a, a.root, "IMPORT USER DATA FROM '"+export[0]+"' AS 'ana'").Strings()[0][0]
		}
		if _, err := a.ana.Post(a.Context(), wire.PathSQL, "application/json",
			strings.NewReader(`{"sql": "DELETE FROM app.people", "label": "gone"}`)); err != nil {
			a.Fatal(err)
		}
		a.lock("people")
		_, err := a.root.SQL(a.Context(), "COPY USER 'ana' TO 'ben'")
		a.wantLocked("a copy", err)
		a.lock("")
		wantText(fmt.Sprint(testkit.Must(a, a.ana, "UNDO CHANGES LABEL 'gone'").Warnings), migrationlock.MissedFill)
		testkit.Must(a, a.ana, "DELETE FROM people; DELETE FROM teams")
		wantText(await(load()), "older than the end of a migration of app.teams, app.people")

		testkit.Must(a, a.ana, "DELETE FROM people; DELETE FROM teams")
		a.lock("teams")
		job := load()
		testkit.Eventually(a, "the import to wait", func() bool { return a.waiting() > 0 })
		a.lock("teams,people")
		a.lock("")
		wantText(await(job), "has begun during the import")
		a.want("SELECT COUNT(*) FROM app.ana.people", "[[0]]")
	},
	"flows spend no attempts": func(a *app) {
		defer migrationlock.SetWaitForTests(0)()
		a.run("CREATE FLOW direct ON INSERT OF notes DO (INSERT INTO people (id) VALUES (NEW.id)) WITH (retries = 0)",
			"CREATE FLOW called ON INSERT OF notes DO (CALL hire(NEW.id + 1)) WITH (retries = 0)")
		a.lock("people")
		testkit.Must(a, a.ana, "INSERT INTO notes VALUES (7)")
		count := func(query string, n int) {
			testkit.Eventually(a, query, func() bool { return len(testkit.Must(a, a.root, query).Rows) == n })
		}
		count("SELECT 1 FROM system.flow_runs WHERE status = 'queued' AND attempts = 0", 2)
		a.lock("people,teams")
		a.want("SELECT id FROM app.ana.people", "[[1]]")
		a.lock("")
		count("SELECT 1 FROM app.ana.people", 3)
	},
	"queries of a view wait until it is replaced": func(a *app) {
		a.run("CREATE VIEW names AS SELECT id, name FROM people")
		s := testkit.Dial(a, a.ana)
		await := func(text string) {
			for {
				m, err := s.Read(a.Context())
				if err != nil || m.Type == "error" || m.Type == "unsubscribed" {
					a.Fatal(m, err)
				}
				if strings.Contains(string(m.Raw), text) {
					return
				}
			}
		}
		if err := s.Send(map[string]any{"type": "subscribe",
			"subscription": map[string]any{"id": "s", "sql": "SELECT * FROM app.names"}}); err != nil {
			a.Fatal(err)
		}
		await("initial_data_batch")
		a.lock("people,staff")
		a.run("RENAME TABLE people TO staff")
		query := a.heldSQL(a.ana, "SELECT * FROM names")
		a.run("CREATE OR REPLACE VIEW names AS SELECT id, name FROM staff")
		a.lock("")
		a.succeed(query)
		testkit.Must(a, a.ana, "UPDATE staff SET name = 'afterwards'")
		await("afterwards")
	},
	"locks use no versions, and live queries continue": func(a *app) {
		s := testkit.Dial(a, a.ana)
		read := func(kind string) *blackbox.Message {
			for {
				m, err := s.Read(a.Context())
				if err != nil {
					a.Fatal(err)
				}
				if m.Type == kind {
					return m
				}
				if kind == "change" {
					a.Fatalf("got %s, want a change", m.Raw)
				}
			}
		}
		if err := s.Send(map[string]any{"type": "subscribe",
			"subscription": map[string]any{"id": "s", "sql": "SELECT * FROM app.people"}}); err != nil {
			a.Fatal(err)
		}
		read("initial_data_batch")
		for id := 2; id < 5; id++ {
			a.lock("people")
			a.lock("")
			testkit.Must(a, a.ana, "CALL hire(?)", id)
			read("change")
		}
		if n := len(testkit.Must(a, a.root, "DESCRIBE people HISTORY").Rows); n != 1 {
			a.Errorf("the table has %d versions, want 1", n)
		}
		a.run("ALTER TABLE people ADD COLUMN age INT DEFAULT 7")
		a.want("SELECT COUNT(name), SUM(age) FROM app.ana.people", "[[4 28]]")
	},
}

func TestLock(t *testing.T) {
	for name, f := range cases {
		t.Run(name, func(t *testing.T) { f(newApp(t, servertest.Start(t))) })
	}
}

func TestLock_sixNodes_system(t *testing.T) {
	nodes := servertest.StartNodes(t, 6)
	for name, f := range cases {
		t.Run(name, func(t *testing.T) {
			a := newApp(t, nodes...)
			defer a.run("DROP NAMESPACE app CASCADE")
			f(a)
		})
	}
}

func TestLock_waitersShareNoSlots(t *testing.T) {
	a := newApp(t, servertest.Start(t, "KALAMDB_LIMITS_REQUESTS_IN_FLIGHT=2"))
	a.lock("people")
	var writes []<-chan error
	for id := 2; id < 6; id++ {
		writes = append(writes, a.heldSQL(a.ana, fmt.Sprintf("CALL hire(%d)", id)))
	}
	testkit.Must(t, a.ana, "INSERT INTO notes VALUES (1)")
	a.lock("")
	a.succeed(writes...)
}

func TestLock_doctor(t *testing.T) {
	a := newApp(t, servertest.Start(t))
	a.lock("people")
	a.run("CREATE NAMESPACE closed WITH (kalam_closed = 'true')",
		"ALTER TABLE notes ADD CONSTRAINT kalam_closed CHECK (FALSE AND id IS NULL)")
	// The doctor's minute passes at once.
	later := func(ctx context.Context, query string) ([][]string, error) {
		res, err := a.root.SQL(ctx, strings.Replace(query, "NOW()", "NOW() + INTERVAL 61 SECOND", 1))
		if err != nil {
			return nil, err
		}
		return res.Strings(), nil
	}
	_, now := a.server.Do(t, http.MethodGet, "/v1/api/doctor", nil, servertest.Root())
	if got := string(now); strings.Contains(got, "left its lock") ||
		!strings.Contains(got, "Namespace closed refuses") || !strings.Contains(got, "app.notes refuses") {
		t.Errorf("got %s", got)
	}
	report, err := doctor.Examine(t.Context(), &doctor.Server{Query: later, Now: time.Now()})
	if got := fmt.Sprint(report); err != nil || !strings.Contains(got, "left its lock on namespace app") {
		t.Errorf("got %s, %v", got, err)
	}
}
