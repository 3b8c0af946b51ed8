package mysqlwire_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestErrors_duplicateEntryInMySQLsWords(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "CREATE TABLE t (id INT PRIMARY KEY, a INT, b VARCHAR(5), UNIQUE KEY ByBoth (a, b))")
	mustExec(t, db, "INSERT INTO t VALUES (1, 2, 'x')")
	for statement, want := range map[string]string{
		"INSERT INTO t VALUES (1, 3, 'x')":              "Duplicate entry '1' for key 't.PRIMARY'",
		"INSERT INTO t VALUES (2, 2, 'x')":              "Duplicate entry '2-x' for key 't.ByBoth'",
		"INSERT INTO t VALUES (2, 5, 'y'), (3, 5, 'y')": "Duplicate entry '5-y' for key 't.ByBoth'",
	} {
		_, err := db.Exec(statement)
		if e, ok := errors.AsType[*mysql.MySQLError](err); !ok || e.Message != want {
			t.Errorf("%s: got %v, want %s", statement, err, want)
		}
	}
}

func TestQueries_ungroupedColumnsFollowSQLMode(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT)")
	mustExec(t, db, "INSERT INTO t VALUES (1, 1, 7), (2, 1, 7), (3, 2, 8)")
	const query = "SELECT a, b, COUNT(*) AS n FROM t GROUP BY a ORDER BY b"
	refused := func(statement string) {
		t.Helper()
		if _, err := db.Exec(statement); err == nil || !strings.Contains(err.Error(), "neither grouped") {
			t.Errorf("%s: %v", statement, err)
		}
	}
	mustExec(t, db, "SET sql_mode = ''")
	for query, want := range map[string][]string{
		query:                                    {"1", "7", "2"},
		"SELECT b, COUNT(*) FROM t WHERE id > 9": {"NULL", "0"},
	} {
		if got := firstRow(t, db, query); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
	refused("CREATE VIEW v AS " + query)
	mustExec(t, db, "SET sql_mode = DEFAULT")
	refused(query)
}

func TestInsert_constantRowsAreExemptFromTheTokenLimit(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled, "KALAMDB_LIMITS_SQL_TOKENS=100"))
	mustExec(t, db, "CREATE TABLE t (a INT, b BLOB)")
	insert := "INSERT INTO t VALUES " + strings.Repeat("(-1, _binary 'x'), (NULL, _binary x'ff'), ", 20)
	mustExec(t, db, insert+"(2, 0x00)")
	if got := firstRow(t, db, "SELECT SUM(a), HEX(MAX(b)) FROM t"); !slices.Equal(got, []string{"-18", "FF"}) {
		t.Errorf("got %v", got)
	}
	for _, end := range []string{"(1 + 1, '')", "(1)", "(1, '') ON DUPLICATE KEY UPDATE a = 1", "(1, ", ""} {
		if _, err := db.Exec(insert + end); err == nil || !strings.Contains(err.Error(), "limits.sql_tokens") {
			t.Errorf("ending in %q: %v", end, err)
		}
	}
}

func TestTypes_bitAndSerial(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "CREATE DATABASE app")
	mustExec(t, db, "CREATE TABLE app.t (id SERIAL AUTO_INCREMENT NOT NULL, b BIT(8))")
	mustExec(t, db, "INSERT INTO app.t (b) VALUES (?), (?), (_binary '1')", []byte("1"), 49)
	mustExec(t, db, "UPDATE app.t SET b = ? WHERE id = 1", []byte("1"))
	if got := firstRow(t, db, "SELECT SUM(id) FROM app.t WHERE b = 49"); got[0] != "6" {
		t.Errorf("got %v", got)
	}
	_, err := db.Exec("INSERT INTO app.t (b) VALUES (?)", []byte{1, 0})
	wantError(t, err, 1264, "22003")
	_, err = db.Exec("INSERT INTO app.t (id) VALUES (1)")
	wantError(t, err, 1062, "23000")
	if got := firstRow(t, db, "DESCRIBE app.t"); got[1] != "bigint unsigned" || got[2] != "NO" {
		t.Errorf("got %v", got)
	}
}

