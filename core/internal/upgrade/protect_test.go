package upgrade_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/backend"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	os.Exit(m.Run())
}

func newServer(t *testing.T) *enginetest.Fixture {
	t.Helper()
	f := enginetest.New(t, t.TempDir(), engine.Options{Shards: 2, Models: engine.ModelOptions{Hosts: []string{"models.invalid"}}})
	f.Run(enginetest.Root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, s VARCHAR(9))")
	return f
}

// takeBarrier closes the server and returns its barrier. It removes it from the store, which is
// then as a single server of release 0.3 leaves it.
func takeBarrier(t *testing.T, f *enginetest.Fixture) command.Version {
	t.Helper()
	f.Close()
	s, err := backend.Open(f.Dir, backend.Options{Engine: backend.Pebble})
	if err != nil {
		t.Fatal(err)
	}
	barrier, err := apply.StoredBarrier(s.DB)
	part, _ := s.Partition(keyspace.Shard(ident.SystemShard))
	var b store.Batch
	b.Delete(part, []byte("v"))
	if err := errors.Join(err, s.Commit(&b, true), s.Close()); err != nil {
		t.Fatal(err)
	}
	return barrier
}

func TestProtect_definitions(t *testing.T) {
	for want, statements := range map[command.Version][]string{
		command.First: {
			"ALTER TABLE app.t ADD n INT; CREATE UNIQUE INDEX x ON app.t (s); SELECT * FROM app.*.t",
		},
		upgrade.Release02: {
			"ALTER TABLE app.t ADD at DATETIME(3)",
			"CREATE GROUP 'room'",
			"CREATE USER 'worker' WITH API KEY ROLE service",
		},
		command.Release04: {
			"CREATE NAMESPACE `my-app`",
			"CREATE TABLE app.`1st` (id INT PRIMARY KEY)",
			"RENAME TABLE app.t TO app.`a b`",
			"CREATE NAMESPACE b; CREATE TABLE b.u (id INT PRIMARY KEY REFERENCES app.t (id) ENFORCED)",
			"CREATE VIEW app.`a b` AS SELECT id FROM app.t",
			"ALTER TABLE app.t ADD _order INT",
			"CREATE INDEX `by-s` ON app.t (s)",
			"ALTER TABLE app.t ADD CONSTRAINT `id > 0` CHECK (id > 0)",
			"CREATE USER 'moved' WITH PASSWORD HASH 'pbkdf2_sha1$2$salt$6mwBTcctb4zNHtkqzh1B8NjeiVc='",
			"CREATE PROCEDURE app.p(b JSON) DO (SELECT 1); CREATE WEBHOOK w VERIFY github SECRET 's' CALL app.p",
			"CREATE MODEL m WITH (api = 'ollama', url = 'https://models.invalid', name = 'n')",
			"CREATE PROCEDURE app.p() DO (SELECT EMBED('m', 'a'))",
			"CREATE PROCEDURE app.p() COMMENT '' DO (SELECT 1)",
			"CREATE PROCEDURE app.p() COMMIT ON RETURN DO (DELETE FROM app.t)",
			"CREATE PROCEDURE app.p() DO (DELETE FROM app.@group('g').t)",
			"CREATE PROCEDURE app.p() DO (SELECT 1); GRANT EXECUTE ON PROCEDURE app.p TO visitor",
			"CREATE PROCEDURE app.p() DO (SELECT TOKEN_CLAIM('plan'))",
			"CREATE VIEW app.v AS SELECT id FROM app.t WHERE EMAIL_VERIFIED()",
			"CREATE TABLE app.u (id TEXT PRIMARY KEY, s TEXT, FULLTEXT (s) WITH (tokenizer = 1))",
			"CREATE FULLTEXT INDEX x ON app.t (s)",
			"CREATE FULLTEXT INDEX x ON app.t (s) WITH (tokenizer = 1); " +
				"CREATE VIEW app.v AS SELECT id FROM app.t WHERE MATCH (s) AGAINST ('a' IN PREFIX MODE)",
			"CREATE TABLE app.u (id INT PRIMARY KEY, s VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED UNIQUE)",
		},
		command.Release03: {
			"CREATE TABLE app.u (id INT PRIMARY KEY, s VARCHAR(9) COLLATE utf8mb4_bin ENFORCED UNIQUE)",
			"CREATE TABLE app.u (id INT PRIMARY KEY, twice INT AS (id * 2))",
			"CREATE TABLE app.u (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES app.t (id) ENFORCED)",
			"CREATE TABLE app._u (id INT PRIMARY KEY, t INT, CONSTRAINT `u-t` FOREIGN KEY (t) REFERENCES app.t (id) ENFORCED)",
			"CREATE INDEX x ON app.t (s DESC)",
			"CREATE FULLTEXT INDEX x ON app.t (s) WITH (tokenizer = 1)",
			"CREATE FULLTEXT INDEX x ON app.t (s) WITH (tokenizer = 1); ALTER TABLE app.t MODIFY id BIGINT UNSIGNED",
			"ALTER TABLE app.t MODIFY s INT",
			"RENAME TABLE app.t TO app.u",
			"REVOKE INSERT ON app.t FROM user",
			"CREATE VIEW app.v AS SELECT id FROM app.t",
			"CREATE PROCEDURE app.p() DO (DELETE FROM app.t)",
			"CREATE USER 'ana' WITH PASSWORD 'a password'; ALTER USER 'ana' SET READ ONLY",
			"CREATE USER 'ana' WITH PASSWORD 'a password'; BLOCK USER 'ana'",
		},
	} {
		for _, sql := range statements {
			t.Run(sql, func(t *testing.T) {
				t.Parallel()
				f := newServer(t)
				f.Run(enginetest.Root, sql)
				if got := takeBarrier(t, f); got != want {
					t.Errorf("the barrier after the statement is %d, want %d", got, want)
				}
				f.Open()
				if got := takeBarrier(t, f); got != want {
					t.Errorf("the barrier after a start is %d, want %d", got, want)
				}
			})
		}
	}
}

