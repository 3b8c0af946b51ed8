package mysqlwire_test

import (
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// startExact returns a server with mysql.exact, and a connection to its table chat.notes.
func startExact(t *testing.T) (*servertest.Server, *sql.DB) {
	s := servertest.Start(t, enabled, "KALAMDB_MYSQL_EXACT=true")
	s.MustSQL(t, servertest.Root(), `CREATE NAMESPACE chat WITH (compatibility = 'mysql');
		CREATE TABLE chat.notes (id INT PRIMARY KEY, body VARCHAR(20), doc JSON, at DATETIME, level ENUM('low', 'Medium', 'high'),
			big BIGINT UNSIGNED);
		CREATE VIEW chat.all_notes AS SELECT * FROM chat.notes`)
	return s, open(t, s)
}

const insertNote = `INSERT INTO notes VALUES (1, 'Tea', '{"text": "Hello"}', '2026-01-02 03:04:05', 'Medium', 18446744073709551000)`

// sensitiveConditions have the number of rows that MySQL 8.4 finds.
var sensitiveConditions = map[string]int{
	"'a' = 'A'": 1, "'é' IN ('x', 'E')": 1, "'a' < 'B'": 1, "'Hello' REGEXP 'hello'": 1, "STRCMP('a', 'A') = 0": 1,
	"CAST(doc AS CHAR) LIKE '%hello%'": 1, "doc->>'$.text' = 'hello'": 0, "LOCATE('hello', doc->>'$.text') > 0": 0,
	"FIELD(doc->>'$.text', 'hello') > 0": 0, "IF(id, 'Open', 'Closed') = 'open'": 1, "MONTHNAME(at) = 'january'": 1,
	"CONCAT('N', id) = 'n1'": 1, "HEX(id + 9) = 'a'": 1, "MD5(id) LIKE 'C4CA%'": 1, "body = 'TEA'": 1, "big + 1 > big": 1,
	"level BETWEEN 'l' AND 'n'": 1, "CASE doc->'$.text' WHEN 'Hello' THEN 1 ELSE 0 END": 0,
	"JSON_EXTRACT(JSON_ARRAY(at), '$[0]') = at": 1,
}

func TestMeaning_isTheSameOverEveryProtocol(t *testing.T) {
	t.Parallel()
	s, db := startExact(t)
	mustExec(t, db, insertNote)
	socket := dial(t, s, servertest.Root())
	for _, table := range []string{"chat.notes", "chat.all_notes"} {
		for condition, want := range sensitiveConditions {
			from := " FROM " + table + " WHERE " + condition
			live := exchange(t, socket, map[string]any{"type": "subscribe", "subscription": map[string]any{"id": "s", "sql": "SELECT id" + from}},
				"initial_data_batch")
			exchange(t, socket, map[string]any{"type": "unsubscribe", "subscription_id": "s"}, "unsubscribed")
			overHTTP, overMySQL := s.MustSQL(t, servertest.Root(), "SELECT id"+from)[0].Rows, firstRow(t, db, "SELECT COUNT(*)"+from)[0]
			if len(overHTTP) != want || overMySQL != strconv.Itoa(want) || len(live.Rows) != want || live.Type == "error" {
				t.Errorf("%s: want %d rows; HTTP has %d, MySQL %s, and the live query %s", from, want, len(overHTTP), overMySQL, live.Raw)
			}
		}
	}
}

func TestMeaning_ofStoredSQLStays(t *testing.T) {
	t.Parallel()
	s, db := startExact(t)
	const query = "SELECT COUNT(*) FROM notes WHERE CAST(doc AS CHAR) LIKE '%hello%'"
	mustExec(t, db, "CREATE TABLE counts (n INT PRIMARY KEY)")
	mustExec(t, db, "CREATE PROCEDURE count_notes() DO ("+query+")")
	mustExec(t, db, "CREATE FLOW count_notes ON INSERT OF notes DO (INSERT INTO counts "+query+")")
	mustExec(t, db, "CREATE POLICY secret ON notes FOR INSERT CHECK (CAST(doc->>'$.text' AS CHAR) = 'hello')")
	mustExec(t, db, insertNote)
	_, own := s.SQL(t, servertest.Root(), wire.SQLRequest{SQL: "USE chat; " + query}) // its plan must not be shared
	servertest.Eventually(t, "the flow has run", func() bool { return firstRow(t, db, "SELECT COUNT(*) FROM counts")[0] == "1" })
	if got := fmt.Sprint(own.Error, firstRow(t, db, "CALL count_notes()"), firstRow(t, db, "SELECT n FROM counts")); got != "<nil> [0] [0]" {
		t.Errorf("the query, the procedure and the flow: %s", got)
	}
	mustExec(t, db, "CREATE USER 'ann'")
	_, err := db.Exec("EXECUTE AS USER 'ann' (" + insertNote + ")")
	wantError(t, err, 1142, "42000")
}

func TestMeaning_ofTimesInJSON(t *testing.T) {
	t.Parallel()
	s, db := startExact(t)
	mustExec(t, db, insertNote)
	const query = "SELECT CAST(JSON_ARRAYAGG(JSON_SET(JSON_ARRAY(at), '$[1]', at)) AS CHAR) FROM chat.notes"
	if got := firstRow(t, db, query)[0]; got != `[["2026-01-02 03:04:05.000000", "2026-01-02 03:04:05.000000"]]` {
		t.Errorf("over MySQL: %s", got)
	}
	if got := fmt.Sprintf("%s", s.MustSQL(t, servertest.Root(), query)[0].Rows); strings.Count(got, "2026-01-02T03:04:05") != 2 {
		t.Errorf("over HTTP: %s", got)
	}
}

func TestConversions_warnInReadsAndFailInWrites(t *testing.T) {
	t.Parallel()
	s, db := startExact(t)
	mustExec(t, db, insertNote)
	for expression, want := range map[string]string{"CAST(body AS SIGNED)": `"Tea" is not an integer`, "'1' || '2'": "CONCAT"} {
		query := "SELECT " + expression + " FROM chat.notes"
		for range 2 { // the second plan is cached
			firstRow(t, db, query)
			overMySQL, overHTTP := firstRow(t, db, "SHOW WARNINGS")[2], s.MustSQL(t, servertest.Root(), query)[0].Warnings
			if !strings.Contains(overMySQL, want) || !slices.Equal(overHTTP, []string{overMySQL}) {
				t.Errorf("%s: the warnings are %q and %q", query, overMySQL, overHTTP)
			}
		}
		_, err := db.Exec("UPDATE notes SET big = " + expression)
		wantError(t, err, 1292, "22007")
	}
	for _, param := range []any{"tea", "5", 5, nil} {
		_, res := s.SQL(t, servertest.Root(), wire.SQLRequest{SQL: "DELETE FROM chat.notes WHERE body LIKE '%' || $1", Params: []any{param}})
		if res.Error == nil || !strings.Contains(res.Error.Message, "CONCAT") {
			t.Errorf("with the parameter %#v: %v", param, res.Error)
		}
	}
	_, err := db.Exec("UPDATE notes SET at = STR_TO_DATE(body, '%Y')")
	wantError(t, err, 1411, "HY000")
}

func TestSession_acceptsPipesAsConcat(t *testing.T) {
	t.Parallel()
	_, db := startExact(t)
	mustExec(t, db, "SET sql_mode = CONCAT(@@sql_mode, ',PIPES_AS_CONCAT')")
	mustExec(t, db, "SELECT '||'")
	_, err := db.Exec("SELECT 1 || 2")
	wantError(t, err, 1235, "42000")
}

func TestSession_altersTheCurrentDatabase(t *testing.T) {
	t.Parallel()
	s, db := startExact(t)
	mustExec(t, db, "ALTER DATABASE CHARACTER SET utf8mb4 COLLATE utf8mb4_bin")
	if got := firstRow(t, db, "SHOW CREATE DATABASE chat")[1]; !strings.Contains(got, "utf8mb4_bin") {
		t.Error(got)
	}
	_, err := open(t, s, func(c *mysql.Config) { c.DBName = "" }).Exec("ALTER DATABASE DEFAULT CHARSET utf8mb4")
	wantError(t, err, 1046, "3D000")
}

func TestColumns_keepTheCapitalsOfAliases(t *testing.T) {
	t.Parallel()
	s, _ := startExact(t)
	db := open(t, s, func(c *mysql.Config) { c.ColumnsWithAlias = true })
	rows, err := db.Query("SELECT myNote.id, myView.id FROM notes myNote, all_notes myView")
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	if names, err := rows.Columns(); !slices.Equal(names, []string{"myNote.id", "myView.id"}) {
		t.Errorf("%q, %v", names, err)
	}
}
