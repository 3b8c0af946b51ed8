package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestPrefixIndex_falseDuplicateLosesNoRow(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, root)
	c.ok("", "CREATE TABLE u (id INT PRIMARY KEY, s TEXT, UNIQUE (s(7))); INSERT INTO u VALUES (1, 'Straße1')")
	for _, sql := range []string{
		"INSERT IGNORE INTO u VALUES (2, 'Straße2')", "REPLACE INTO u VALUES (2, 'Straße2')",
		"INSERT INTO u VALUES (2, 'Straße2') ON DUPLICATE KEY UPDATE s = 'lost'",
	} {
		c.fails(fault.MySQLDuplicateKey, sql)
	}
	c.ok("1 Straße1", "INSERT IGNORE INTO u VALUES (2, 'STRAßE1b'), (3, 'Strasse1'); SELECT * FROM u")
	c.ok("2 straße2b", "REPLACE INTO u VALUES (1, 'Straße2'), (2, 'straße2b'); SELECT * FROM u")
}
