package engine_test

import (
	"context"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// connectDump returns a connection like that of mysqldump.
func connectDump(t *testing.T, db *engine.Engine, id engine.Identity) *sessionClient {
	c := &sessionClient{t, db, id, db.NewMySQLSession(engine.MySQLOptions{Dumping: true})}
	t.Cleanup(c.Close)
	return c
}

func TestMySQLSession_databaseMySQL(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, enginetest.Root)
	const list = "SHOW DATABASES WHERE `Database` IN ('app', 'mysql', 'system')"
	c.ok("app,mysql,system", list)
	connectDump(t, f.DB, enginetest.Root).ok("app,mysql", list)
	c.ok("mysql", "CREATE DATABASE IF NOT EXISTS `mysql`; USE MySQL; SHOW TABLES; SHOW TABLE STATUS; SELECT DATABASE()")
	c.ok("", "SET @old = @@INNODB_STATS_AUTO_RECALC; SET GLOBAL INNODB_STATS_AUTO_RECALC = OFF")
	c.ok("", "SET GLOBAL INNODB_STATS_AUTO_RECALC = @old")
	c.ok("", "USE app; SHOW FULL TABLES FROM mysql")
	c.fails(fault.MySQLDatabaseExists, "CREATE DATABASE mysql")
	c.fails(fault.MySQLUnknownDatabase, "USE mysql; CREATE TABLE u (id INT PRIMARY KEY)")
	c.fails(fault.MySQLWrongArguments, "DROP DATABASE mysql")
	f.Fails(enginetest.Root, fault.InvalidParameter, "USE mysql")
	if got := f.Rows(enginetest.Root, "SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name = 'mysql'"); got != "0" {
		t.Errorf("other protocols list the database: %s", got)
	}
}

var removals = []string{"DROP TABLE t", "DROP TABLE IF EXISTS own, t", "TRUNCATE t", "DROP DATABASE app"}

func TestMySQLExact_dropNeedsConfirmation(t *testing.T) {
	f, alice, _ := twoSessions(t, engine.Options{MySQLExact: true})
	c := connectMySQL(t, f.DB, enginetest.Root)
	c.ok("", "CREATE TABLE own (id INT PRIMARY KEY); INSERT INTO own VALUES (1); INSERT INTO t (n) VALUES (1)")
	refused := func() {
		t.Helper()
		for _, sql := range removals {
			if _, err := c.send(sql); !fault.Is(err, fault.NotEmpty) || !strings.Contains(err.Error(), "SET kalam_drop_all_owners = 1") {
				t.Fatalf("%s: %v", sql, err)
			}
		}
	}
	refused()
	f.RunJob("FLUSH TABLE app.t", "completed")
	refused()
	alice.ok("2", "SELECT COUNT(*) FROM t; DELETE FROM t")
	c.ok("1", "SELECT id FROM own; TRUNCATE t; DROP TABLE own; SHOW WARNINGS")

	f.Run(enginetest.Root, "CREATE GROUP 'room'")
	c.ok("", "EXECUTE IN GROUP 'room' (INSERT INTO t (n) VALUES (1))")
	refused()
	c.ok("", "SET kalam_drop_all_owners = 1; TRUNCATE t; SHOW WARNINGS")
	c.Reset()
	alice.ok("", "INSERT INTO t (n) VALUES (1)")
	refused()
	f.Run(enginetest.Root, "DROP TABLE app.t") // other protocols need no confirmation
	c.ok("", "CREATE SHARED TABLE news (id INT PRIMARY KEY); INSERT INTO news VALUES (1); DROP DATABASE app")
}

func TestMySQLSession_warnsOfOtherOwners(t *testing.T) {
	f, alice, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, enginetest.Root)
	c.ok("", "CREATE TABLE own (id INT PRIMARY KEY); INSERT INTO own VALUES (1); CREATE VIEW v AS SELECT id FROM t")
	dump := connectDump(t, f.DB, enginetest.Root)
	for _, step := range []struct {
		client *sessionClient
		table  string
		warns  bool
	}{{dump, "t", true}, {dump, "own", false}, {dump, "v", false}, {c, "t", false}, {connectDump(t, f.DB, enginetest.Bob), "t", false}} {
		got, err := step.client.send("SHOW CREATE TABLE app." + step.table)
		if err != nil || strings.Contains(got, "-- WARNING") != step.warns {
			t.Errorf("%s for %s: %q, %v", step.table, step.client.id.Caller, got, err)
		}
	}
	for _, sql := range removals {
		c.ok("", strings.Replace(sessionTable, "TABLE", "TABLE IF NOT EXISTS", 1))
		alice.ok("", "INSERT INTO t (n) VALUES (1)")
		if got, err := c.send(sql + "; SHOW WARNINGS"); err != nil || !strings.Contains(got, "owners other than the current one from app.t") {
			t.Errorf("%s: %q, %v", sql, got, err)
		}
	}
}