func TestProtect_capitals(t *testing.T) {
	for _, sql := range []string{"CREATE TABLE app.T (id INT PRIMARY KEY)", "CREATE VIEW app.V AS SELECT 1"} {
		f := enginetest.New(t, t.TempDir(), engine.Options{Shards: 2, MySQLExact: true})
		f.Run(enginetest.Root, "CREATE NAMESPACE app WITH (compatibility = 'mysql'); "+sql)
		if got := takeBarrier(t, f); got != command.Release04 {
			t.Errorf("the barrier after %s is %d", sql, got)
		}
	}
}

func TestProtect_rejectedStatementAllowsRollback(t *testing.T) {
	t.Parallel()
	f := newServer(t)
	f.Fails(enginetest.Root, fault.TableNotFound, "CREATE VIEW app.v AS SELECT id FROM app.missing")
	if got := takeBarrier(t, f); got != command.First {
		t.Errorf("the barrier is %d, want %d", got, command.First)
	}
}

func TestProtect_restore(t *testing.T) {
	t.Parallel()
	storage := fmt.Sprintf("CREATE STORAGE safe TYPE filesystem WITH (uri = '%s')", t.TempDir())
	source, target := newServer(t), newServer(t)
	source.Run(enginetest.Root, storage+"; CREATE INDEX x ON app.t (s DESC)")
	runJob(source, "BACKUP NAMESPACE app TO STORAGE safe")
	target.Run(enginetest.Root, storage)
	runJob(target, "RESTORE NAMESPACE app AS copy FROM STORAGE safe")
	if got := takeBarrier(t, target); got != command.Release03 {
		t.Errorf("the barrier is %d, want %d", got, command.Release03)
	}
}

func TestClusterUpgrade_singleServer(t *testing.T) {
	t.Parallel()
	f := newServer(t)
	f.Run(enginetest.Root, "CLUSTER UPGRADE")
	if got := takeBarrier(t, f); got != command.MaxVersion() {
		t.Errorf("the barrier is %d, want %d", got, command.MaxVersion())
	}
}

func runJob(f *enginetest.Fixture, sql string) {
	f.T.Helper()
	started := f.Run(enginetest.Root, sql)
	column := slices.IndexFunc(started.Columns, func(c result.Column) bool { return c.Name == "job_id" })
	if r := f.Run(enginetest.Root, "WAIT FOR JOB '"+started.Rows[0][column].Str()+"'").Rows[0]; r[2].Str() != "completed" {
		f.T.Fatalf("%s: %v", sql, r)
	}
}

// makeOlder restarts a server with a directory that an earlier release seems to have created.
func makeOlder(t *testing.T, f *enginetest.Fixture) {
	t.Helper()
	f.Close()
	path := filepath.Join(f.Dir, "KALAMDB")
	text, err := os.ReadFile(path)
	if err = errors.Join(err, os.WriteFile(path, bytes.Replace(text, []byte(`"release"`), []byte(`"unknown"`), 1), 0o600)); err != nil {
		t.Fatal(err)
	}
	f.Open()
}

// Appended text ends the way back only if the directory has never been one of release 0.3.
func TestProtect_append(t *testing.T) {
	t.Parallel()
	for _, want := range []bool{true, false} {
		f := newServer(t)
		if !want {
			makeOlder(t, f)
		}
		f.Run(enginetest.Root, "CREATE TABLE app.a (id INT PRIMARY KEY, s TEXT); INSERT INTO app.a VALUES (1, REPEAT('x', 5000))")
		for range 3 {
			f.Run(enginetest.Root, "UPDATE app.a SET s = CONCAT(s, 'y') WHERE id = 1")
		}
		if got := takeBarrier(t, f); got == command.Release04 != want {
			t.Errorf("created by this release: %v; the barrier is %d", want, got)
		}
	}
}
