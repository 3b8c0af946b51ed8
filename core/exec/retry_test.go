package exec_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

// interruptedChange is a statement with a query whose result shows that it is complete.
type interruptedChange struct{ sql, query, want, later string }

// The log fails at each command of a change. The retry must complete the change, but not repeat it.
func TestExecutor_retryOfInterruptedChange(t *testing.T) {
	const tables = "SELECT name FROM system.tables WHERE name IN ('t', 'u')"
	const recreate = "CREATE TABLE app.t (id INT PRIMARY KEY)"
	for _, c := range []interruptedChange{
		{"TRUNCATE TABLE app.t", "SELECT * FROM app.t", "", "INSERT INTO app.t VALUES (3, 3)"},
		{"DROP TABLE app.t", tables, "", recreate},
		{"RENAME TABLE app.t TO app.u", tables, "u", recreate},
		{"ALTER TABLE app.t DROP a", "SELECT * FROM app.t", "1", "ALTER TABLE app.t ADD a INT"},
		{"ALTER TABLE app.t CHANGE a b TEXT", "SELECT b FROM app.t", "2", ""},
		{"CREATE TABLE app.u (id INT PRIMARY KEY)", "SELECT COUNT(*) FROM app.u", "0", ""},
		{"CREATE TABLE app.u AS SELECT a FROM app.t", "SELECT a FROM app.u", "2", ""},
		{"DROP NAMESPACE app CASCADE", tables, "", ""},
		{"CREATE INDEX i ON app.t (a)", "DROP INDEX i ON app.t", "", ""},
		{"ALTER TABLE app.t ADD CONSTRAINT c CHECK (a > 0)", "ALTER TABLE app.t DROP CHECK c", "", ""},
	} {
		for n, done := 0, false; !done; n++ {
			if !t.Run(fmt.Sprint(c.sql, " ", n), func(t *testing.T) { done = c.try(t, n/2, n%2 == 1) }) {
				break
			}
		}
	}
}

// try reports whether the statement was answered within a number of commands.
func (c interruptedChange) try(t *testing.T, commands int, appliesNext bool) (answered bool) {
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 2, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	p := start(t, db)
	send := func() error {
		return p.x.Run(t.Context(), root, exec.Request{SQL: c.sql, RequestID: "r"},
			func(*exec.Result) error { return nil })
	}
	p.run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, a INT); "+
		"INSERT INTO app.t VALUES (1, 2)")
	p.log.left = make(chan struct{}, commands)
	p.log.applies.Store(appliesNext)
	for range commands {
		p.log.left <- struct{}{}
	}
	answered = send() == nil
	p.stop()

	p = start(t, db) // a new leader may get the retry before it has recovered
	defer p.stop()
	if c.later != "" && p.run(root, c.query) == c.want {
		p.run(root, c.later)
		c.want = p.run(root, c.query)
	}
	if err := send(); err != nil {
		t.Fatal(err)
	}
	if def, err := p.cat.Snapshot().Table("app", "t"); err == nil &&
		(def.Unfenced || def.Former != 0 || def.Building() || def.Verifying() || def.Rewrite != nil) {
		t.Errorf("the change is not finished: %+v", def)
	}
	if got := p.run(root, c.query); got != c.want {
		t.Errorf("got %q, want %q", got, c.want)
	}
	return answered
}

func TestExecutor_retryWithoutResult(t *testing.T) {
	f := enginetest.New(t, t.TempDir(), engine.Options{})
	const create = "CREATE USER 'bob' WITH PASSWORD 'a-long-password' ROLE user"
	storage := fmt.Sprintf("CREATE STORAGE s TYPE filesystem WITH (uri = '%s')", t.TempDir())
	f.Run(root, "CREATE NAMESPACE app")
	f.Run(root, "CREATE TABLE app.t (a INT)")
	f.Run(root, "INSERT INTO app.t VALUES (1)"+strings.Repeat(", (1)", 600)) // a job rewrites these
	for i, c := range []struct{ sql, later, check string }{
		{create, "", ""},
		{"COPY USER 'root' TO 'bob'", "", ""},
		{"DROP USER 'bob'", create, "ALTER USER 'bob' SET ROLE user"},
		{"ERASE USER 'bob'", create, "DROP USER 'bob'"},
		{storage, "", ""},
		{"DROP STORAGE s", storage, "DROP STORAGE s"},
		{"ALTER TABLE app.t CHANGE a b TEXT", "", "SELECT b FROM app.t"},
		{"DROP NAMESPACE app CASCADE", "CREATE NAMESPACE app", "DROP NAMESPACE app"},
	} {
		id := fmt.Sprint(i)
		send := func() (job string) {
			err := f.DB.Execute(t.Context(), root, engine.Request{SQL: c.sql, RequestID: id},
				func(r *engine.Result) error {
					if r.Rows == nil {
						return nil
					}
					row, err := r.Rows.Next(t.Context())
					if err == nil {
						job = row[len(row)-1].Text()
					}
					return err
				})
			if err != nil {
				t.Errorf("%s: %v", c.sql, err)
			}
			if job != "" {
				f.Run(root, enginetest.WaitFor(job))
			}
			return job
		}
		job := send()
		// This leaves the state of a crash just before the result is recorded.
		tables := f.DB.Owners().Tables
		out, err := tables.Log.Propose(t.Context(), &command.Command{Clock: tables.Clock.Now(),
			Forget: &command.Forget{Keys: []command.Forgotten{{Key: []byte("qroot\x00\x001\x00" + id)}}}})
		if err != nil || out.Err != nil {
			t.Fatal(err, out.Err)
		}
		if c.later != "" {
			f.Run(root, c.later)
		}
		if again := send(); again != job {
			t.Errorf("%s: job %s, then %s", c.sql, job, again)
		}
		if c.check != "" {
			f.Run(root, c.check)
		}
	}
}
