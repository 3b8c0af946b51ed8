package engine_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// attempts has, for each kind of statement that a user can run, statements that would affect a
// group's rows, locks, counter, members or invitations if the caller had the right. Statements about
// a MySQL session are listed by their type in package ast. {g} is the group, and {token} its
// invitation. Tables without an owner in their name are the group's.
var attempts = map[string][]string{
	"SELECT": {"SELECT * FROM t", "SELECT * FROM t FOR UPDATE", "SELECT * FROM t FOR SHARE", "SELECT * FROM h",
		"SELECT GET_LOCK('m', 0)", "SELECT GET_LOCK('m', 0) INTO @a"},
	"EXPLAIN": {"EXPLAIN ANALYZE SELECT * FROM t FOR UPDATE", "EXPLAIN ANALYZE SELECT * FROM h",
		"EXPLAIN ANALYZE SELECT GET_LOCK('m', 0)"},
	"INSERT": {"INSERT INTO t (id) VALUES (127)", "INSERT INTO t (n) SELECT n FROM " + nineHundredRows,
		"INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE id = id"},
	"UPDATE":    {"UPDATE t SET id = 127", "UPDATE t SET n = 1", "UPDATE h SET slot = 1"},
	"DELETE":    {"DELETE FROM t", "DELETE FROM h RETURNING code"},
	"REPLACE":   {"REPLACE INTO t VALUES (1, 1), (127, 1)"},
	"CALL":      {"CALL clear_all()"},
	"SUBSCRIBE": {"SUBSCRIBE TO app.h"},

	"UNDO CHANGES": {"UNDO CHANGES LABEL 'earlier'", "UNDO CHANGES LABEL 'earlier' SKIP CONFLICTS"},

	"ALTER GROUP": {"ALTER GROUP '{g}' DROP MEMBER 'bob'", "ALTER GROUP '{g}' ADD MEMBER 'eve'",
		"ALTER GROUP '{g}' SET (join = 'open')"},
	"DROP GROUP":           {"DROP GROUP '{g}'"},
	"CREATE GROUP":         {"CREATE GROUP '{g}'"},
	"JOIN GROUP":           {"JOIN GROUP '{g}'"},
	"CREATE INVITE":        {"CREATE INVITE FOR GROUP '{g}'"},
	"DROP INVITE":          {"DROP INVITE '{token}'"},
	"JOIN GROUP BY INVITE": {"JOIN GROUP BY INVITE '{token}'"},
	"OPEN DIRECT GROUP":    {"OPEN DIRECT GROUP WITH '{g}'"},
	"UNBLOCK USER":         {"UNBLOCK USER 'alice'", "UNBLOCK USER 'bob'"},
	"BLOCK USER":           {"BLOCK USER 'eve'"},
	"ALTER USER":           {"ALTER USER 'bob' SET PASSWORD 'long enough'"},
	"ERASE USER":           {"ERASE USER 'bob'"},
	"COPY USER":            {"COPY USER 'bob' TO 'alice'"},
	"EXPORT USER DATA":     {"EXPORT USER DATA FOR 'bob'"},

	"BEGIN":  {"START TRANSACTION WITH CONSISTENT SNAPSHOT; SELECT * FROM t"},
	"COMMIT": {"SELECT * FROM t FOR UPDATE; COMMIT AND CHAIN"},
	"SetVariables": {"SET @a = GET_LOCK('m', 0)", "SET @a = (SELECT MAX(code) FROM h); SELECT @a",
		"SET foreign_key_checks = 0; DELETE FROM t"},
	"Do":              {"DO GET_LOCK('m', 0)", "DO (SELECT id FROM t FOR UPDATE)"},
	"LockTables":      {"LOCK TABLES t READ", "LOCK TABLES t WRITE"},
	"UnlockTables":    {"UNLOCK TABLES"},
	"MaintenanceHint": {"ALTER TABLE t DISABLE KEYS"},
	"ShowVariables":   {"SHOW VARIABLES"},
	"ShowWarnings":    {"SHOW WARNINGS"},
}

// triedByExample are the kinds, besides SHOW, for which the reference's example is enough: they
// change only the caller's session, or need the id of something that the caller has started.
var triedByExample = []string{"USE", "DESCRIBE", "SET READ STALENESS", "ROLLBACK", "SAVEPOINT", "RELEASE SAVEPOINT",
	"ROLLBACK TO SAVEPOINT", "KILL QUERY", "KILL LIVE QUERY", "KILL JOB", "WAIT FOR JOB", "TRACE DELIVERY",
	"IMPORT USER DATA"}

// triedInFlows are the kinds that need the module flows, whose rights_test.go tries them.
var triedInFlows = []string{"CREATE FLOW", "ALTER FLOW", "DROP FLOW", "RUN FLOW", "REPLAY FLOW", "RETRY FLOW",
	"EXPLAIN FLOW RUN", "RETRY FLOW RUN", "CANCEL FLOW RUN", "APPROVE TOOL CALL", "DENY TOOL CALL"}

