package engine_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/live"
)

func TestEngine_UsersHaveRowsOfTheirOwn(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'from alice')")
	b.Run(bob, "INSERT INTO chat.messages VALUES (1, 1, 'from bob')")
	b.Want(alice, "from alice", "SELECT content FROM chat.messages")
	b.Want(bob, "from bob", "SELECT content FROM chat.user.messages")
	b.Want(root, "", "SELECT content FROM chat.messages")
	b.Want(root, "from bob", "SELECT content FROM chat.bob.messages")
	b.Want(service, "from alice", "EXECUTE AS USER 'alice' (SELECT content FROM chat.user.messages)")
	b.Fails(alice, fault.PermissionDenied, "SELECT * FROM chat.bob.messages")
	b.Fails(alice, fault.PermissionDenied, "SELECT * FROM chat.nobody.messages")
	b.Fails(alice, fault.PermissionDenied, "EXECUTE AS USER 'bob' (SELECT * FROM chat.messages)")
	b.Fails(root, fault.UserRequired, "SELECT * FROM chat.user.messages")
	b.Fails(bob, fault.DuplicateKey, "INSERT INTO chat.messages VALUES (1, 1, 'again')")
	b.Run(bob, "UPDATE chat.messages SET content = 'changed' WHERE conversation = 1 AND id = 1")
	b.Run(bob, "DELETE FROM chat.messages WHERE content = 'changed'")
	b.Want(bob, "", "SELECT content FROM chat.messages")
	b.Want(alice, "from alice", "SELECT content FROM chat.messages")
}

func TestEngine_PartitionsOfFiveTables(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	for i := range 5 {
		b.Run(root, fmt.Sprintf("CREATE TABLE app.t%d (id BIGINT PRIMARY KEY)", i))
	}
	b.Want(root, "50", "SELECT COUNT(*) FROM system.partitions WHERE namespace = 'app'")
	b.Run(root, "CREATE SHARED TABLE app.s (id BIGINT PRIMARY KEY)")
	b.Want(root, "51", "SELECT COUNT(*) FROM system.partitions")
	b.Run(alice, "INSERT INTO app.t0 VALUES (1), (2), (3)")
	b.Want(root, "3", "SELECT SUM(`rows`) FROM system.partitions WHERE table_name = 't0'")
	b.Run(root, "DROP NAMESPACE app CASCADE")
	b.Want(root, "0", "SELECT COUNT(*) FROM system.partitions")
}

func TestEngine_NamesCanBeUsedAgain(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'old')")
	b.Fails(root, fault.NotEmpty, "DROP NAMESPACE chat")
	b.Fails(root, fault.AlreadyExists, "CREATE TABLE chat.messages (id INT PRIMARY KEY)")
	b.Run(root, "CREATE TABLE IF NOT EXISTS chat.messages (id INT PRIMARY KEY)")
	b.Run(root, "DROP TABLE chat.messages")
	b.Fails(alice, fault.TableNotFound, "SELECT * FROM chat.messages")
	b.Run(root, "CREATE TABLE chat.messages (id INT PRIMARY KEY, other TEXT)")
	b.Want(alice, "", "SELECT * FROM chat.messages")
	b.Run(root, "DROP TABLE chat.messages")
	b.Run(root, "DROP NAMESPACE chat")
	b.Fails(root, fault.NamespaceNotFound, "SHOW TABLES IN chat")
}

func TestEngine_SharedTables(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	for _, access := range []string{"public", "restricted", "private"} {
		b.Run(root, fmt.Sprintf(
			"CREATE SHARED TABLE app.%s (id INT PRIMARY KEY, v TEXT) WITH (ACCESS = '%[1]s')", access))
		b.Run(root, fmt.Sprintf("INSERT INTO app.%s VALUES (1, 'x')", access))
	}
	b.Want(alice, "x", "SELECT v FROM app.public")
	b.Fails(alice, fault.PermissionDenied, "UPDATE app.public SET v = 'y'")
	missing := b.Fails(alice, fault.TableNotFound, "SELECT * FROM app.private")
	if other := b.Fails(alice, fault.TableNotFound, "SELECT * FROM app.privat"); strings.ReplaceAll(
		missing.Error(), "private", "privat") != other.Error() {
		t.Errorf("a hidden table does not read as a missing one:\n%v\n%v", missing, other)
	}
	b.Want(alice, "public", "SELECT name FROM system.tables WHERE namespace = 'app'")
	b.Run(service, "UPDATE app.restricted SET v = 'y' WHERE id = 1")
	b.Fails(service, fault.TableNotFound, "SELECT * FROM app.private")
	b.Fails(alice, fault.TableNotFound, "DESCRIBE app.private")
}

