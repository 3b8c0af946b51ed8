package access_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

// openTickets adds a second group to openApp. Only a-writer is in both, and only eve is an outsider
// with a group.
func openTickets(t *testing.T) *enginetest.Fixture {
	t.Helper()
	return openApp(t, t.TempDir(), `CREATE GROUP 'other';
		ALTER GROUP 'other' ADD MEMBER 'a-writer'; ALTER GROUP 'other' ADD MEMBER 'eve';
		CREATE USER 'agent'; ALTER GROUP 'room' ADD MEMBER 'agent';
		CREATE TABLE app.tickets (id INT PRIMARY KEY, who TEXT);
		CREATE POLICY assignable ON app.tickets FOR INSERT, UPDATE CHECK (IS_MEMBER(NEW.who));
		CREATE TABLE app.visitors (id INT PRIMARY KEY, who TEXT);
		CREATE POLICY outside ON app.visitors FOR INSERT CHECK (NOT IS_MEMBER(NEW.who));
		CREATE TABLE app.notes (id INT PRIMARY KEY, who TEXT);
		CREATE VIEW app.here AS SELECT CURRENT_GROUP() AS id, IS_MEMBER('eve') AS has_eve;
		CREATE PROCEDURE app.require_member(agent TEXT) DO (RAISE 'no member' WHEN NOT IS_MEMBER(agent));
		CREATE PROCEDURE app.assign(agent TEXT) DO (
			RAISE 'no member' WHEN NOT IS_MEMBER(agent); INSERT INTO notes VALUES (1, agent));
		CREATE PROCEDURE app.assign_myself(agent TEXT) SQL SECURITY INVOKER DO (
			RAISE 'no member' WHEN NOT IS_MEMBER(agent); INSERT INTO notes VALUES (1, agent));
		GRANT EXECUTE ON PROCEDURE app.require_member TO writer;
		GRANT EXECUTE ON PROCEDURE app.assign TO user, writer;
		GRANT EXECUTE ON PROCEDURE app.assign_myself TO writer`)
}

func inGroup(id engine.Identity, g ident.GroupID) engine.Identity {
	id.Group = g
	return id
}

func TestIsMember_values(t *testing.T) {
	t.Parallel()
	f, writer := openTickets(t), member("writer")
	f.Run(writer, "INSERT INTO app.notes VALUES (1, 'agent'), (2, 'eve'), (3, NULL), (4, ''), (5, 'Agent'), "+
		"(6, 'agent '), (7, REPEAT('a', 5000)), (8, 'system'), (9, 'a-reader')")
	check := func() {
		t.Helper()
		f.Want(member("reader"), "1\n9", "SELECT id FROM app.notes WHERE IS_MEMBER(who) ORDER BY id")
		f.Want(writer, "7", "SELECT COUNT(*) FROM app.notes WHERE NOT IS_MEMBER(who)")
		f.Want(writer, "false 7\ntrue 2", "SELECT IS_MEMBER(who) AS m, COUNT(*) FROM app.notes GROUP BY m ORDER BY m")
		f.Want(writer, "2", "SELECT COUNT(*) FROM app.notes n WHERE EXISTS (SELECT 1 FROM app.notes o WHERE o.id = n.id AND IS_MEMBER(o.who))")
		f.Want(writer, "room false", "SELECT * FROM app.here")
		f.Want(inGroup(writer, "other"), "other true", "SELECT * FROM app.here")
		f.Want(backEnd, "other true", "EXECUTE IN GROUP 'other' (SELECT * FROM app.here)")
		f.Want(ana, "true", "SELECT CURRENT_GROUP() IS NULL")
	}
	check()
	f.RunJob("FLUSH TABLE app.notes", "completed")
	check()
	f.Want(writer, "false", "SELECT IS_MEMBER(7)")
	f.Run(dba, "DROP USER 'agent'")
	f.Want(writer, "false", "SELECT IS_MEMBER($1)", "agent")
	f.Run(dba, "RESTORE USER 'agent'")
	f.Want(writer, "true", "SELECT IS_MEMBER($1)", "agent")
}

