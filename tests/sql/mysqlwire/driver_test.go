package mysqlwire_test

import (
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const enabled = "KALAMDB_MYSQL_ENABLED=true"

// open returns a pool of one connection as root, over TLS and in the database chat.
func open(t testing.TB, s *servertest.Server, adjust ...func(*mysql.Config)) *sql.DB {
	t.Helper()
	config := mysql.NewConfig()
	config.Addr, config.User, config.Passwd = s.MySQLAddr, "root", servertest.RootPassword
	config.DBName, config.TLSConfig = "chat", "skip-verify"
	for _, f := range adjust {
		f(config)
	}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		t.Fatal(err)
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func mustExec(t testing.TB, db *sql.DB, statement string, args ...any) sql.Result {
	t.Helper()
	res, err := db.Exec(statement, args...)
	if err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
	return res
}

// firstRow returns the first row of a query as text.
func firstRow(t testing.TB, db *sql.DB, query string, args ...any) (row []string) {
	t.Helper()
	rows, err := db.Query(query, args...)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil || !rows.Next() {
		t.Fatalf("%s: no row: %v, %v", query, err, rows.Err())
	}
	values, targets := make([]sql.NullString, len(names)), make([]any, len(names))
	for i := range values {
		targets[i] = &values[i]
	}
	if err := rows.Scan(targets...); err != nil {
		t.Fatal(err)
	}
	for _, v := range values {
		if !v.Valid {
			v.String = "NULL"
		}
		row = append(row, v.String)
	}
	return row
}

func wantError(t testing.TB, err error, number uint16, state string) {
	t.Helper()
	var e *mysql.MySQLError
	if !errors.As(err, &e) || e.Number != number || string(e.SQLState[:]) != state {
		t.Errorf("got %v, want error %d (%s)", err, number, state)
	}
}

func TestLogin(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, enabled)
	db := open(t, s)
	mustExec(t, db, "CREATE USER ? WITH PASSWORD ? ROLE service", "api", "ey.a password.like a token")
	key := firstRow(t, db, "ALTER USER 'api' SET API KEY")
	longName := strings.Repeat("n", 36)
	for _, transport := range []string{"false", "skip-verify"} {
		as := func(user, password string) *sql.DB {
			return open(t, s, func(c *mysql.Config) { c.User, c.Passwd, c.TLSConfig = user, password, transport })
		}
		for _, c := range [][2]string{
			{"root", servertest.RootPassword}, {"api", "ey.a password.like a token"}, {"api", key[len(key)-1]},
			{longName, servertest.Token(longName, time.Hour)},
		} {
			if got := firstRow(t, as(c[0], c[1]), "SELECT CURRENT_USER_ID()"); got[0] != c[0] {
				t.Errorf("logged in as %s, want %s", got, c[0])
			}
		}
		wantError(t, as("root", "wrong-password").Ping(), 1045, "28000")
	}
	wantError(t, open(t, s, func(c *mysql.Config) { c.DBName = "missing" }).Ping(), 1049, "42000")
}

func TestLogin_withTheServersCertificate(t *testing.T) {
	t.Parallel()
	pair := servertest.NewAuthority(t).Pair(t, time.Now().Add(time.Hour))
	s := servertest.WithMessages(t, append(pair.Env(), enabled)...)
	if err := open(t, s, func(c *mysql.Config) { c.TLS = s.TLS.Clone() }).Ping(); err != nil {
		t.Error(err)
	}
}

func TestTypes(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, enabled)
	columns := []struct {
		declared, reported string
		sent               any
		want               string
	}{
		{"BOOLEAN", "TINYINT", true, "1"},
		{"TINYINT", "TINYINT", -128, "-128"},
		{"SMALLINT", "SMALLINT", -32768, "-32768"},
		{"INT", "INT", math.MinInt32, "-2147483648"},
		{"BIGINT", "BIGINT", math.MinInt64, "-9223372036854775808"},
		{"TINYINT UNSIGNED", "UNSIGNED TINYINT", 255, "255"},
		{"INT UNSIGNED", "UNSIGNED INT", math.MaxUint32, "4294967295"},
		{"BIGINT UNSIGNED", "UNSIGNED BIGINT", uint64(math.MaxUint64), "18446744073709551615"},
		{"FLOAT", "FLOAT", 1.5, "1.5"},
		{"DOUBLE", "DOUBLE", -0.1, "-0.1"},
		{"DECIMAL(20, 4)", "DECIMAL", "-1234567890123456.5", "-1234567890123456.5000"},
		{"VARCHAR(20)", "VARCHAR", "it's 🙂\\", "it's 🙂\\"},
		{"TEXT", "TEXT", strings.Repeat("long", 100), strings.Repeat("long", 100)},
		{"BLOB", "BLOB", []byte("\x00\xff'\\\n\x1a"), "\x00\xff'\\\n\x1a"},
		{"VARBINARY(8)", "VARBINARY", []byte("plain"), "plain"},
		{"JSON", "JSON", `["a"]`, `["a"]`},
		{"DATE", "DATE", "2026-02-28", "2026-02-28"},
		{"TIME(3)", "TIME", "-838:59:58.25", "-838:59:58.250"},
		{"DATETIME(0)", "DATETIME", "1000-01-01 00:00:00", "1000-01-01 00:00:00"},
		{"DATETIME(6)", "DATETIME", time.Date(2026, 1, 2, 3, 4, 5, 6000, time.UTC), "2026-01-02 03:04:05.000006"},
		{"TIMESTAMP(3)", "TIMESTAMP", "2026-01-02 03:04:05", "2026-01-02 03:04:05.000"},
		{"ENUM('a', 'b')", "ENUM", "b", "b"},
		{"UUID", "CHAR", "01890a5d-ac96-774b-bcce-b302099a8057", "01890a5d-ac96-774b-bcce-b302099a8057"},
		{"EMBEDDING(2)", "VARCHAR", "[1,0.5]", "[1,0.5]"},
		{"YEAR", "YEAR", 2026, "2026"},
		{"BIT(10)", "BIT", 0x141, "\x01A"},
		{"CHAR(3)", "CHAR", "abc", "abc"},
		{"INT", "INT", nil, "NULL"},
	}
	definition, args, want := "id INT PRIMARY KEY", []any{0}, []string{""}
	for i, c := range columns {
		definition += fmt.Sprintf(", c%d %s", i, c.declared)
		args, want = append(args, c.sent), append(want, c.want)
	}
	prepared, text := open(t, s), open(t, s, func(c *mysql.Config) { c.InterpolateParams = true })
	mustExec(t, text, "CREATE TABLE kinds ("+definition+")")
	for id, writer := range []*sql.DB{prepared, text} {
		args[0], want[0] = id, fmt.Sprint(id)
		mustExec(t, writer, "INSERT INTO kinds VALUES (?"+strings.Repeat(", ?", len(columns))+")", args...)
		for _, reader := range []*sql.DB{prepared, text} {
			if got := firstRow(t, reader, "SELECT * FROM kinds WHERE id = ?", id); !slices.Equal(got, want) {
				t.Errorf("got  %q\nwant %q", got, want)
			}
		}
	}
	rows, err := prepared.Query("SELECT *, id = 1, c10 * 2 FROM kinds LIMIT ?", 1.0)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range columns {
		if got := types[i+1].DatabaseTypeName(); got != c.reported {
			t.Errorf("%s is reported as %s, want %s", c.declared, got, c.reported)
		}
	}
	nullable, _ := types[0].Nullable()
	precision, scale, _ := types[11].DecimalSize()
	_, computedScale, _ := types[len(types)-1].DecimalSize()
	got := fmt.Sprint(nullable, precision, scale, computedScale, " ", types[len(types)-2].DatabaseTypeName())
	if got != "false 20 4 4 BIGINT" {
		t.Errorf("metadata: %s", got)
	}
}