func TestEngine_ConcurrentUpdatesAreAllCounted(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.counters (id INT PRIMARY KEY, n BIGINT NOT NULL)")
	b.Run(alice, "INSERT INTO app.counters VALUES (1, 0)")
	const writers, each = 32, 25
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			for range each {
				_, err := b.DB.Query(t.Context(), alice, "UPDATE app.counters SET n = n + 1 WHERE id = 1")
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	b.Want(alice, fmt.Sprint(writers*each), "SELECT n FROM app.counters")
}

func TestEngine_RequestIDs(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{})
	b.Chat()
	send := func(id engine.Identity, request, sql string) (out engine.Result, err error) {
		err = b.DB.Execute(t.Context(), id, engine.Request{SQL: sql, RequestID: request},
			func(r *engine.Result) error { out = *r; return nil })
		return out, err
	}
	const insert = "INSERT INTO chat.messages VALUES (1, 1, 'once')"
	first, err := send(alice, "r1", insert)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		again, err := send(alice, "r1", insert)
		if err != nil || again.Seq != first.Seq || again.Affected != 1 || again.Message != first.Message {
			t.Fatalf("a repeat gave %+v, %v, want %+v", again, err, first)
		}
		b.Close()
		b.Open()
	}
	if _, err := send(alice, "r2", insert); !fault.Is(err, fault.DuplicateKey) {
		t.Errorf("another request: %v", err)
	}
	if _, err := send(alice, "r1", "DELETE FROM chat.messages"); !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("another statement under the same id: %v", err)
	}
	if _, err := send(bob, "r1", insert); err != nil {
		t.Errorf("another user's request of the same id: %v", err)
	}
	b.Want(alice, "1", "SELECT COUNT(*) FROM chat.messages")
}

func TestEngine_Restart(t *testing.T) {
	t.Parallel()
	for _, storage := range []engine.Storage{engine.Pebble, engine.Badger} {
		t.Run(string(storage), func(t *testing.T) {
			t.Parallel()
			b := open(t, t.TempDir(), engine.Options{Storage: storage})
			b.Chat()
			b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'carols secret' ROLE user")
			b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'x')")
			before := b.Rows(alice, "SELECT _seq FROM chat.messages")
			b.Close()
			b.Open()
			b.Want(alice, before, "SELECT _seq FROM chat.messages")
			if _, err := b.DB.Auth().Login(t.Context(), "carol", "carols secret"); err != nil {
				t.Error(err)
			}
			b.Close()
			b.Opts.Shards = 3
			if _, err := enginetest.Open(b.Dir, b.Opts); !fault.Is(err, fault.InvalidParameter) {
				t.Errorf("another number of shards: %v", err)
			}
			b.Opts.Shards = 0
			b.Open()
		})
	}
}

func TestEngine_RootPassword(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{})
	file := b.DB.Auth().RootPasswordFile()
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 || filepath.Dir(file) != dir {
		t.Fatalf("the password file %q: %v %v", file, info, err)
	}
	password, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	login := func(p string) error {
		_, err := b.DB.Auth().Login(t.Context(), "root", p)
		return err
	}
	for range 2 {
		if err := login(strings.TrimSpace(string(password))); err != nil {
			t.Fatal(err)
		}
		b.Close()
		b.Open()
	}
	b.Close()
	b.Opts.RootPassword = "configured password"
	b.Open()
	if err := login("configured password"); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("the file of a password that is no longer true is still there")
	}
}

