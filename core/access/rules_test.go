package access_test

import (
	"archive/zip"
	"io/fs"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

var (
	dba     = enginetest.Root
	backEnd = enginetest.Service
	ana     = engine.Identity{Caller: "ana", Role: ident.RoleUser}
)

func member(role string) engine.Identity {
	return engine.Identity{Caller: ident.UserID("a-" + role), Role: ident.RoleUser, Group: "room"}
}

// openApp opens an engine with the namespace app and the group room, which has a member of each role.
func openApp(t *testing.T, dir string, statements ...string) *enginetest.Fixture {
	t.Helper()
	options := engine.Options{}
	if dir == "" {
		options.Storage = engine.Memory
	}
	f := enginetest.New(t, dir, options)
	f.Run(dba, "CREATE NAMESPACE app; CREATE GROUP 'room'")
	for _, role := range []string{"reader", "writer", "admin"} {
		f.Run(dba, "ALTER GROUP 'room' ADD MEMBER 'a-"+role+"' ROLE "+role)
	}
	for _, sql := range statements {
		f.Run(dba, sql)
	}
	return f
}

func denied(f *enginetest.Fixture, id engine.Identity, rule, sql string) {
	f.T.Helper()
	if err := f.Fails(id, fault.PermissionDenied, sql); err != nil && !strings.Contains(err.Error(), rule) {
		f.T.Errorf("%s: %q does not name %q", sql, err, rule)
	}
}

const createMessages = `CREATE TABLE app.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT, role TEXT DEFAULT 'user',
	created TIMESTAMP DEFAULT NOW(), sender TEXT) WITH (AUTHOR = 'sender')`

func TestRules_wallet(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", "CREATE TABLE app.wallets (id INT PRIMARY KEY, cents INT)")
	f.Run(backEnd, "REVOKE INSERT, UPDATE, DELETE ON app.wallets FROM user")
	f.Run(backEnd, `INSERT INTO app."ana".wallets VALUES (1, 5)`)
	denied(f, ana, "UPDATE on table app.wallets", "UPDATE app.wallets SET cents = 1000000")
	denied(f, backEnd, "UPDATE on table app.wallets", "EXECUTE AS USER 'ana' (UPDATE app.wallets SET cents = 1000000)")
	denied(f, dba, "TRUNCATE", "EXECUTE AS USER 'ana' (TRUNCATE app.wallets)")
	denied(f, ana, "GRANT", "GRANT ALL ON app.wallets TO user")
	f.Want(ana, "5", "SELECT cents FROM app.wallets")
	f.Run(dba, "TRUNCATE app.wallets")
	denied(f, ana, "INSERT", "INSERT INTO app.wallets VALUES (1, 5)")
	f.Run(dba, "DROP TABLE app.wallets; CREATE TABLE app.wallets (id INT PRIMARY KEY, cents INT)")
	f.Run(ana, "INSERT INTO app.wallets VALUES (1, 5)")
}

func TestRules_editingForFifteenMinutes(t *testing.T) {
	t.Parallel()
	f := openApp(t, t.TempDir(), createMessages,
		"REVOKE INSERT (id, role, created), UPDATE (id, role, created) ON app.messages FROM user, writer, admin",
		"CREATE POLICY fresh ON app.messages FOR UPDATE TO writer CHECK (OLD.created > NOW() - INTERVAL 15 MINUTE)")
	writer := member("writer")
	f.Run(writer, "INSERT INTO app.messages (text) VALUES ('new'); INSERT INTO app.messages () VALUES ()")
	f.Run(dba, `UPDATE app."room".messages SET id = 1, text = 'old', created = NOW() - INTERVAL 16 MINUTE WHERE text IS NULL`)
	f.RunJob("FLUSH TABLE app.messages", "completed")
	f.Close()
	f.Open()
	denied(f, writer, "INSERT (id)", "INSERT INTO app.messages (id, text) VALUES (9000000000000000000, 'x')")
	denied(f, writer, "INSERT (role)", "INSERT INTO app.messages (role) VALUES (DEFAULT)")
	denied(f, writer, "policy fresh", "UPDATE app.messages SET text = 'x'")
	denied(f, writer, "policy fresh", "UPDATE app.messages SET text = CONCAT(text, '!') WHERE id = 1")
	f.Run(writer, "UPDATE app.messages SET text = 'edited' WHERE id > 1")
	f.Run(member("admin"), "UPDATE app.messages SET text = CONCAT(text, '!') WHERE id = 1")
	f.Want(writer, "old! user\nedited user", "SELECT text, role FROM app.messages")
}

func TestRules_reactionsByReaders(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", createMessages, "CREATE TABLE app.reactions (emoji TEXT, who TEXT, PRIMARY KEY (emoji, who)) WITH (AUTHOR = 'who')",
		"GRANT INSERT, DELETE ON app.reactions TO reader")
	reader := member("reader")
	f.Run(reader, "INSERT INTO app.reactions (emoji) VALUES ('a'), ('b')")
	f.Run(member("writer"), "INSERT INTO app.reactions (emoji) VALUES ('a')")
	denied(f, reader, "written by a-writer", "DELETE FROM app.reactions WHERE emoji = 'a'")
	denied(f, reader, "UPDATE", "UPDATE app.reactions SET emoji = 'c' WHERE emoji = 'b'")
	denied(f, reader, "reader", "INSERT INTO app.messages (text) VALUES ('x')")
	f.Run(reader, "DELETE FROM app.reactions WHERE emoji = 'b'")
	f.Want(reader, "2 reader", "SELECT COUNT(*), GROUP_ROLE() FROM app.reactions")
	f.Want(ana, "true", "SELECT GROUP_ROLE() IS NULL")
}