func TestAffectedRowsAndInsertID(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, enabled)
	for i, db := range []*sql.DB{open(t, s), open(t, s, func(c *mysql.Config) { c.ClientFoundRows = true })} {
		mustExec(t, db, "DROP TABLE IF EXISTS t")
		mustExec(t, db, "CREATE TABLE t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v TEXT)")
		for _, c := range []struct {
			statement string
			affected  [2]int64 // without and with FOUND_ROWS
			id        int64
		}{
			{"INSERT INTO t VALUES (1, 'a'), (2, 'b')", [2]int64{2, 2}, 2},
			{"UPDATE t SET v = 'a'", [2]int64{1, 2}, 0},
			{"UPDATE t SET v = CONCAT(v, '') WHERE id = 1", [2]int64{0, 1}, 0},
			{"INSERT INTO t VALUES (1, 'a') ON DUPLICATE KEY UPDATE v = 'a'", [2]int64{0, 1}, 0},
			{"INSERT INTO t VALUES (1, 'a') ON DUPLICATE KEY UPDATE v = 'c'", [2]int64{2, 2}, 1},
			{"INSERT IGNORE INTO t VALUES (1, 'x')", [2]int64{0, 0}, 0},
			{"REPLACE INTO t VALUES (2, 'd')", [2]int64{2, 2}, 2},
			{"DELETE FROM t", [2]int64{2, 2}, 0},
		} {
			res := mustExec(t, db, c.statement)
			affected, _ := res.RowsAffected()
			if id, _ := res.LastInsertId(); affected != c.affected[i] || id != c.id {
				t.Errorf("%s (%d): %d rows and id %d, want %d and %d", c.statement, i, affected, id, c.affected[i], c.id)
			}
		}
		id, _ := mustExec(t, db, "INSERT INTO t (v) VALUES (?), (?)", "first", "second").LastInsertId()
		if got := firstRow(t, db, "SELECT v FROM t WHERE id = ?", id); got[0] != "first" {
			t.Errorf("the insert id is that of %s", got)
		}
	}
}

