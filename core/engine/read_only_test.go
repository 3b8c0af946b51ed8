package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

func asReadOnly(id engine.Identity) engine.Identity {
	id.ReadOnly = true
	return id
}

func refusedAsReadOnly(err error) bool {
	return fault.Is(err, fault.PermissionDenied) && strings.Contains(err.Error(), "read-only access")
}

func TestReadOnly_everyKindOfStatement(t *testing.T) {
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), engine.Options{})
	f.Run(enginetest.Root, `CREATE NAMESPACE chat;
		CREATE USER TABLE chat.messages (id BIGINT PRIMARY KEY, sender TEXT, content TEXT);
		INSERT INTO chat.messages VALUES (7, 'a', 'b')`)
	allowed := []string{"SELECT", "EXPLAIN", "USE", "DESCRIBE", "EXPLAIN FLOW RUN", "TRACE DELIVERY", "SUBSCRIBE",
		"CHECK TABLE", "WAIT FOR JOB", "BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE SAVEPOINT"}
	state := func() (all string) {
		for _, table := range []string{"chat.*.messages", "system.tables", "system.users", "system.jobs", "system.groups"} {
			all += f.Rows(enginetest.Root, "SELECT * FROM "+table)
		}
		return all
	}
	before, reader := state(), asReadOnly(enginetest.Root)
	for _, kind := range dialect.Kinds() {
		reads := strings.HasPrefix(kind.Text, "SHOW ") || slices.Contains(allowed, kind.Text) ||
			kind.Kind == dialect.SetStaleness || kind.Kind == dialect.RollbackToSavepoint
		_, err := f.DB.Query(t.Context(), reader, kind.Example)
		if refusedAsReadOnly(err) == reads {
			t.Errorf("%s: %v", kind.Example, err)
		}
		if reads {
			continue
		}
		if _, err := connectMySQL(t, f.DB, reader).send(kind.Example); !refusedAsReadOnly(err) {
			t.Errorf("%s in a MySQL session: %v", kind.Example, err)
		}
	}
	for _, sql := range []string{
		"EXECUTE AS USER 'alice' (INSERT INTO chat.messages (id) VALUES (1))",
		"EXECUTE IN GROUP 'room' (DELETE FROM chat.messages)",
		"SELECT 1; DELETE FROM chat.*.messages",
		"WITH old AS (SELECT 7 AS id) DELETE FROM chat.messages WHERE id IN (SELECT id FROM old)",
		"BEGIN; UPDATE chat.messages SET content = 'c'; COMMIT",
		"BEGIN; SELECT * FROM chat.messages FOR UPDATE; COMMIT",
		"BEGIN; EXPLAIN ANALYZE SELECT * FROM chat.messages FOR UPDATE; COMMIT",
	} {
		if _, err := f.DB.Query(t.Context(), reader, sql); !refusedAsReadOnly(err) {
			t.Errorf("%s: %v", sql, err)
		}
	}
	f.Fails(reader, fault.Unsupported, "EXPLAIN ANALYZE DELETE FROM chat.messages")
	f.Fails(reader, fault.Unsupported, "EXPLAIN ANALYZE WITH x AS (SELECT 1) DELETE FROM chat.messages")
	f.Fails(reader, fault.TableNotFound, "SELECT * FROM chat.user_files") // other callers create it
	if after := state(); after != before {
		t.Errorf("the state changed from\n%s\nto\n%s", before, after)
	}
}

func TestReadOnly_doesNotCommitEarlierWrites(t *testing.T) {
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), engine.Options{})
	f.Chat()
	session := f.DB.NewSession()
	defer session.Close()
	run := func(id engine.Identity, sql string) error {
		return f.DB.Execute(t.Context(), id, engine.Request{SQL: sql, Session: session}, func(*engine.Result) error { return nil })
	}
	if err := run(enginetest.Alice, "BEGIN; INSERT INTO chat.messages VALUES (1, 1, 'a')"); err != nil {
		t.Fatal(err)
	}
	if err := run(asReadOnly(enginetest.Alice), "COMMIT"); !refusedAsReadOnly(err) {
		t.Errorf("COMMIT: %v", err)
	}
	if rows := f.Run(enginetest.Alice, "SELECT id FROM chat.messages").Rows; len(rows) != 0 {
		t.Errorf("committed %v", rows)
	}
	if err := run(enginetest.Alice, "COMMIT"); err != nil {
		t.Errorf("the transaction did not stay open: %v", err)
	}
}

func TestReadOnly_takesNoLocksInMySQLSessions(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, asReadOnly(enginetest.Alice))
	for _, sql := range []string{
		"SELECT GET_LOCK('a', 0)", "DO GET_LOCK('a', 0)", "SET @a = GET_LOCK('a', 0)", "SELECT GET_LOCK('a', 0) INTO @a",
		"SELECT * FROM t FOR UPDATE", "SELECT * FROM t FOR SHARE", "SELECT * FROM t LOCK IN SHARE MODE",
		"LOCK TABLES t READ", "LOCK TABLES t WRITE", "SET transaction_read_only = 0; START TRANSACTION READ WRITE; DELETE FROM t",
	} {
		if _, err := c.send(sql); !refusedAsReadOnly(err) {
			t.Errorf("%s: %v", sql, err)
		}
	}
	c.ok("2", "BEGIN; SELECT COUNT(*) FROM t; COMMIT")
	if _, err := f.DB.AuthorizeKill(t.Context(), c.id, c.id.Caller, ""); !refusedAsReadOnly(err) {
		t.Errorf("KILL: %v", err)
	}
}

func TestReadOnly_account(t *testing.T) {
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), engine.Options{})
	signIn := func(key string) engine.Identity {
		t.Helper()
		id, err := f.DB.Auth().Verify(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	f.Run(enginetest.Root, "CREATE USER 'bot' WITH API KEY READ ONLY ROLE dba")
	key := f.Run(enginetest.Root, "ALTER USER 'bot' SET API KEY, PASSWORD 'plum-Kettle-47'").Rows[0][1].Str()
	f.Close()
	f.Open()
	tokens, err := f.DB.Auth().Login(t.Context(), "bot", "plum-Kettle-47")
	if err != nil {
		t.Fatal(err)
	}
	for _, credential := range []string{key, tokens.AccessToken} {
		f.Fails(signIn(credential), fault.PermissionDenied, "ALTER USER 'bot' SET READ WRITE")
	}
	f.Fails(enginetest.Root, fault.InvalidParameter, "ALTER USER 'root' SET READ ONLY")
	f.Fails(enginetest.Root, fault.InvalidSQL, "ALTER USER 'bot' SET READ ONLY READ WRITE")
	f.Fails(enginetest.Alice, fault.PermissionDenied, "ALTER USER 'alice' SET READ ONLY")
	const listed = "SELECT id FROM system.users WHERE read_only"
	f.Want(enginetest.Root, "bot", listed)

	f.Run(enginetest.Root, "ALTER USER 'bot' SET READ WRITE")
	f.Want(enginetest.Root, "", listed)
	writer := signIn(key)
	f.Run(writer, "CREATE NAMESPACE app")
	f.Run(enginetest.Root, "ALTER USER 'bot' SET READ ONLY")
	if f.DB.Auth().Current(writer) == nil {
		t.Error("a connection that may write outlives READ ONLY")
	}
}
