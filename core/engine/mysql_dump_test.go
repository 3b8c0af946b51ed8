package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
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
	c.ok("", "USE app; SHOW FULL TABLES FROM mysql")
	c.fails(fault.MySQLDatabaseExists, "CREATE DATABASE mysql")
	c.fails(fault.MySQLUnknownDatabase, "USE mysql; CREATE TABLE u (id INT PRIMARY KEY)")
	c.fails(fault.MySQLWrongArguments, "DROP DATABASE mysql")
	f.Fails(enginetest.Root, fault.InvalidParameter, "USE mysql")
	if got := f.Rows(enginetest.Root, "SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name = 'mysql'"); got != "0" {
		t.Errorf("other protocols list the database: %s", got)
	}
}