func TestErrors(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "CREATE TABLE t (id TINYINT PRIMARY KEY, v VARCHAR(2) NOT NULL, CHECK (id <> 9))")
	mustExec(t, db, "INSERT INTO t VALUES (1, 'a')")
	for _, c := range []struct {
		statement string
		number    uint16
		state     string
	}{
		{"SELECT 1 +* 2", 1064, "42000"},
		{"SELECT * FROM missing", 1146, "42S02"},
		{"DROP TABLE missing", 1051, "42S02"},
		{"DROP DATABASE missing", 1008, "HY000"},
		{"CREATE DATABASE chat", 1007, "HY000"},
		{"SELECT missing FROM t", 1054, "42S22"},
		{"CREATE TABLE t (id INT PRIMARY KEY)", 1050, "42S01"},
		{"INSERT INTO t VALUES (1, 'a')", 1062, "23000"},
		{"INSERT INTO t VALUES (2, NULL)", 1048, "23000"},
		{"INSERT INTO t VALUES (2, 'long')", 1406, "22001"},
		{"INSERT INTO t VALUES (300, 'a')", 1264, "22003"},
		{"INSERT INTO t VALUES ('x', 'a')", 1366, "HY000"},
		{"INSERT INTO t VALUES (9, 'a')", 3819, "HY000"},
		{"DELETE FROM t; SELECT 1", 1064, "42000"},
	} {
		_, err := db.Exec(c.statement)
		wantError(t, err, c.number, c.state)
	}
	if got := firstRow(t, db, "SELECT COUNT(*) FROM t"); got[0] != "1" {
		t.Errorf("%s rows are left", got)
	}
}

func TestMultiStatements_deliverResultsBeforeAnError(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled), func(c *mysql.Config) { c.MultiStatements = true })
	rows, err := db.Query("SELECT 1; INSERT INTO messages VALUES (1, 'a'); SELECT 2; SELECT * FROM missing; SELECT 3")
	if err != nil {
		t.Fatal(err)
	}
	var got []int
	for more := true; more; more = rows.NextResultSet() {
		for n := 0; rows.Next() && rows.Scan(&n) == nil; {
			got = append(got, n)
		}
	}
	if wantError(t, rows.Err(), 1146, "42S02"); !slices.Equal(got, []int{1, 2}) {
		t.Errorf("got %v", got)
	}
	mustExec(t, db, "DELETE FROM messages; SELECT 1")
}

func TestLargeValues(t *testing.T) {
	t.Parallel()
	// With a small packet size, the driver sends parameters in pieces.
	db := open(t, servertest.WithMessages(t, enabled), func(c *mysql.Config) { c.MaxAllowedPacket = 64 << 10 })
	body := strings.Repeat("é", 200_000)
	mustExec(t, db, "INSERT INTO messages VALUES (?, ?)", 1, body)
	got := firstRow(t, db, "SELECT REPEAT(body, 25), REPEAT(body, 25) FROM messages WHERE id = ?", 1) // two frames
	if want := strings.Repeat(body, 25); got[0] != want || got[1] != want {
		t.Errorf("got %d and %d bytes", len(got[0]), len(got[1]))
	}
}