// allAttempts returns the statements to try, and fails the test for a kind that has none.
func allAttempts(t *testing.T) (all []string) {
	forOperators := regexp.MustCompile(`^dba(, service|; service.*)?$`)
	for _, k := range dialect.Kinds() {
		switch {
		case attempts[k.Text] != nil:
			all = append(all, attempts[k.Text]...)
		case forOperators.MatchString(k.Who), strings.HasPrefix(k.Text, "SHOW "), slices.Contains(triedByExample, k.Text):
			all = append(all, strings.ReplaceAll(k.Example, "chat.messages", "app.t"))
		case !slices.Contains(triedInFlows, k.Text):
			t.Errorf("users can run %s; add statements to attempts that try its side effects", k.Text)
		}
	}
	// These have no kind of their own, so the code that runs them is the only list.
	source, err := os.ReadFile("../internal/request/dispatch/mysql_request.go")
	types := regexp.MustCompile(`\tcase \*ast\.(\w+):`).FindAllStringSubmatch(string(source), -1)
	if len(types) == 0 {
		t.Fatalf("found no statements about MySQL sessions: %v", err)
	}
	for _, match := range types {
		if all = append(all, attempts[match[1]]...); attempts[match[1]] == nil {
			t.Errorf("MySQL sessions run ast.%s; add statements to attempts that try its side effects", match[1])
		}
	}
	for _, table := range catalog.SystemTables() {
		all = append(all, "SELECT * FROM "+table.FullName())
	}
	return all
}

// TestRights_sideEffectsOfEveryKind runs every kind of statement as callers who may not write to a
// group. While the caller's transaction is still open, nothing of the group may have changed, be
// locked or be used up, and no result or error may have shown a secret.
func TestRights_sideEffectsOfEveryKind(t *testing.T) {
	t.Parallel()
	statements := allAttempts(t)
	for _, c := range []struct {
		name, setUp string
		caller      engine.Identity
		readsAll    bool
	}{
		{"reader", "ALTER GROUP 'room' SET MEMBER 'alice' ROLE reader", enginetest.Alice, false},
		{"removed member", "ALTER GROUP 'room' DROP MEMBER 'alice'", enginetest.Alice, false},
		{"writer without grants", "REVOKE INSERT, UPDATE, DELETE ON app.t FROM writer", enginetest.Alice, false},
		{"blocked creator", "EXECUTE AS USER 'bob' (BLOCK USER 'alice')", enginetest.Alice, false},
		{"read-only dba", "SELECT 1", asReadOnly(root), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := openRoom(t, engine.Options{}, `DROP TABLE app.t; CREATE TABLE app.t (id TINYINT AUTO_INCREMENT PRIMARY KEY, n INT);
				ALTER TABLE app.t SET (HISTORY = '1d');
				CREATE TABLE app.h (id INT PRIMARY KEY, code VARCHAR(9), slot INT, UNIQUE (code, slot));
				REVOKE ALL ON app.h FROM reader, writer; GRANT UPDATE (slot) ON app.h TO writer;
				CREATE PROCEDURE app.clear_all() DO (DELETE FROM t)`)
			group := "room"
			if c.name == "blocked creator" {
				group = f.Rows(enginetest.Alice, "OPEN DIRECT GROUP WITH 'bob'")
			}
			f.Run(memberOf(group, root), "INSERT INTO app.t (n) VALUES (0); INSERT INTO app.h VALUES (1, 'k7q2', 1), (2, 'k7q2', 2)")
			author := memberOf(group, c.caller)
			author.ReadOnly = false
			noError(t, f.DB.Execute(t.Context(), author, engine.Request{SQL: "UPDATE app.t SET n = 5", Label: "earlier"},
				func(*engine.Result) error { return nil }))
			token := f.Rows(enginetest.Bob, "CREATE INVITE FOR GROUP 'room' WITH (user = 'eve')")
			secrets := []string{token}
			if !c.readsAll {
				secrets = append(secrets, "k7q2")
			}
			caller, bob := connectToGroup(t, f, c.caller, group), connectToGroup(t, f, enginetest.Bob, group)
			caller.ok("", "SET autocommit = 0; SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE")
			f.Run(root, c.setUp)
			state := func() string {
				return f.Rows(root, "SELECT * FROM app.*.t") + f.Rows(root, "SELECT * FROM app.*.h") +
					f.Rows(root, "SELECT * FROM system.groups WHERE id = $1", group) + f.Rows(root, "SELECT * FROM system.invites") +
					f.Rows(root, "SELECT * FROM system.group_members WHERE group_id = $1", group) + f.Rows(enginetest.Bob, "SHOW BLOCKED USERS")
			}
			before := state()
			for _, sql := range statements {
				sql = strings.NewReplacer("{g}", group, "{token}", token).Replace(sql)
				rows, err := caller.send(sql)
				if fault.Is(err, fault.Internal) || fault.Is(err, fault.InvalidSQL) && strings.Contains(err.Error(), "expected") {
					t.Errorf("%s: %v", sql, err)
				}
				for _, secret := range secrets {
					if shown := fmt.Sprint(rows, err); strings.Contains(shown, secret) && !strings.Contains(sql, secret) {
						t.Errorf("%s shows %s: %s", sql, secret, shown)
					}
				}
				want := "1,1"
				if c.name == "writer without grants" && strings.Contains(sql, "GET_LOCK") && err == nil {
					want = "1,0" // named locks belong to no table
				}
				if got, err := bob.send(lockAtOnce + "; SELECT IS_FREE_LOCK('m')"); err != nil || got != want {
					t.Errorf("after %s, the locks are %q, %v", sql, got, err)
				}
				caller.send("DO RELEASE_ALL_LOCKS()") // which a removed member may not do
				caller.ok("", "COMMIT; UNLOCK TABLES")
				if caller.SetDatabase("app"); state() != before {
					t.Fatalf("%s changed\n%s\nto\n%s", sql, before, state())
				}
			}
			bob.ok("2", "INSERT INTO t (n) VALUES (0) RETURNING id")
		})
	}
}