func TestRules_subqueries(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", createMessages, "CREATE TABLE app.muted (who TEXT PRIMARY KEY, why TEXT)",
		"CREATE SHARED TABLE app.words (word TEXT PRIMARY KEY) WITH (ACCESS = 'private')",
		"REVOKE ALL ON app.muted FROM user, reader, writer", "INSERT INTO app.words VALUES ('spam')",
		"CREATE POLICY not_muted ON app.messages FOR INSERT "+
			"CHECK (NOT EXISTS (SELECT 1 FROM app.muted WHERE app.muted.who = CURRENT_USER()))")
	const polite = "CREATE POLICY polite ON app.messages FOR INSERT, UPDATE CHECK (NEW.text NOT IN (SELECT word FROM words))"
	f.Fails(backEnd, fault.TableNotFound, polite)
	f.Run(dba, polite)
	f.Run(member("admin"), "INSERT INTO app.muted (who) VALUES ('a-writer')")
	own := member("writer")
	own.Group = ""
	denied(f, member("writer"), "not_muted", "INSERT INTO app.messages (text) VALUES ('hi')")
	denied(f, own, "not_muted", `INSERT INTO app."room".messages (text) VALUES ('hi')`)
	f.Run(member("writer"), "INSERT INTO app.user.messages (text) VALUES ('hi')")
	denied(f, ana, "polite", "INSERT INTO app.messages (text) VALUES ('hi'), ('spam')")
	denied(f, member("writer"), "SELECT on table app.muted", "SELECT * FROM app.muted")
	f.Want(ana, "0", "SELECT COUNT(*) FROM app.messages")
	f.Want(ana, "app messages not_muted INSERT user, reader, writer, admin "+
		"NOT EXISTS (SELECT 1 FROM muted WHERE muted.who = CURRENT_USER())\n"+
		"app messages polite INSERT, UPDATE user, reader, writer, admin NEW.text NOT IN (SELECT word FROM words)", "SHOW POLICIES")

	for _, sql := range []string{"DROP TABLE app.muted", "ALTER TABLE app.words RENAME word TO w", "ALTER TABLE app.messages DROP text"} {
		f.Fails(dba, fault.InUse, sql)
	}
	f.Run(dba, "CREATE NAMESPACE other; CREATE SHARED TABLE other.bans (word TEXT PRIMARY KEY)")
	f.Run(dba, "CREATE POLICY clean ON app.messages CHECK (NOT EXISTS (SELECT 1 FROM other.bans WHERE word = role))")
	for _, sql := range []string{"ALTER TABLE other.bans ADD role TEXT", "ALTER TABLE app.messages RENAME role TO was, ADD role TEXT",
		"DROP NAMESPACE other CASCADE"} {
		f.Fails(dba, fault.InUse, sql)
	}
	f.Run(dba, "ALTER TABLE app.muted DROP why; TRUNCATE app.muted")
	f.Run(member("writer"), "INSERT INTO app.messages (text) VALUES ('hi')")
	f.Run(dba, "DROP NAMESPACE app CASCADE")
}

