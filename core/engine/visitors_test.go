package engine_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
)

// In a MySQL session, @user is also a variable.
func TestMySQLSession_ownerValues(t *testing.T) {
	f, a, _ := twoSessions(t, engine.Options{})
	f.Run(root, "CREATE USER 'ana' WITH API KEY; INSERT INTO app.ana.t (id, n) VALUES (1, 5)")
	dba := connectMySQL(t, f.DB, root)
	dba.ok("", "SET @user = 'other'; CREATE PROCEDURE app.add(who TEXT) DO ("+
		"UPDATE app.@user(who).t SET n = n + 1; SELECT n FROM @user(who).t); GRANT EXECUTE ON PROCEDURE app.add TO visitor")
	a.ok("6", "SET @user = 'ana'; BEGIN; CALL app.add(@user); COMMIT")
}

// testClusterVisitors has visitors use owners through nodes of which each has one shard of users.
func testClusterVisitors(t *testing.T) {
	ns := withPeople(t, 1, nil)
	ns.must(1, root, `CREATE TABLE app.votes (id INT PRIMARY KEY, n INT); CREATE GROUP 'team';
		CREATE PROCEDURE app.vote(who TEXT) DO (
			INSERT INTO @user(who).votes VALUES (1, 1) ON DUPLICATE KEY UPDATE n = n + 1;
			INSERT INTO @group('team').votes VALUES (1, 1) ON DUPLICATE KEY UPDATE n = n + 1);
		CREATE PROCEDURE app.votes_of(who TEXT) DO (
			SELECT n FROM @user(who).votes UNION ALL SELECT n FROM @group(who).votes);
		GRANT EXECUTE ON PROCEDURE app.vote TO visitor; GRANT EXECUTE ON PROCEDURE app.votes_of TO visitor`)
	call := func(node ident.NodeID, procedure string, who ident.UserID, requestID string) (rows string, err error) {
		req := engine.Request{SQL: fmt.Sprintf(`CALL app.%s USING ('{"who": "%s"}')`, procedure, who), RequestID: requestID}
		id := engine.Identity{Caller: principal.Visitor, Role: ident.RoleUser}
		err = ns.engine(node).Execute(t.Context(), id, req, func(r *engine.Result) error {
			table, err := r.Whole(t.Context())
			rows = fmt.Sprint(rowsOf(engine.Table{Rows: table.Rows}))
			return err
		})
		return rows, err
	}
	want := func(rows string, who ident.UserID) {
		t.Helper()
		for node := range ns.open {
			if got, err := call(node, "votes_of", who, ""); err != nil || got != rows {
				t.Errorf("the votes of %q on node %d: %s, %v; want %s", who, node, got, err, rows)
			}
		}
	}
	owners := ns.onDifferentShards()
	for _, owner := range owners {
		ns.must(1, root, fmt.Sprintf("CREATE USER '%s' WITH API KEY", owner.Caller))
		for node := range ns.open {
			for _, requestID := range []string{"", "0123456789abcdef"} {
				if _, err := call(node, "vote", owner.Caller, requestID); err != nil {
					t.Errorf("a vote for %s on node %d: %v", owner.Caller, node, err)
				}
			}
		}
		want("[4 ]", owner.Caller)
	}
	want("[12 ]", "team")
	want("[]", "")
	ns.must(1, root, fmt.Sprintf("DROP USER '%s'", owners[0].Caller))
	want("[]", owners[0].Caller)
	ns.must(1, root, "REVOKE EXECUTE ON PROCEDURE app.votes_of FROM visitor")
	for node := range ns.open {
		if _, err := call(node, "votes_of", "team", ""); !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("node %d after REVOKE: %v", node, err)
		}
		if _, err := call(node, "vote", owners[0].Caller, ""); !fault.Is(err, fault.UserNotFound) {
			t.Errorf("a vote for a dropped user on node %d: %v", node, err)
		}
	}
	ns.until(1, root, "SELECT n FROM app.team.votes", "[12 ]")
}