func TestIsMember_outsidersLearnNothing(t *testing.T) {
	t.Parallel()
	f := openTickets(t)
	forAna := backEnd
	forAna.As = "ana"
	for _, sql := range []string{"SELECT IS_MEMBER('agent')", "SELECT IS_MEMBER(NULL)", "CALL app.assign('agent')"} {
		for _, id := range []engine.Identity{ana, forAna} {
			existing := f.Fails(inGroup(id, "room"), fault.GroupNotFound, sql)
			missing := f.Fails(inGroup(id, "none"), fault.GroupNotFound, sql)
			if existing != nil && missing != nil && strings.Replace(existing.Error(), "room", "none", 1) != missing.Error() {
				t.Errorf("%s: %q differs from %q", sql, existing, missing)
			}
			f.Fails(id, fault.InvalidParameter, sql)
		}
	}
	monitor := engine.Identity{Caller: "watcher", Role: ident.RoleMonitor, Group: "room"}
	f.Fails(monitor, fault.PermissionDenied, "SELECT IS_MEMBER('agent')")
}

func TestIsMember_policiesUseTheGroupOfTheRow(t *testing.T) {
	t.Parallel()
	f, writer := openTickets(t), member("writer")
	f.Run(dba, "CREATE POLICY here ON app.tickets CHECK (CURRENT_GROUP() = 'room')")
	for _, g := range []ident.GroupID{"room", "other", "none", ""} {
		id := inGroup(writer, g)
		denied(f, id, "assignable", `INSERT INTO app."room".tickets VALUES (1, 'eve')`)
		denied(f, id, "assignable", `INSERT INTO app."room".tickets VALUES (1, 'agent'), (2, NULL)`)
		denied(f, id, "outside", `INSERT INTO app."room".visitors VALUES (1, 'agent')`)
		f.Run(id, `REPLACE INTO app."room".tickets VALUES (1, 'agent')`)
		f.Fails(id, fault.InvalidParameter, "INSERT INTO app.user.tickets VALUES (1, 'agent')")
		f.Fails(id, fault.InvalidParameter, "INSERT INTO app.user.visitors VALUES (1, 'agent')")
	}
	denied(f, writer, "policy here", `INSERT INTO app."other".tickets VALUES (1, 'eve')`)
	f.Fails(writer, fault.Raised, "CALL app.assign(NULL)")
}

func TestIsMember_holdsAtCommit(t *testing.T) {
	t.Parallel()
	const remove, add = "ALTER GROUP 'room' DROP MEMBER 'agent'", "ALTER GROUP 'room' ADD MEMBER 'eve'"
	const ownWrite = "INSERT INTO app.user.notes VALUES (1, IF(IS_MEMBER('agent'), 'yes', 'no'))"
	for _, c := range []struct{ name, write, change string }{
		{"policy", "INSERT INTO app.tickets VALUES (1, 'agent')", remove},
		{"false answer", "INSERT INTO app.visitors VALUES (1, 'eve')", add},
		{"statement", "INSERT INTO app.notes SELECT 1, 'agent' WHERE IS_MEMBER('agent')", remove},
		{"definer", "CALL app.assign('agent')", remove},
		{"invoker", "CALL app.assign_myself('agent')", remove},
		{"earlier call", "CALL app.require_member('agent'); INSERT INTO app.notes VALUES (1, 'agent')", remove},
		{"own rows", ownWrite, remove},
		{"dropped group", ownWrite, "DROP GROUP 'room'"},
		{"dropped user", "INSERT INTO app.tickets VALUES (1, 'agent')", "DROP USER 'agent'"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := openTickets(t)
			begin := func() *enginetest.Client {
				client := f.Client(member("writer"))
				if _, err := client.Send("BEGIN; " + c.write); err != nil {
					t.Fatal(err)
				}
				return client
			}
			unaffected := begin()
			f.Run(dba, "ALTER GROUP 'room' ADD MEMBER 'ben'; ALTER GROUP 'other' DROP MEMBER 'eve'")
			if _, err := unaffected.Send("COMMIT"); err != nil {
				t.Fatalf("after changes of other memberships: %v", err)
			}
			f.Run(member("writer"), "DELETE FROM app.tickets; DELETE FROM app.visitors; DELETE FROM app.notes; DELETE FROM app.user.notes")
			outdated := begin()
			f.Run(dba, c.change)
			outdated.Refused(fault.TransactionConflict, "COMMIT")
		})
	}
}