func TestPreparedStatements_acceptParametersAnywhere(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "INSERT INTO messages VALUES (1, 'a_b')")
	for _, c := range []struct {
		query, want string
		args        []any
	}{
		{"SELECT body FROM messages LIMIT ? OFFSET ?", "a_b", []any{"1", 0.0}},
		{"SELECT ROUND(1.256, ?)", "1.26", []any{2}},
		{"SELECT DATE('2026-01-01') + INTERVAL ? DAY", "2026-01-03", []any{2}},
		{"SELECT DATE_FORMAT('2026-01-01', ?)", "2026", []any{"%Y"}},
		{"SELECT id FROM messages WHERE body LIKE ? ESCAPE ?", "1", []any{"a!_b", "!"}},
		{"SELECT id FROM messages WHERE body REGEXP ?", "1", []any{"^a"}},
		{"SELECT NTILE(?) OVER (ORDER BY id) FROM messages", "1", []any{2}},
		{"SELECT LAG(id, ?, 7) OVER (ORDER BY id) FROM messages", "7", []any{1}},
		{"SELECT JSON_EXTRACT('[5]', ?)", "5", []any{"$[0]"}},
		{"SELECT n FROM JSON_TABLE(?, '$[*]' COLUMNS (n INT PATH '$')) j", "4", []any{"[4]"}},
		{"SELECT /*!80000 ? + */ ? /* ? */", "3", []any{1, 2}},
		{"SELECT @@autocommit + ?", "2", []any{1}},
		{"UPDATE messages SET body = ? RETURNING body", "c", []any{"c"}},
	} {
		t.Run(c.query, func(t *testing.T) {
			if got := firstRow(t, db, c.query, c.args...); got[0] != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestTimestamps_areInTheSessionsTimeZone(t *testing.T) {
	t.Parallel()
	db := open(t, servertest.WithMessages(t, enabled))
	mustExec(t, db, "CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP(0), dt DATETIME(0))")
	mustExec(t, db, "INSERT INTO t VALUES (1, '2026-01-01 23:00:00', '2026-01-01 23:00:00')")
	mustExec(t, db, "SET time_zone = '+02:00'")
	const want = "2026-01-02 01:00:00,2026-01-01 23:00:00,2026-01-02 01:00:00"
	const query = "SELECT ts, dt, MAX(ts) FROM t WHERE id = %s GROUP BY ts, dt"
	for _, row := range [][]string{firstRow(t, db, fmt.Sprintf(query, "1")), firstRow(t, db, fmt.Sprintf(query, "?"), 1)} {
		if got := strings.TrimSuffix(strings.Join(row, ","), ".000000"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// Each shard is on one of three nodes, so two of them must forward each statement.
func TestCluster_forwardsMetadata_system(t *testing.T) {
	t.Parallel()
	nodes := servertest.StartNodes(t, 3, enabled, "KALAMDB_CLUSTER_REPLICAS=1")
	nodes[0].MustSQL(t, servertest.Root(), "CREATE NAMESPACE chat WITH (compatibility = 'mysql')")
	mustExec(t, open(t, nodes[0]), "CREATE USER TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2), at DATETIME(3))")
	for i, node := range nodes {
		db := open(t, node)
		res := mustExec(t, db, "INSERT INTO t (v, at) VALUES (?, '2026-01-01')", "a")
		if id, _ := res.LastInsertId(); id != int64(i+1) {
			t.Errorf("node %d: insert id %d", i+1, id)
		}
		if changed, _ := mustExec(t, db, "UPDATE t SET v = 'a'").RowsAffected(); changed != 0 {
			t.Errorf("node %d: %d rows changed", i+1, changed)
		}
		if got := firstRow(t, db, "SELECT at FROM t WHERE id = ?", 1); got[0] != "2026-01-01 00:00:00.000" {
			t.Errorf("node %d: got %s", i+1, got)
		}
		_, err := db.Exec("UPDATE t SET v = 'long'")
		wantError(t, err, 1406, "22001")
	}
}

func BenchmarkPointSelect(b *testing.B) {
	db := open(b, servertest.WithMessages(b, enabled), func(c *mysql.Config) { c.TLSConfig = "false" })
	mustExec(b, db, "INSERT INTO messages VALUES (1, 'hello')")
	statement, err := db.Prepare("SELECT body FROM messages WHERE id = ?")
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for body := ""; b.Loop(); {
		if err := statement.QueryRow(1).Scan(&body); err != nil {
			b.Fatal(err)
		}
	}
}