func TestRules_invalid(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", createMessages, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY)", "CREATE POLICY p ON app.messages CHECK (TRUE)")
	before := f.Rows(dba, "SHOW CREATE TABLE app.messages")
	const policy = "CREATE POLICY q ON app.messages "
	for sql, code := range map[string]fault.Code{
		"GRANT INSERT ON app.s TO user":                                fault.Unsupported,
		"GRANT INSERT ON app.* TO user":                                fault.Unsupported,
		"GRANT INSERT ON app.messages TO ana":                          fault.Unsupported,
		"REVOKE SELECT (text) ON app.messages FROM user":               fault.Unsupported,
		"REVOKE DELETE, UPDATE (txt) ON app.messages FROM user":        fault.ColumnNotFound,
		"REVOKE DELETE ON app.none FROM user":                          fault.TableNotFound,
		"REVOKE DELETE ON app.messages":                                fault.InvalidSQL,
		"DROP POLICY q ON app.messages":                                fault.NotFound,
		"CREATE POLICY p ON app.messages CHECK (FALSE)":                fault.AlreadyExists,
		policy + "CHECK ()":                                            fault.InvalidSQL,
		policy + "CHECK (NEW.txt = '')":                                fault.ColumnNotFound,
		policy + "CHECK (COUNT(*) > 0)":                                fault.Unsupported,
		policy + "CHECK (TRUE) OR (FALSE)":                             fault.InvalidSQL,
		policy + "FOR INSERT CHECK (OLD.text = '')":                    fault.InvalidSQL,
		policy + "FOR DELETE CHECK (NEW.text = '')":                    fault.InvalidSQL,
		policy + "FOR SELECT CHECK (TRUE)":                             fault.Unsupported,
		policy + `CHECK (EXISTS (SELECT 1 FROM app."ana".messages))`:   fault.Unsupported,
		policy + "CHECK (EXISTS (SELECT 1 FROM system.users))":         fault.Unsupported,
		policy + "CHECK (text <> '" + strings.Repeat("x", 9000) + "')": fault.InvalidParameter,
	} {
		f.Fails(dba, code, sql)
	}
	f.Want(dba, before, "SHOW CREATE TABLE app.messages")
}

func TestRules_showCreateMakesTheSameTable(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", createMessages, "REVOKE UPDATE ON app.messages FROM writer", "GRANT UPDATE (text, role) ON app.messages TO writer",
		"REVOKE INSERT (role, id) ON app.messages FROM user", "REVOKE ALL ON app.messages FROM reader, admin",
		"ALTER TABLE app.messages DROP role, RENAME text TO body, ADD extra INT")
	f.Run(dba, "CREATE POLICY `select` ON app.messages FOR DELETE TO 'user' CHECK (body <> $1 /* why */)", "it's")
	const want = "app messages user SELECT \napp messages user INSERT body, created, sender, extra\napp messages user UPDATE \n" +
		"app messages user DELETE \napp messages writer SELECT \napp messages writer INSERT \napp messages writer UPDATE body\napp messages writer DELETE "
	shown := func() string { return f.Rows(ana, "SHOW GRANTS ON app.messages") }
	create := f.Run(ana, "SHOW CREATE TABLE app.messages").Rows[0][1].Str()
	for range 2 {
		if got := shown(); got != want {
			t.Errorf("the grants are\n%s", got)
		}
		f.Run(dba, "DROP TABLE app.messages; "+create)
	}
	f.Want(dba, "messages "+create, "SHOW CREATE TABLE app.messages")
	versions := len(f.Run(dba, "DESCRIBE app.messages HISTORY").Rows)
	f.Run(dba, "REVOKE ALL ON app.messages FROM admin; DROP POLICY IF EXISTS none ON app.messages")
	if got := len(f.Run(dba, "DESCRIBE app.messages HISTORY").Rows); got != versions {
		t.Errorf("statements without effect made %d versions", got-versions)
	}
	f.Want(dba, "REVOKE", "SELECT DISTINCT kind FROM system.audit_log WHERE kind = 'REVOKE' AND object = 'app.messages'")
}