// MariaDB's mysqldump writes a BIT value as a plain string of its bytes.
func TestTypes_bitFromAString(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "CREATE TABLE t (id INT PRIMARY KEY, flags BIT(8), active BIT(1), other BIT(3) DEFAULT b'101')")
	mustExec(t, db, "INSERT INTO t (id, flags, active) VALUES (1, '1', '\x01'), (2, NULL, '\\0')")
	mustExec(t, db, "UPDATE t SET flags = '7' WHERE id = 2")
	got := firstRow(t, db, "SELECT GROUP_CONCAT(flags + 0, ' ', active + 0, ' ', other + 0 ORDER BY id) FROM t")
	if want := "49 1 5,55 0 5"; got[0] != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// Django sends these for Trunc on a TimeField and for QuerySet.explain.
func TestQueries_formatOfTimeAndOfPlan(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "CREATE TABLE t (a TIME, b TIME)")
	mustExec(t, db, "INSERT INTO t VALUES ('12:34:56', '-30:00:00')")
	got := firstRow(t, db, "SELECT DATE_FORMAT(a, '%H:%i:00'), DATE_FORMAT(b, '%T %%Y'), DATE_FORMAT(a, '%Y') FROM t")
	if want := []string{"12:34:00", "18:00:00 %Y", "NULL"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	want := firstRow(t, db, "EXPLAIN SELECT a FROM t")
	for _, format := range []string{"TREE", "traditional"} {
		if got := firstRow(t, db, "EXPLAIN FORMAT="+format+" SELECT a FROM t"); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", format, got, want)
		}
	}
	var plan struct{ Steps []struct{ Plan string } }
	got = firstRow(t, db, "EXPLAIN FORMAT=JSON SELECT a FROM t")
	if err := json.Unmarshal([]byte(got[0]), &plan); err != nil || len(plan.Steps) == 0 ||
		plan.Steps[0].Plan != want[0] {
		t.Errorf("got %v, %v, want the step %s", got, err, want[0])
	}
}

// Django raises IntegrityError for error 1690, and DataError for 1264.
func TestErrors_overflowOfOperatorOrColumn(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "CREATE TABLE t (id INT PRIMARY KEY, small INT UNSIGNED, big BIGINT UNSIGNED)")
	mustExec(t, db, "INSERT INTO t VALUES (1, 0, 0)")
	for _, set := range []string{
		"small = small - 1", "big = big + -1", "small = small - 1 - 1", "id = 9223372036854775807 + id",
	} {
		_, err := db.Exec("UPDATE t SET " + set)
		wantError(t, err, 1690, "22003")
	}
	for _, set := range []string{"small = -1", "small = id - 2", "small = small + 5000000000"} {
		_, err := db.Exec("UPDATE t SET " + set)
		wantError(t, err, 1264, "22003")
	}
}

// Some clients recognize a deadlock by MySQL's message.
func TestErrors_deadlockMessage(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, enabled)
	a, b := open(t, s), open(t, s)
	mustExec(t, a, "CREATE TABLE t (id INT PRIMARY KEY)")
	mustExec(t, a, "INSERT INTO t VALUES (1), (2)")
	mustExec(t, a, "BEGIN")
	mustExec(t, a, "DELETE FROM t WHERE id = 1")
	mustExec(t, b, "BEGIN")
	mustExec(t, b, "DELETE FROM t WHERE id = 2")
	waited := make(chan error)
	go func() {
		_, err := a.Exec("DELETE FROM t WHERE id = 2")
		waited <- err
	}()
	_, err := b.Exec("DELETE FROM t WHERE id = 1")
	err = errors.Join(err, <-waited)
	if wantError(t, err, 1213, "40001"); err != nil && !strings.Contains(err.Error(), "Deadlock found") {
		t.Errorf("got %v", err)
	}
}
