package procedurestmt_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// openBank is openShop with accounts for alice and bob, and a group.
func openBank(t *testing.T) shop {
	s := openShop(t)
	s.Client(root).OK("team", `CREATE USER 'bob' WITH PASSWORD 'long enough'; CREATE GROUP 'team';
		CREATE USER 'alice' WITH PASSWORD 'long enough';
		INSERT INTO app.bob.wallets VALUES (1, 5); INSERT INTO app.team.wallets VALUES (1, 7)`)
	s.define("of_user", "(who TEXT) DO (SELECT cents FROM app.@user(who).wallets)")
	s.define("of_group", "(who TEXT) DO (SELECT w.cents FROM @GROUP (who) .wallets AS w)")
	s.define("pay_user", `(who TEXT) DO (INSERT INTO orders (name) VALUES ('paid');
		INSERT INTO app.@user(who).wallets VALUES (1, 1) ON DUPLICATE KEY UPDATE cents = cents + 1)`)
	s.define("pay_group", "(who TEXT) DO (UPDATE app.@group(who).wallets SET cents = cents + 1)")
	return s
}

const allWallets = "SELECT _owner, cents FROM app.*.wallets ORDER BY 1, 2"

func TestOwnerValues_readAndWrite(t *testing.T) {
	s := openBank(t)
	s.Want(bob, "100", "CALL app.of_user('alice')")
	s.Want(bob, "7", "CALL app.of_group('team')")
	s.Run(bob, "CALL app.pay_user('alice'); CALL app.pay_group('team')")
	s.Client(bob).OK("102", "BEGIN; CALL app.pay_user('alice'); CALL app.of_user('alice'); ROLLBACK")

	s.define("move", `(event JSON) COMMIT ON RETURN DO (
		STEP a SELECT LOWER(event->>'$.from') AS payer;
		RAISE 'too poor' WHEN COALESCE((SELECT cents FROM app.@user(STEP.a.payer).wallets), 0) < 10;
		UPDATE app.@user(STEP.a.payer).wallets SET cents = cents - 10;
		UPDATE app.@user(JSON_EXTRACT(event, '$.to')).wallets SET cents = cents + 10;
		DELETE FROM app.@user((SELECT MAX(buyer) FROM @user('bob').orders)).orders;
		SELECT a.cents, b.cents FROM app.@user('alice').wallets a JOIN app.@user('bob').wallets b USING (id))`)
	s.Want(alice, "91 15", `CALL app.move('{"from": "ALICE", "to": "bob"}')`)
	s.Fails(alice, fault.UserNotFound, `CALL app.move('{"from": "alice", "to": null}')`)
	s.Fails(alice, fault.Raised, `CALL app.move('{"to": "bob"}')`)
	s.Want(root, "alice 91\nbob 15\nteam 8", allWallets)
	s.Want(bob, "0", "SELECT COUNT(*) FROM app.orders")
	testkit.Eventually(t, "the use of alice's rows is audited", func() bool {
		return s.Rows(root, "SELECT DISTINCT object FROM system.audit_log WHERE actor = 'bob' AND acting_for = 'alice'") == "app.wallets"
	})

	s.Run(root, "ALTER TABLE app.wallets SET (OWNERS = 'users')")
	if _, err := s.DB.Query(t.Context(), bob, "CALL app.pay_group('team')"); err == nil || !strings.Contains(err.Error(), "OWNERS") {
		t.Errorf("a write against OWNERS: %v", err)
	}
	if got := s.Run(root, "ALTER TABLE app.wallets RENAME COLUMN cents TO pence").Warnings; !strings.Contains(fmt.Sprint(got), "app.of_user") {
		t.Errorf("the procedures are not named as dependants: %q", got)
	}
}

func TestOwnerValues_unusable(t *testing.T) {
	s := openBank(t)
	s.Client(root).OK("old", `CREATE USER 'gone' WITH PASSWORD 'long enough'; INSERT INTO app.gone.wallets VALUES (1, 1);
		CREATE GROUP 'old'; INSERT INTO app.old.wallets VALUES (1, 1); INSERT INTO app.erased.wallets VALUES (1, 1)`)
	for _, sql := range []string{"DROP USER 'gone'", "DROP GROUP 'old'", "ERASE USER 'erased'"} {
		s.Run(root, sql)
	}
	for _, id := range []any{nil, "", "null", "system", " alice", "\x01team", "gone", "erased", "old", "nobody",
		`alice".wallets --`, strings.Repeat("x", 300)} {
		s.Want(bob, "", "CALL app.of_user(?)", id)
		s.Want(bob, "", "CALL app.of_group(?)", id)
		s.Fails(bob, fault.UserNotFound, "CALL app.pay_user(?)", id)
		s.Fails(bob, fault.GroupNotFound, "CALL app.pay_group(?)", id)
	}
	s.Want(bob, "", "CALL app.of_user('team')")
	s.Want(bob, "", "CALL app.of_group('alice')")
	s.Fails(bob, fault.UserNotFound, "CALL app.pay_user('team')")
	s.Fails(bob, fault.GroupNotFound, "CALL app.pay_group('alice')")
	s.Want(root, "alice 100\nbob 5\nteam 7", allWallets)
	s.Want(bob, "0", "SELECT COUNT(*) FROM app.orders")

	s.Run(engine.Identity{Caller: "team", Role: ident.RoleUser}, "INSERT INTO app.wallets VALUES (1, 2)")
	s.Want(bob, "2", "CALL app.of_user('team')")
	s.Want(bob, "7", "CALL app.of_group('team')")

	// Rows that a back end keeps for a user without an account.
	s.Run(root, "INSERT INTO app.carl.wallets VALUES (1, 3)")
	s.Want(bob, "3", "CALL app.of_user('carl')")
	s.Fails(bob, fault.UserNotFound, "CALL app.pay_user('carl')")
	s.Run(engine.Identity{Caller: "carl", Role: ident.RoleUser}, "CALL app.pay_user('carl')")

	// A service can't lend more than it has.
	s.Run(dana, "INSERT INTO app.wallets VALUES (1, 9)")
	s.Run(service, "CREATE PROCEDURE app.peek(who TEXT) DO (SELECT cents FROM @user(who).wallets)")
	s.Want(service, "", "CALL app.peek('dana')")

	c := s.Client(bob)
	c.OK("", "BEGIN; CALL app.pay_user('alice')")
	s.Run(root, "DROP USER 'alice'")
	c.Refused(fault.TransactionConflict, "COMMIT")
}