func TestRules_openTransactions(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", "CREATE TABLE app.t (id INT PRIMARY KEY, n INT)")
	c := f.Client(ana)
	c.OK("", "BEGIN; INSERT INTO app.t VALUES (1, 1)")
	f.Run(dba, "REVOKE INSERT ON app.t FROM user")
	c.Refused(fault.TransactionConflict, "COMMIT")

	f.Run(dba, "GRANT INSERT ON app.t TO user")
	c.OK("", "BEGIN; INSERT INTO app.t VALUES (1, 1)")
	f.Run(dba, "REVOKE INSERT ON app.t FROM user")
	c.Refused(fault.TransactionConflict, "UPDATE app.t SET n = 2; COMMIT")
	c.OK("", "ROLLBACK; BEGIN; SELECT * FROM app.t")
	f.Run(dba, "REVOKE SELECT ON app.t FROM user")
	c.Refused(fault.PermissionDenied, "SELECT * FROM app.t")
	f.Want(dba, "", `SELECT * FROM app."ana".t`)
}

// awaitEnd returns how a subscription ends, and fails if it gets a change first.
func awaitEnd(t *testing.T, s *live.Subscription) (end live.Ended) {
	t.Helper()
	testkit.Eventually(t, "the subscription ends", func() bool {
		messages, _, err := s.Poll(t.Context(), 100)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range messages {
			switch m := m.(type) {
			case live.Ended:
				end = m
				return true
			case live.Changed:
				t.Errorf("the subscriber got %+v", m.Event)
			}
		}
		return false
	})
	return end
}

func TestRules_subscriptions(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", "CREATE TABLE app.t (id INT PRIMARY KEY)", "CREATE TABLE app.u (id INT PRIMARY KEY)",
		"REVOKE SELECT ON app.u FROM reader")
	subscribe := func(id engine.Identity, sql string) *live.Subscription {
		s, err := f.DB.Subscribe(t.Context(), id, engine.Subscription{SQL: sql, GoesOn: true})
		if err == nil {
			_, _, err = s.Poll(t.Context(), 100)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close(live.Unsubscribed) })
		return s
	}
	own := subscribe(ana, "SELECT * FROM app.t")
	f.Run(dba, `REVOKE SELECT ON app.t FROM user; INSERT INTO app."ana".t VALUES (1)`)
	if end := awaitEnd(t, own); !fault.Is(end.Err, fault.PermissionDenied) {
		t.Errorf("after REVOKE: %+v", end)
	}
	plain := subscribe(member("writer"), "SELECT * FROM app.u")
	joined := subscribe(member("writer"), "SELECT t.id FROM app.t JOIN app.u USING (id)")
	f.Run(dba, `ALTER GROUP 'room' SET MEMBER 'a-writer' ROLE reader`)
	f.Run(dba, `INSERT INTO app."room".t VALUES (1); INSERT INTO app."room".u VALUES (1)`)
	for _, s := range []*live.Subscription{plain, joined} {
		if end := awaitEnd(t, s); !fault.Is(end.Err, fault.PermissionDenied) {
			t.Errorf("after a demotion: %+v", end)
		}
	}
	f.Want(member("reader"), "", "SELECT * FROM app.groups.u")
	f.Want(member("admin"), "room 1", "SELECT * FROM app.groups.u")
}

