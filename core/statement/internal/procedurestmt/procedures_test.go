package procedurestmt_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

var (
	root, service, alice, bob = enginetest.Root, enginetest.Service, enginetest.Alice, enginetest.Bob

	dana = engine.Identity{Caller: "dana", Role: ident.RoleDBA}
)

const createBuy = `CREATE OR REPLACE PROCEDURE app.buy(item TEXT) SQL SECURITY DEFINER DO (
  STEP price SELECT cents FROM app.prices WHERE id = item;                 -- a SHARED table
  UPDATE app.wallets SET cents = cents - STEP.price.cents;
  RAISE 'not enough credit' WHEN COALESCE((SELECT cents FROM app.wallets), -1) < 0;   -- error code RAISED; all is rolled back
  INSERT INTO app.orders (name) VALUES (item) RETURNING id)`

// balance selects the caller's cents and number of orders.
const balance = "SELECT (SELECT cents FROM app.wallets), (SELECT COUNT(*) FROM app.orders)"

type shop struct{ *enginetest.Fixture }

// openShop returns a database in which alice has 100 cents, a hat costs 30, and users may call app.buy.
func openShop(t *testing.T) shop {
	t.Helper()
	t.Parallel()
	s := shop{enginetest.New(t, t.TempDir(), engine.Options{})}
	s.Client(root).OK("", `CREATE NAMESPACE app;
		CREATE USER 'app' WITH PASSWORD 'long enough' ROLE service;
		CREATE USER 'dana' WITH PASSWORD 'long enough' ROLE dba;
		CREATE SHARED TABLE app.prices (id TEXT PRIMARY KEY, cents INT, stock INT) WITH (ACCESS = 'private');
		CREATE USER TABLE app.wallets (id INT PRIMARY KEY, cents INT NOT NULL);
		CREATE USER TABLE app.orders (id BIGINT AUTO_INCREMENT PRIMARY KEY, name TEXT, buyer TEXT) WITH (AUTHOR = 'buyer');
		INSERT INTO app.prices VALUES ('hat', 30, 5), ('car', 1000, 1);
		INSERT INTO app.alice.wallets VALUES (1, 100);`+createBuy+`;
		GRANT EXECUTE ON PROCEDURE app.buy TO user`)
	return s
}

// define creates a procedure as root and grants it to users.
func (s shop) define(name, rest string) {
	s.T.Helper()
	if warnings := s.Run(root, "CREATE PROCEDURE app."+name+rest).Warnings; len(warnings) > 0 {
		s.T.Errorf("%s: %q", name, warnings)
	}
	s.Run(root, "GRANT EXECUTE ON PROCEDURE app."+name+" TO user")
}

func mentions(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%v does not mention %q", err, text)
	}
}

func TestCreate_refusals(t *testing.T) {
	s := openShop(t)
	s.Fails(alice, fault.PermissionDenied, "CREATE PROCEDURE app.p() DO (SELECT 1)")
	s.Fails(engine.Identity{Caller: "ghost", Role: ident.RoleDBA}, fault.PermissionDenied, "CREATE PROCEDURE app.p() DO (SELECT 1)")
	for text, code := range map[string]fault.Code{
		"app.buy() DO (SELECT 1)":                                                  fault.AlreadyExists,
		"none.p() DO (SELECT 1)":                                                   fault.NamespaceNotFound,
		"p() DO (SELECT 1)":                                                        fault.InvalidSQL,
		"app.p(id INT) DO (DELETE FROM orders WHERE id = id)":                      fault.InvalidSQL,
		"app.p(name TEXT) DO (INSERT INTO orders (name) VALUES (name))":            fault.InvalidSQL,
		"app.p(cents INT) DO (RAISE 'x' WHEN (SELECT cents FROM wallets) < cents)": fault.InvalidSQL,
		"app.p(n INT) DO (SELECT n FROM (SELECT 1 AS n) d)":                        fault.InvalidSQL,
		"app.p() DO (SELECT STEP.a.b; STEP a SELECT 1 AS b)":                       fault.InvalidSQL,
		"app.p() DO (STEP a SELECT 1; STEP a SELECT 2)":                            fault.InvalidSQL,
		"app.p() DO (STEP a SELECT 1 AS b; SELECT STEP.a.c)":                       fault.ColumnNotFound,
		"app.p() DO (STEP a DELETE FROM orders; SELECT STEP.a.id)":                 fault.ColumnNotFound,
		"app.p() DO (SELECT FROM WHERE)":                                           fault.InvalidSQL,
		"app.p() DO (" + strings.Repeat("SELECT 1;", 101) + ")":                    fault.PayloadTooLarge,
	} {
		s.Fails(root, code, "CREATE PROCEDURE "+text)
	}
	s.Fails(root, fault.NotFound, "CALL app.p()")
}

func TestCreate_writeForAllOwners(t *testing.T) {
	s := openShop(t)
	s.Run(root, "CREATE TABLE app.a (id INT PRIMARY KEY, n INT); CREATE TABLE app.b LIKE app.a")
	for step, warns := range map[string]bool{
		"DELETE FROM app.*.a":                             true,
		"WITH c AS (SELECT 1) UPDATE app.*.a SET n = 1":   true,
		"INSERT IGNORE INTO app.*.a VALUES ('bob', 1, 1)": true,
		"INSERT INTO b SELECT id, n FROM app.*.a":         false,
	} {
		got := s.Run(root, "CREATE OR REPLACE PROCEDURE app.p() DO ("+step+")").Warnings
		if strings.Contains(strings.Join(got, " "), "step 1 will always fail") != warns {
			t.Errorf("%s: warnings %q", step, got)
		}
	}
}

