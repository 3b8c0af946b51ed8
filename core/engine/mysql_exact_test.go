package engine_test

import (
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func TestMySQLExact_doubleQuotes(t *testing.T) {
	_, c, _ := twoSessions(t, engine.Options{MySQLExact: true})
	const query = `SELECT "n" FROM t WHERE id = 1`
	c.ok("n", query)
	c.ok("false", "SELECT @@global.sql_mode LIKE '%ANSI%'; SET sql_mode = 'ANSI_QUOTES'")
	c.ok("10", query+"; SET sql_mode = DEFAULT")
	c.ok("n", query+"; SET sql_mode = 'ANSI_QUOTES'")
	c.Reset()
	c.ok("n", query)
}

func TestMySQLExact_wholeSeconds(t *testing.T) {
	t.Parallel()
	now, _ := enginetest.Clock(time.Date(2026, 7, 1, 12, 0, 0, 999_900_000, time.UTC))
	const columns = ` (id INT PRIMARY KEY, n INT, a TIMESTAMP DEFAULT CURRENT_TIMESTAMP,
		b DATETIME ON UPDATE CURRENT_TIMESTAMP, c DATETIME(6) DEFAULT NOW(6), d TIMESTAMP(3) DEFAULT NOW(3))`
	f := enginetest.New(t, t.TempDir(), engine.Options{Now: now})
	c := connectMySQL(t, f.DB, enginetest.Root)
	c.ok("", "CREATE DATABASE app; CREATE NAMESPACE plain; CREATE TABLE older"+columns)
	c.Close()
	f.Close()
	f.Opts.MySQLExact = true
	f.Open()

	c = connectMySQL(t, f.DB, enginetest.Root)
	c.ok("", "CREATE TABLE newer"+columns+"; CREATE TABLE plain.newer"+columns)
	for table, want := range map[string]string{
		"newer":       "0 0 999900 999000 0 true",
		"older":       "999900 999900 999900 999000 999900 false",
		"plain.newer": "999900 999900 999900 999000 999900 false",
	} {
		c.ok("", "INSERT INTO "+table+" (id) VALUES (1); UPDATE "+table+" SET n = 1")
		c.ok("", "ALTER TABLE "+table+" MODIFY a TIMESTAMP NULL, ADD e DATETIME DEFAULT CURRENT_TIMESTAMP")
		c.ok(want, "SELECT MICROSECOND(a), MICROSECOND(b), MICROSECOND(c), MICROSECOND(d), MICROSECOND(e), "+
			"a <= NOW() AND b <= NOW() AND e <= NOW() FROM "+table)
	}
	c.ok("1", "UPDATE newer SET a = '2026-01-01 00:00:00.5'; SELECT SECOND(a) FROM newer")
}