// awaitFirstColumn waits until a subscription has sent a row that starts with the given text.
func awaitFirstColumn(t *testing.T, s *live.Subscription, want string) {
	t.Helper()
	testkit.Eventually(t, "the subscription sends a row", func() bool {
		messages, _, err := s.Poll(t.Context(), 100)
		if err != nil {
			t.Fatal(err)
		}
		var rows [][]value.Value
		for _, m := range messages {
			switch m := m.(type) {
			case live.Batch:
				rows = append(rows, m.Rows...)
			case live.Changed:
				rows = append(rows, m.Rows...)
			}
		}
		for _, row := range rows {
			if got := row[0].Text(); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		return len(rows) > 0
	})
}

func TestGroupFunctions_liveQueriesKeepTheirGroup(t *testing.T) {
	t.Parallel()
	f, writer := openTickets(t), member("writer")
	f.Run(writer, "INSERT INTO app.notes VALUES (1, 'a')")
	var subscriptions []*live.Subscription
	groups := []ident.GroupID{"room", "other"}
	for _, sql := range []string{
		`SELECT CONCAT(CURRENT_GROUP(), who) AS s, id FROM app."room".notes`,
		`SELECT CONCAT(CURRENT_GROUP(), who) AS s, id FROM app."room".notes WHERE id > 0 ORDER BY id LIMIT 5`,
		`SELECT CONCAT(CURRENT_GROUP(), n.who) AS s, id FROM app."room".notes n JOIN app."room".notes o USING (id) WHERE id >= 1`,
		`SELECT CONCAT(CURRENT_GROUP(), who) AS s, id, _owner FROM app.groups.notes`,
	} {
		for _, g := range groups {
			s, err := f.DB.Subscribe(t.Context(), inGroup(writer, g), engine.Subscription{SQL: sql})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close(live.Unsubscribed)
			awaitFirstColumn(t, s, string(g)+"a")
			subscriptions = append(subscriptions, s)
		}
	}
	f.Run(writer, "UPDATE app.notes SET who = 'b'")
	for i, s := range subscriptions {
		awaitFirstColumn(t, s, string(groups[i%2])+"b")
	}
	if got := f.Rows(writer, "EXPLAIN LIVE SELECT id, CURRENT_GROUP() FROM app.notes"); !strings.Contains(got, "by all members") {
		t.Errorf("members don't share the query: %s", got)
	}
}

func TestGroupFunctions_refusals(t *testing.T) {
	t.Parallel()
	f := openTickets(t)
	for _, call := range []string{"CURRENT_GROUP()", "IS_MEMBER('a')"} {
		name, _, _ := strings.Cut(call, "(")
		for _, sql := range []string{
			"CREATE TABLE app.t (id INT PRIMARY KEY, s TEXT CHECK (s = " + call + "))",
			"CREATE TABLE app.t (id INT PRIMARY KEY, s TEXT AS (" + call + "))",
			"CREATE TABLE app.t (id INT PRIMARY KEY, s TEXT DEFAULT (" + call + "))",
			"CREATE INDEX i ON app.notes ((CONCAT(who, " + call + ")))",
			"UPDATE app.*.notes SET who = " + call,
		} {
			if err := f.Fails(dba, fault.Unsupported, sql); err != nil && !strings.Contains(err.Error(), name) {
				t.Errorf("%s: %v", sql, err)
			}
		}
	}
	for _, sql := range []string{"SELECT id FROM app.notes WHERE IS_MEMBER(who)", "SELECT n.id FROM app.notes n, app.here"} {
		_, err := f.DB.Subscribe(t.Context(), member("writer"), engine.Subscription{SQL: sql})
		if !fault.Is(err, fault.LiveUnsupportedQuery) || !strings.Contains(err.Error(), "IS_MEMBER") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	f.Run(dba, "CREATE TABLE app.names (current_group INT PRIMARY KEY, is_member INT); INSERT INTO app.names VALUES (1, 2)")
	f.Want(dba, "1 2", "SELECT current_group, is_member FROM app.names WHERE is_member IN (2)")
}
