package engine_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func TestMySQLSession_expiredSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := engine.Options{Storage: engine.Memory}
		o.Limits.TransactionTimeout = time.Second
		f := enginetest.New(t, "", o)
		f.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (n INT); CREATE TABLE app.same (n INT); "+
			"INSERT INTO app.t VALUES (1); INSERT INTO app.same VALUES (7)")
		const change = "UPDATE app.t SET n = n + 1"
		c := connectMySQL(t, f.DB, root)
		readAcrossTimeouts := func(meanwhile string) {
			t.Helper()
			c.ok("7", "COMMIT; SELECT n FROM same")
			f.Run(root, meanwhile)
			f.Run(enginetest.Bob, "INSERT INTO app.same VALUES (8)")
			for range 9 {
				<-time.After(300 * time.Millisecond)
				c.ok("7", "SELECT n FROM same; SHOW WARNINGS")
			}
		}
		c.ok("", "SET autocommit = 0")
		readAcrossTimeouts(change)
		c.fails(fault.MySQLDeadlock, "SELECT n FROM t")
		c.ok("2", "SELECT n FROM t")
		readAcrossTimeouts(change)
		c.fails(fault.MySQLDeadlock, "SELECT n FROM app.*.same")
		readAcrossTimeouts("TRUNCATE app.t")
		c.fails(fault.MySQLDeadlock, "SELECT n FROM t")
		readAcrossTimeouts("INSERT INTO app.t VALUES (1)")
		c.ok("1,1", "SELECT n FROM t FOR UPDATE; COMMIT; SELECT n FROM t")

		f.Run(root, change)
		<-time.After(2 * time.Second)
		if got, err := c.send("SELECT 1; SELECT n FROM t; SHOW WARNINGS"); err != nil ||
			!strings.HasPrefix(got, "1,2,") || !strings.Contains(got, "new snapshot") {
			t.Errorf("an idle connection: %q, %v", got, err)
		}
		c.ok("2", "SELECT n FROM t; SHOW WARNINGS")

		c.ok("", "START TRANSACTION WITH CONSISTENT SNAPSHOT") // as in mysqldump
		<-time.After(2 * time.Second)
		c.fails(fault.MySQLQueryTimeout, "SELECT n FROM t")

		c.ok("", "ROLLBACK; SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
		readAcrossTimeouts(change)
		c.ok("3", "SELECT n FROM t; SHOW WARNINGS")
	})
}