func TestEngine_removalForOneOwner(t *testing.T) {
	f, alice, _ := twoSessions(t, engine.Options{})
	f.Run(root, "CREATE GROUP 'room'; CREATE SHARED TABLE app.news (id INT PRIMARY KEY)")
	forBob := root
	forBob.As = "bob"
	c := connectMySQL(t, f.DB, root)
	c.ok("", "SET SESSION kalam_user = 'bob'")
	for _, sql := range []string{"TRUNCATE app.t", "DROP TABLE app.t", "DROP TABLE app.news, app.t", "DROP NAMESPACE app CASCADE"} {
		f.Fails(forBob, fault.NotEmpty, sql)
		f.Fails(root, fault.NotEmpty, "EXECUTE AS USER 'bob' ("+sql+")")
		f.Fails(root, fault.NotEmpty, "EXECUTE IN GROUP 'room' ("+sql+")")
		if _, err := c.send(sql); !fault.Is(err, fault.NotEmpty) {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	alice.ok("2", "SELECT COUNT(*) FROM t")
	if got, err := c.send("TRUNCATE news; SHOW WARNINGS"); err != nil || !strings.Contains(got, "all users share") {
		t.Errorf("a SHARED table: %q, %v", got, err)
	}
	c.ok("", "SET kalam_drop_all_owners = 1; TRUNCATE t; SET kalam_drop_all_owners = 0")
	c.ok("", "INSERT INTO t (n) VALUES (1); TRUNCATE t; SHOW WARNINGS; INSERT INTO t (n) VALUES (1); DROP TABLE t; DROP DATABASE app")
}

func TestMySQLDump_otherOwners(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c, dump := connectMySQL(t, f.DB, root), connectDump(t, f.DB, root)
	c.ok("", "CREATE TABLE own (id INT PRIMARY KEY); INSERT INTO own VALUES (1)")
	const rows = "SELECT /*!40001 SQL_NO_CACHE */ id FROM app."
	for _, begin := range []string{"LOCK TABLES app.t READ, app.own READ", "START TRANSACTION WITH CONSISTENT SNAPSHOT"} {
		dump.ok("1", begin+"; "+rows+"own")
		if _, err := dump.send(rows + "t"); !fault.Is(err, fault.NotEmpty) {
			t.Errorf("an incomplete dump after %s: %v", begin, err)
		}
	}
	dump.ok("", "COMMIT; SET SESSION kalam_user = 'root'; "+rows+"t")
	dump.ok("1,2", "SET SESSION kalam_user = 'alice'; "+rows+"t")
	connectDump(t, f.DB, enginetest.Bob).ok("", rows+"t")

	c.ok("", "SET FOREIGN_KEY_CHECKS = 0, SQL_MODE = 'NO_AUTO_VALUE_ON_ZERO'; DROP TABLE IF EXISTS own")
	if _, err := c.send("DROP TABLE IF EXISTS t"); !fault.Is(err, fault.NotEmpty) {
		t.Errorf("loading a dump: %v", err)
	}
}

func TestMySQLDump_droppedOwners(t *testing.T) {
	f, alice, _ := twoSessions(t, engine.Options{MySQLExact: true})
	alice.ok("", "DELETE FROM t")
	f.Run(root, "CREATE USER 'gone' WITH PASSWORD 'a long password'; CREATE GROUP 'room'")
	f.Run(root, "EXECUTE AS USER 'gone' (INSERT INTO app.t (n) VALUES (1)); DROP USER 'gone'")
	f.Run(root, "EXECUTE IN GROUP 'room' (INSERT INTO app.t (n) VALUES (1))")
	const rows = "SELECT /*!40001 SQL_NO_CACHE */ id FROM app.t"
	dump := connectDump(t, f.DB, root)
	if _, err := dump.send(rows); !fault.Is(err, fault.NotEmpty) {
		t.Errorf("a dump without a group's rows: %v", err)
	}
	f.Run(root, "DROP GROUP 'room'")
	dump.ok("", rows)
	if _, err := connectMySQL(t, f.DB, root).send("TRUNCATE t"); !fault.Is(err, fault.NotEmpty) {
		t.Errorf("removing rows that can be restored: %v", err)
	}
}

func TestMySQLDump_keepsFractions(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	connectMySQL(t, f.DB, root).ok("", "CREATE TABLE u (id INT PRIMARY KEY, a DATETIME DEFAULT NOW() ON UPDATE NOW(), "+
		"b TIME, c TIMESTAMP, d DATETIME(0), e DATETIME(3))")
	shown, err := connectDump(t, f.DB, root).send("SET sql_mode = ''; SHOW CREATE TABLE app.u")
	for _, want := range []string{"`a` datetime(6) DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6)",
		"`b` time(6)", "`c` timestamp(6)", "`d` datetime ", "`e` datetime(3)"} {
		if err != nil || !strings.Contains(shown, want) {
			t.Errorf("%q, %v; want %s", shown, err, want)
		}
	}
	if shown, err = connectMySQL(t, f.DB, root).send("SHOW CREATE TABLE u"); err != nil || strings.Contains(shown, "(6)") {
		t.Errorf("an ORM would see a changed type: %q, %v", shown, err)
	}
}

// failingOwnerSearch fails the search for owners on other nodes.
type failingOwnerSearch struct{ remote.Wire }

func (w failingOwnerSearch) Call(ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error) error {
	if c.Func == "search owners" {
		renamed := *c
		renamed.Func = "unknown"
		c = &renamed
	}
	return w.Wire.Call(ctx, to, c, take)
}

func TestMySQLSession_warnsIfTheSearchForOwnersFails_system(t *testing.T) {
	ns := withPeople(t, 1, func(_ ident.NodeID, o *engine.Options) { o.Cluster.Calls = failingOwnerSearch{o.Cluster.Calls} })
	ns.must(1, root, "CREATE TABLE app.u (id INT PRIMARY KEY)")
	dump := connectDump(t, ns.engine(1), root)
	for _, sql := range []string{"SHOW CREATE TABLE app.u", "DROP TABLE app.u; SHOW WARNINGS"} {
		if got, err := dump.send(sql); err != nil || !strings.Contains(got, "the search for them failed") {
			t.Errorf("%s: %q, %v", sql, got, err)
		}
	}
}

func TestMySQLSession_refusalsNameTheAlternative(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, enginetest.Root)
	c.ok("", "SET sql_mode = ''; CREATE TABLE e (id INT PRIMARY KEY, at DATETIME, day DATE)")
	c.ok("", "INSERT INTO e VALUES (9, NOW(), NULL)")
	const trigger = " TRIGGER x BEFORE INSERT ON t FOR EACH ROW BEGIN IF NEW.n < 0 THEN SET NEW.n = 0; END IF; END"
	for sql, want := range map[string]string{
		"CREATE" + trigger:                        "CREATE FLOW",
		"CREATE DEFINER = CURRENT_USER" + trigger: "CREATE FLOW",
		"/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003" + trigger + " */": "CREATE FLOW",
		"CREATE DEFINER=`root`@`%` FUNCTION f(a INT) RETURNS int DETERMINISTIC RETURN a + 1": "CREATE PROCEDURE",
		"/*!50003 DROP FUNCTION IF EXISTS `f` */":                                            "CREATE PROCEDURE",
		"CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DELETE FROM t":                            "CREATE FLOW",
		"INSERT INTO e (id, at) VALUES (1, '0000-00-00 00:00:00')":                           "use NULL",
		"INSERT INTO e (id, day) VALUES (1, '2026-01-00')":                                   "use NULL",
		"ALTER TABLE e ADD x TIMESTAMP NOT NULL DEFAULT '0000-00-00 00:00:00'":               "use NULL",
		"SELECT id FROM e WHERE at = '0000-00-00 00:00:00'":                                  "use NULL",
	} {
		if _, err := c.send(sql); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want the advice %q", sql, err, want)
		}
	}
}