func TestRules_inboxFollowsRoles(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", "CREATE TABLE app.t (id INT PRIMARY KEY)", "REVOKE SELECT ON app.t FROM reader", `INSERT INTO app."room".t VALUES (1)`)
	s, err := f.DB.Subscribe(t.Context(), member("writer"), engine.Subscription{SQL: "SELECT _owner, id FROM app.groups.t"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(live.Unsubscribed)
	rows := 0
	await := func(want int) {
		t.Helper()
		testkit.Eventually(t, "the inbox has the readable rows", func() bool {
			messages, _, err := s.Poll(t.Context(), 100)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range messages {
				switch m := m.(type) {
				case live.Batch:
					rows += len(m.Rows)
				case live.Changed:
					if rows += len(m.Rows); len(m.Rows) == 0 { // the group has left the result
						rows = 0
					}
				}
			}
			return rows == want
		})
	}
	await(1)
	f.Run(dba, `ALTER GROUP 'room' SET MEMBER 'a-writer' ROLE reader; INSERT INTO app."room".t VALUES (2)`)
	await(0)
	f.Run(dba, "ALTER GROUP 'room' SET MEMBER 'a-writer' ROLE admin")
	await(2)
}

func TestRules_exportsAndFiles(t *testing.T) {
	t.Parallel()
	f := openApp(t, t.TempDir(), "CREATE TABLE app.open (id INT PRIMARY KEY)", "CREATE TABLE app.hidden (id INT PRIMARY KEY)",
		`INSERT INTO app."ana".open VALUES (1)`, `INSERT INTO app."ana".hidden VALUES (2)`, "REVOKE SELECT ON app.hidden FROM user",
		"REVOKE INSERT ON app.user_files FROM user", "REVOKE DELETE ON app.open FROM user")
	export := f.Run(ana, "EXPORT USER DATA").Rows[0]
	if message := f.Run(dba, "WAIT FOR JOB '"+export[1].Str()+"'").Rows[0][4].Text(); !strings.Contains(message, "app.hidden") {
		t.Errorf("the export's message is %q", message)
	}
	e, err := f.DB.Owners().Find(ana, export[0].Str())
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.NewReader(f.DB.Files().At(t.Context(), *e.Archive), e.Archive.Size)
	if err != nil {
		t.Fatal(err)
	}
	for name, hasRules := range map[string]bool{"manifest.json": false, "app/open.sql": true} {
		if text, err := fs.ReadFile(archive, name); err != nil || strings.Contains(string(text), "REVOKE") != hasRules {
			t.Errorf("%s: %s %v", name, text, err)
		}
	}
	f.Run(dba, "TRUNCATE app.open; TRUNCATE app.hidden; GRANT SELECT ON app.hidden TO user")
	f.Run(dba, "WAIT FOR JOB '"+f.Job(ana, "IMPORT USER DATA FROM '"+export[0].Str()+"'")+"'")
	f.Want(ana, "1", "SELECT * FROM app.open UNION SELECT * FROM app.hidden")

	sent := files.Sent{Ref: files.Ref{Namespace: "app", Path: "f.txt"}}
	if _, err := f.DB.Files().Put(t.Context(), ana, sent, 1, strings.NewReader("x")); !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("an upload without INSERT: %v", err)
	}
}

// BenchmarkRules_insert compares an insert without rules with one under a policy.
func BenchmarkRules_insert(b *testing.B) {
	db, err := engine.Open(b.TempDir(), engine.Options{})
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	run := func(id engine.Identity, sql string, params ...any) {
		if _, err := db.Query(b.Context(), id, sql, params...); err != nil {
			b.Fatal(err)
		}
	}
	run(dba, "CREATE NAMESPACE app; "+createMessages+"; "+strings.Replace(createMessages, "messages", "checked", 1))
	run(dba, "CREATE POLICY brief ON app.checked FOR INSERT CHECK (LENGTH(NEW.text) < 500 AND NEW.role = 'user')")
	for _, table := range []string{"messages", "checked"} {
		b.Run(table, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				run(ana, "INSERT INTO app."+table+" (text) VALUES (?)", "a message of some length")
			}
		})
	}
}