func TestEngine_Users(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE USER 'alice' WITH PASSWORD 'first secret' ROLE user EMAIL 'a@example.com'")
	b.Fails(root, fault.AlreadyExists, "CREATE USER 'alice' WITH PASSWORD 'other' ROLE user")
	b.Fails(alice, fault.PermissionDenied, "CREATE USER 'eve' WITH PASSWORD 'secret' ROLE dba")
	b.Want(alice, "alice user a@example.com", "SELECT id, role, email FROM system.users")
	for _, sql := range []string{"SELECT * FROM system.users", "SHOW USERS"} {
		if text := b.Rows(root, sql); strings.Contains(text, "argon2") {
			t.Errorf("%s shows a hash: %s", sql, text)
		}
	}
	b.Run(alice, "ALTER USER 'alice' SET PASSWORD 'second secret'")
	b.Fails(alice, fault.PermissionDenied, "ALTER USER 'alice' SET ROLE dba")
	b.Fails(alice, fault.PermissionDenied, "ALTER USER 'root' SET PASSWORD 'second secret'")
	if _, err := b.DB.Auth().Login(t.Context(), "alice", "second secret"); err != nil {
		t.Error(err)
	}
	b.Run(root, "DROP USER 'alice'")
	b.Fails(root, fault.UserNotFound, "EXECUTE AS USER 'alice' (SELECT 1)")
	b.Fails(root, fault.PermissionDenied, "DROP USER 'root'")
	if _, err := b.DB.Auth().Login(t.Context(), "alice", "second secret"); !fault.Is(
		err, fault.InvalidCredentials) {
		t.Errorf("a dropped user: %v", err)
	}
}

func TestEngine_SeveralStatements(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	var messages []string
	err := b.DB.Execute(t.Context(), root, engine.Request{SQL: `CREATE NAMESPACE chat; USE chat;
		CREATE TABLE m (id INT PRIMARY KEY); INSERT INTO m VALUES (1); INSERT INTO m VALUES ('x');
		INSERT INTO m VALUES (2)`}, func(r *engine.Result) error {
		messages = append(messages, r.Message)
		return nil
	})
	e := fault.From(err)
	if e == nil || e.Code != fault.TypeMismatch || e.Statement != 5 || len(messages) != 4 {
		t.Fatalf("%+v after %q", e, messages)
	}
	b.Want(root, "1", "SELECT * FROM chat.m")
	b.Fails(root, fault.InvalidParameter, "SELECT $1; SELECT 2", 1)
	b.Fails(root, fault.EmptySQL, " -- nothing\n;")
}

func TestEngine_Live(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'before')")
	woken := make(chan struct{}, 1)
	sub, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{
		SQL: "SELECT id, content FROM chat.messages WHERE conversation = 1",
		Notify: func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close(live.Unsubscribed)
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	var seen []string
	until := func(n int) {
		for len(seen) < n {
			msgs, more, err := sub.Poll(ctx, 100)
			if err != nil {
				t.Fatal(err)
			}
			seen = append(seen, describe(msgs)...)
			if more || len(seen) >= n {
				continue
			}
			select {
			case <-woken:
			case <-ctx.Done():
				t.Fatalf("only got %q", seen)
			}
		}
	}
	until(1)
	b.Run(alice, "INSERT INTO chat.messages VALUES (2, 1, 'elsewhere'), (1, 2, 'after')")
	b.Run(bob, "INSERT INTO chat.messages VALUES (1, 9, 'not yours')")
	b.Run(alice, "UPDATE chat.messages SET content = 'changed' WHERE id = 1 AND conversation = 1")
	b.Run(alice, "DELETE FROM chat.messages WHERE id = 2 AND conversation = 1")
	until(4)
	want := "[snapshot 1 before insert 2 after update 1 changed delete 1 2 after]"
	if got := fmt.Sprint(seen); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	b.Want(alice, "live", "SELECT state FROM system.live_queries")
	b.Want(bob, "", "SELECT state FROM system.live_queries")
	for sql, code := range map[string]fault.Code{
		"SELECT * FROM chat.nothing":                   fault.TableNotFound,
		"SELECT nothing FROM chat.messages":            fault.ColumnNotFound,
		"DELETE FROM chat.messages":                    fault.LiveUnsupportedQuery,
		"SELECT * FROM chat.bob.messages":              fault.PermissionDenied,
		"SELECT * FROM chat.messages WHERE id = NOW()": fault.LiveUnsupportedQuery,
	} {
		_, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: sql})
		if !fault.Is(err, code) {
			t.Errorf("subscribe to %s: %v, want %s", sql, err, code)
		}
	}
	b.Run(root, "DROP TABLE chat.messages")
	testkit.Eventually(t, "the live query ends with its table", func() bool {
		msgs, _, err := sub.Poll(t.Context(), 10)
		for _, m := range msgs {
			if end, ok := m.(live.Ended); ok {
				return end.Reason == live.TableDropped
			}
		}
		return err != nil
	})
}

