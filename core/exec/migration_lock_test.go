package exec_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
)

const (
	lockT   = "ALTER NAMESPACE chat SET (kalam_locked = 't')"
	unlockT = "ALTER NAMESPACE chat SET (kalam_locked = '')"
)

func newLockFixture(t *testing.T, o engine.Options) *enginetest.Fixture {
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), o)
	f.Run(enginetest.Root, "CREATE NAMESPACE chat; "+
		"CREATE TABLE chat.t (id INT PRIMARY KEY, v TEXT) WITH (HISTORY = '1d')")
	return f
}

func TestMigrationLock_leftBehind(t *testing.T) {
	now, move := enginetest.Clock(time.Now())
	f, root := newLockFixture(t, engine.Options{Now: now, Shards: 2}), enginetest.Root
	f.Run(root, "CREATE STREAM TABLE chat.s (id INT PRIMARY KEY) WITH (TTL = '1h'); "+
		"CREATE USER 'alice' WITH PASSWORD 'a long password 1'")
	f.Run(enginetest.Alice, "INSERT INTO chat.t VALUES (1, 'a')")
	f.Run(root, "ALTER NAMESPACE chat SET (kalam_locked = 'S, t')")
	move(migrationlock.MaxAge + time.Second)
	f.Close()
	f.Open()
	began := time.Now()
	for _, sql := range []string{"INSERT INTO chat.s VALUES (1)", "UPDATE chat.*.t SET v = 'b'",
		"EXECUTE AS USER 'alice' (DELETE FROM chat.t)"} {
		err := f.Fails(enginetest.Service, fault.TransactionConflict, sql)
		if !migrationlock.Refused(err) {
			t.Errorf("%s: %v", sql, err)
		}
	}
	if took := time.Since(began); took >= migrationlock.Wait() {
		t.Errorf("the writes waited for %s", took)
	}
	f.Complete("ERASE USER 'alice'")
	f.Want(root, "0", "SELECT COUNT(*) FROM chat.*.t")

	const young = "SELECT locked_at > NOW() - INTERVAL 1 SECOND FROM system.namespaces WHERE name = 'chat'"
	f.Run(root, "ALTER NAMESPACE chat SET (team = 'a')")
	f.Want(root, "false", young)
	f.Run(root, lockT)
	f.Want(root, "true", young)
}

func TestMigrationLock_shortTimeout(t *testing.T) {
	var o engine.Options
	o.Limits.StatementTimeout = 4 * time.Second
	f := newLockFixture(t, o)
	f.Run(enginetest.Root, lockT)
	f.Fails(enginetest.Alice, fault.TransactionConflict, "INSERT INTO chat.t VALUES (1, 'a')")
}

// Rows that were written between locks have versions that the definition does not list.
func TestMigrationLock_versions(t *testing.T) {
	f, root, alice := newLockFixture(t, engine.Options{Shards: 2}), enginetest.Root, enginetest.Alice
	f.Run(root, fmt.Sprintf("CREATE STORAGE safe TYPE filesystem WITH (uri = '%s')", t.TempDir()))
	versions := func(table string, want int) {
		t.Helper()
		if n := len(f.Run(root, "DESCRIBE "+table+" HISTORY").Rows); n != want {
			t.Errorf("%s lists %d versions, want %d", table, n, want)
		}
	}
	for id := 1; id <= 4; id++ {
		f.Run(alice, "INSERT INTO chat.t (id, v) VALUES ($1, 'a')", id)
		f.Run(root, lockT+";"+unlockT)
		f.Run(alice, "UPDATE chat.t SET v = CONCAT(v, 'b') WHERE id = 1")
		if id == 2 {
			f.MoveRows("t", "alice", false)
			f.Run(root, "ALTER TABLE chat.t ADD COLUMN n INT DEFAULT 7")
		}
		f.Complete("BACKUP NAMESPACE chat TO STORAGE safe" + strings.Repeat(" INCREMENTAL", min(id-1, 1)))
	}
	const rows = "1 abbbb 7\n2 a 7\n3 a 7\n4 a 7"
	f.Want(alice, rows, "SELECT * FROM chat.t")
	if n := len(f.Run(alice, "SHOW CHANGES FROM chat.t").Rows); n < 4 {
		t.Errorf("the history has %d changes", n)
	}
	versions("chat.t", 2)
	f.Sound("chat.t")
	f.Complete("RESTORE NAMESPACE chat AS copy FROM STORAGE safe")
	f.Want(alice, rows, "SELECT * FROM copy.t")

	// Release 0.5 needs an entry for each version.
	f.Close()
	if err := enginetest.SetBarrier(f.Dir, upgrade.Minimum); err != nil {
		t.Fatal(err)
	}
	f.Open()
	f.Complete("RESTORE NAMESPACE chat AS older FROM STORAGE safe")
	f.Run(root, "ALTER NAMESPACE older SET (kalam_locked = 't')")
	versions("older.t", 7)
	f.Want(alice, rows, "SELECT * FROM older.t")
}