func TestRules_profiles(t *testing.T) {
	t.Parallel()
	f := openApp(t, "", "CREATE TABLE app.profiles (id INT PRIMARY KEY) WITH (READERS = 'users')",
		`INSERT INTO app."a-admin".profiles VALUES (1)`)
	for _, table := range []string{`app."a-admin".profiles`, "app.*.profiles", "app.@members.profiles"} {
		f.Run(dba, "GRANT SELECT ON app.profiles TO user")
		f.Want(member("writer"), "1", "SELECT id FROM "+table)
		f.Run(dba, "REVOKE SELECT ON app.profiles FROM user")
		denied(f, member("writer"), "SELECT on table app.profiles", "SELECT id FROM "+table)
	}
	f.Want(backEnd, "1", "SELECT id FROM app.*.profiles")
}

func TestRules_procedures(t *testing.T) {
	t.Parallel()
	const body = " DO (INSERT INTO app.messages (text, role) VALUES (GROUP_ROLE(), 'assistant') RETURNING text, sender)"
	f := openApp(t, "", createMessages, "REVOKE INSERT (role) ON app.messages FROM user, writer",
		"CREATE PROCEDURE app.definer()"+body, "CREATE PROCEDURE app.invoker() SQL SECURITY INVOKER"+body,
		"GRANT EXECUTE ON PROCEDURE app.definer TO writer; GRANT EXECUTE ON PROCEDURE app.invoker TO writer")
	writer := member("writer")
	f.Want(writer, "writer a-writer", "CALL app.definer()")
	denied(f, writer, "INSERT (role)", "CALL app.invoker()")

	f.Run(dba, "CREATE PROCEDURE app.everyone() DO (DELETE FROM app.*.messages)")
	f.Fails(dba, fault.Unsupported, "CALL app.everyone()")
	f.Run(dba, "CREATE PROCEDURE app.total() DO (SELECT COUNT(*) FROM app.*.messages); GRANT EXECUTE ON PROCEDURE app.total TO user")
	f.Want(ana, "1", "CALL app.total()")

	writer.Group = ident.GroupID(f.Run(backEnd, "EXECUTE AS USER 'a-writer' (OPEN DIRECT GROUP WITH 'ana')").Rows[0][0].Str())
	f.Run(writer, "CALL app.definer()")
	f.Run(ana, "BLOCK USER 'a-writer'")
	denied(f, writer, "does not accept", "CALL app.definer()")
}

func TestRules_resumableUploads(t *testing.T) {
	t.Parallel()
	f := openApp(t, t.TempDir(), "GRANT INSERT ON app.user_files TO reader",
		"CREATE POLICY small ON app.user_files FOR INSERT CHECK (path LIKE 'ok/%' AND size < 5)")
	upload := func(path, content string, size int64) error {
		id, all := member("reader"), f.DB.Files()
		u, err := all.Begin(t.Context(), id, files.Sent{Ref: files.Ref{Namespace: "app", Path: path}}, size)
		if err != nil {
			return err
		}
		if size < 0 {
			err = all.Declare(t.Context(), id, u.ID, int64(len(content)))
		}
		if err == nil {
			_, err = all.Append(t.Context(), id, u.ID, 0, strings.NewReader(content))
		}
		if err == nil {
			err = all.Finish(t.Context(), id, u.ID)
		}
		return err
	}
	if err := upload("ok/a", "abc", 3); err != nil {
		t.Fatal(err)
	}
	for rule, err := range map[string]error{"path": upload("other", "abc", 3), "size": upload("ok/b", "too long", -1),
		"UPDATE": upload("ok/a", "def", 3)} {
		if !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("an upload against the rule for %s: %v", rule, err)
		}
	}
	f.Want(member("reader"), "ok/a 3", "SELECT path, size FROM app.user_files WHERE path IS NOT NULL")
}