func TestCreate_beforeItsTable(t *testing.T) {
	s := openShop(t)
	got := s.Run(root, "CREATE PROCEDURE app.p(n INT) DO (RAISE $1 WHEN n < 0; DELETE FROM later WHERE id = n)", "it's negative")
	if len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], "step 2 would fail now: table app.later") {
		t.Errorf("warnings: %q", got.Warnings)
	}
	mentions(t, s.Fails(root, fault.Raised, "CALL app.p(-1)"), "it's negative")
	mentions(t, s.Fails(root, fault.TableNotFound, "CALL app.p(1)"), "procedure app.p, step 2")
	s.Run(root, "CREATE TABLE app.later (id INT PRIMARY KEY)")
	s.Run(root, "CALL app.p(1)")
	s.Run(root, "ALTER TABLE app.later ADD COLUMN n INT")
	mentions(t, s.Fails(root, fault.InvalidSQL, "CALL app.p(1)"), "parameter n is named like a column of table app.later")
}

func TestShow(t *testing.T) {
	s := openShop(t)
	s.Run(service, "CREATE PROCEDURE app.hidden() SQL SECURITY INVOKER DO (SELECT 1)")
	s.Run(root, "GRANT EXECUTE ON PROCEDURE app.buy TO admin, reader, user")
	s.Run(root, "REVOKE EXECUTE ON PROCEDURE app.buy FROM reader, writer")
	s.Run(root, createBuy)
	if got := s.Rows(root, "SHOW PROCEDURES IN app"); !strings.HasPrefix(got, "app.buy item TEXT DEFINER root user, admin 20") ||
		!strings.Contains(got, "\napp.hidden  INVOKER app  20") {
		t.Errorf("root sees %s", got)
	}
	if got := s.Rows(alice, "SHOW PROCEDURES"); !strings.HasPrefix(got, "app.buy") ||
		strings.Contains(got, "hidden") || strings.Contains(got, "root") {
		t.Errorf("alice sees %s", got)
	}
	s.Fails(alice, fault.PermissionDenied, "SHOW CREATE PROCEDURE app.buy")
	text := s.Run(root, "SHOW CREATE PROCEDURE app.buy").Rows[0][1].Str()
	s.Client(root).OK("", "DROP PROCEDURE app.buy; DROP PROCEDURE IF EXISTS app.buy;"+text)
	s.Want(root, "user EXECUTE\nadmin EXECUTE", "SHOW GRANTS ON PROCEDURE app.buy")
	s.Want(root, "1", "SELECT COUNT(*) FROM system.audit_log WHERE kind = 'REVOKE EXECUTE' AND object = 'app.buy'")
	s.Close()
	s.Open()
	s.Run(alice, "CALL app.buy('hat')")
}

func TestDrop_withNamespace(t *testing.T) {
	s := openShop(t)
	s.Client(root).OK("", "CREATE NAMESPACE other; USE other; CREATE PROCEDURE p() DO (SELECT 1)")
	s.Fails(root, fault.NotEmpty, "DROP NAMESPACE other")
	s.Client(root).OK("", "DROP NAMESPACE other CASCADE; CREATE NAMESPACE other")
	s.Fails(root, fault.NotFound, "CALL other.p()")
	s.Client(root).OK("", "DROP PROCEDURE app.buy;"+createBuy)
	s.Fails(alice, fault.PermissionDenied, "CALL app.buy('hat')")
}

func (s shop) backUp(sql string) {
	s.T.Helper()
	row := s.Run(root, sql).Rows[0]
	if job := s.Run(root, "WAIT FOR JOB '"+row[len(row)-1].Str()+"'").Rows[0]; job[2].Str() != "completed" {
		s.T.Fatalf("%s: %v", sql, job)
	}
}

func TestRestore(t *testing.T) {
	s := openShop(t)
	createStorage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	s.Run(root, createStorage)
	s.backUp("BACKUP NAMESPACE app TO STORAGE 'safe' PATH 'app'")
	s.define("reset", "() DO (UPDATE wallets SET cents = 7)")
	s.define("total", "() DO (SELECT SUM(cents) FROM app.*.wallets)")
	s.backUp("BACKUP NAMESPACE app TO STORAGE 'safe' PATH 'app' INCREMENTAL")
	s.backUp("BACKUP DATABASE TO STORAGE 'safe' PATH 'all'")

	message := s.RunJob("RESTORE NAMESPACE app AS twin FROM STORAGE 'safe' PATH 'app'", "completed")
	if !strings.Contains(message, "1 procedures") || !strings.Contains(message, "original tables: app.buy, app.total") {
		t.Error(message)
	}
	s.Run(alice, "CALL twin.reset()")
	s.Want(alice, "100 7", "SELECT a.cents, b.cents FROM app.wallets a, twin.wallets b")
	s.Fails(alice, fault.NotFound, "CALL twin.buy('hat')")

	s.Run(root, "DROP NAMESPACE app CASCADE")
	s.RunJob("RESTORE NAMESPACE app FROM STORAGE 'safe' PATH 'app'", "completed")
	s.Run(alice, "CALL app.buy('hat')")

	fresh := enginetest.New(t, t.TempDir(), engine.Options{})
	fresh.Run(root, createStorage)
	fresh.RunJob("RESTORE DATABASE FROM STORAGE 'safe' PATH 'all'", "completed")
	fresh.Run(alice, "CALL app.buy('hat')")
	fresh.Want(alice, "70 1", balance)
}