func describe(msgs []live.Message) (out []string) {
	cells := func(rows [][]value.Value) string {
		var s []string
		for _, r := range rows {
			for _, v := range r {
				s = append(s, v.Text())
			}
		}
		return strings.Join(s, " ")
	}
	for _, m := range msgs {
		switch m := m.(type) {
		case live.Batch:
			if len(m.Rows) > 0 {
				out = append(out, "snapshot "+cells(m.Rows))
			}
		case live.Changed:
			rows := m.Rows
			if m.Type == live.Delete {
				rows = m.Old
			}
			text := string(m.Type) + " " + cells(rows)
			if a := m.Append; a != nil {
				text = fmt.Sprintf("append %v %s %d+%s", rows[0][0].Text(), a.Column, a.Offset, a.Text)
			}
			out = append(out, text)
		}
	}
	return out
}

func TestEngine_TrimHistory(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	b := open(t, "", engine.Options{
		Storage: engine.Memory, HistoryRetention: time.Hour, Now: now,
	})
	b.Chat()
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 1, 'a')")
	b.Run(alice, "UPDATE chat.messages SET content = 'b'")
	b.Want(alice, "", "SELECT id FROM chat.messages WHERE _deleted = TRUE")
	b.Run(alice, "DELETE FROM chat.messages")
	b.Want(alice, "1", "SELECT id FROM chat.messages WHERE _deleted = TRUE")
	move(2 * time.Hour)
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 2, 'c')")
	if err := b.DB.TrimHistory(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.Want(alice, "", "SELECT id FROM chat.messages WHERE _deleted = TRUE")
	b.Want(alice, "2", "SELECT id FROM chat.messages")
}

// Deleted rows are kept as long as their table says, though their history is
// shorter, and never less than that.
func TestEngine_DeletedRetention(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC))
	b := open(t, "", engine.Options{
		Storage: engine.Memory, HistoryRetention: time.Hour, DeletedRetention: 3 * time.Hour, Now: now,
	})
	b.Run(root, "CREATE NAMESPACE chat")
	for name, retention := range map[string]string{
		"usual": "default", "long": "5h", "short": "1s",
	} {
		b.Run(root, "CREATE TABLE chat."+name+" (id INT PRIMARY KEY) DELETED_RETENTION '"+retention+"'")
		b.Run(alice, "INSERT INTO chat."+name+" VALUES (1), (2); DELETE FROM chat."+name+" WHERE id = 1")
	}
	for _, step := range []struct{ usual, long, short string }{
		{"1", "1", "1"}, {"1", "1", ""}, {"1", "1", ""}, {"", "1", ""}, {"", "1", ""}, {"", "", ""},
	} {
		if err := b.DB.TrimHistory(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.Want(alice, step.usual, "SELECT id FROM chat.usual WHERE _deleted = TRUE")
		b.Want(alice, step.long, "SELECT id FROM chat.long WHERE _deleted = TRUE")
		b.Want(alice, step.short, "SELECT id FROM chat.short WHERE _deleted = TRUE")
		move(time.Hour + time.Second)
	}
	b.Want(alice, "2", "SELECT id FROM chat.usual")
}

func TestOpen_Refuses(t *testing.T) {
	t.Parallel()
	for what, o := range map[string]engine.Options{
		"an unknown engine":  {Storage: "paper"},
		"a short jwt secret": {Storage: engine.Memory, JWTSecret: "short"},
		"a short password":   {Storage: engine.Memory, RootPassword: "short"},
	} {
		dir := ""
		if o.Storage == "paper" {
			dir = t.TempDir()
		}
		if db, err := enginetest.Open(dir, o); !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("%s: %v", what, err)
			if db != nil {
				db.Close()
			}
		}
	}
}
