package mysqlwire_test

import (
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// A transaction that has written can't commit under a lock. One that has yet to write waits.
func TestMigrationLock(t *testing.T) {
	t.Parallel()
	s, _ := startExact(t)
	root := servertest.Root()
	s.MustSQL(t, root, "CREATE USER 'bo' WITH PASSWORD 'a long password 1'")
	db := open(t, s, func(c *mysql.Config) { c.User, c.Passwd = "bo", "a long password 1" })
	mustExec(t, db, "BEGIN")
	mustExec(t, db, "INSERT INTO notes (id) VALUES (1)")
	s.MustSQL(t, root, "ALTER NAMESPACE chat SET (kalam_locked = 'notes')")
	_, err := db.Exec("COMMIT")
	wantError(t, err, 1213, "40001")

	mustExec(t, db, "BEGIN")
	done := make(chan error, 1)
	go func() { _, err := db.Exec("INSERT INTO notes (id) VALUES (2)"); done <- err }()
	testkit.Eventually(t, "the write to wait", func() bool {
		const waiting = "SELECT 1 FROM system.processes WHERE user_id = 'bo' AND milliseconds > 100"
		return len(done) > 0 || len(s.MustSQL(t, root, waiting)[0].Rows) > 0
	})
	s.MustSQL(t, root, "ALTER TABLE chat.notes ADD COLUMN n INT DEFAULT 7; "+
		"ALTER NAMESPACE chat SET (kalam_locked = '')")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	mustExec(t, db, "INSERT INTO notes (id) VALUES (3)")
	mustExec(t, db, "COMMIT")
	if got := firstRow(t, db, "SELECT GROUP_CONCAT(id, n ORDER BY id) FROM notes")[0]; got != "27,37" {
		t.Errorf("got %s", got)
	}
}