func TestOwnerValues_refusals(t *testing.T) {
	s := openBank(t)
	for _, sql := range []string{
		"SELECT * FROM app.@user('alice').wallets",
		"DELETE FROM app.@group('team').wallets",
		"SELECT * FROM app.@owner1.wallets",
		"CALL app.of_user((SELECT MAX(cents) FROM app.@user('alice').wallets))",
		"CREATE VIEW app.v AS SELECT * FROM app.@user('alice').wallets",
		"CREATE PROCEDURE app.p() SQL SECURITY INVOKER DO (SELECT * FROM app.@user('alice').wallets)",
	} {
		mentions(t, s.Fails(root, fault.Unsupported, sql), "SQL SECURITY DEFINER")
	}
	s.Fails(root, fault.Unsupported, "CREATE VIEW app.v AS SELECT * FROM app.@owner1.wallets")
	for _, from := range []string{"app.@user().wallets", "app.@user('a')", "@user(STEP.later.x).wallets"} {
		s.Fails(root, fault.InvalidSQL, "CREATE PROCEDURE app.p() DO (SELECT * FROM "+from+")")
	}
	s.Fails(root, fault.PayloadTooLarge, "CREATE PROCEDURE app.p() DO (SELECT 1"+
		strings.Repeat(" UNION SELECT id FROM @user('a').wallets", 101)+")")
}

func TestOwnerValues_shareOnePlan(t *testing.T) {
	s := openBank(t)
	const entries = "SELECT value FROM system.stats WHERE name = 'plan_cache_entries'"
	s.Run(bob, "CALL app.of_user(?)", "first")
	s.Rows(root, entries)
	before := s.Rows(root, entries)
	for i := range 30 {
		s.Run(bob, "CALL app.of_user(?)", fmt.Sprint("u", i))
	}
	if after := s.Rows(root, entries); after != before || before == "" {
		t.Errorf("the plan cache grew from %q to %q entries", before, after)
	}
}

func TestOwnerValues_validatedAndCharged(t *testing.T) {
	s := openBank(t)
	s.define("seat", `(who TEXT) COMMIT ON RETURN DO (RAISE 'full' WHEN (SELECT COUNT(*) FROM @user(who).orders) >= 3;
		INSERT INTO @user(who).orders (name) VALUES ('seat'))`)
	var callers []engine.Identity
	for i := range 8 {
		callers = append(callers, engine.Identity{Caller: ident.UserID(fmt.Sprint("u", i)), Role: ident.RoleUser})
	}
	if n := s.race(callers, "CALL app.seat('alice')"); n != 3 {
		t.Errorf("%d of 3 seats were taken", n)
	}
	s.Close()
	s.Opts.UserLimits.Rows = 2
	s.Open()
	s.Fails(bob, fault.QuotaExceeded, "CALL app.seat('dana'); CALL app.seat('dana'); CALL app.seat('dana')")
	s.Run(bob, "INSERT INTO app.orders (name) VALUES ('own')")
}

func TestOwnerValues_coldRowsAndSearch(t *testing.T) {
	s := openBank(t)
	s.Run(root, "CREATE TABLE app.notes (id INT PRIMARY KEY, body TEXT, FULLTEXT (body))")
	s.Run(alice, "INSERT INTO app.notes VALUES (1, 'green apples'), (2, 'yellow pears')")
	s.RunJob("FLUSH TABLE app.notes", "completed")
	s.define("find", "(who TEXT) DO (SELECT id FROM @user(who).notes WHERE MATCH (body) AGAINST ('apples'))")
	s.Want(bob, "", "CALL app.find(NULL)")
	s.Want(bob, "1", "CALL app.find('alice')")
	s.Want(bob, "", "CALL app.find('bob')")
}
