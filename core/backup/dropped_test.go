package backup_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

// A table whose only recent change is the removal of a group can be restored to just before its DROP.
func TestUntil_tableDroppedAfterGroup(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	now := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	s := start(t, t.TempDir(), engine.Options{Now: now})
	s.run(root, "CREATE NAMESPACE n; CREATE USER TABLE n.t (id INT PRIMARY KEY); CREATE GROUP 'room'")
	member := root
	member.Group = "room"
	s.run(member, "INSERT INTO n.t VALUES (1)")
	s.run(user("alice"), "INSERT INTO n.t VALUES (2)")
	ahead.Add(int64(20 * time.Second)) // the journal is accurate to four seconds
	s.job("BACKUP DATABASE TO STORAGE 'safe'")
	s.run(root, "DROP GROUP 'room'")
	s.awaitCleanup()
	ahead.Add(int64(time.Second))
	moment := now().UTC().Format("2006-01-02 15:04:05.000")
	ahead.Add(int64(time.Second))
	s.run(root, "DROP TABLE n.t")
	s.awaitCleanup()
	s.job("BACKUP DATABASE TO STORAGE 'safe' INCREMENTAL")

	s.job("RESTORE NAMESPACE n AS then FROM STORAGE 'safe' UNTIL '" + moment + "'")
	s.wantRows(user("alice"), "SELECT id FROM then.t", "2")
}

// The pack that is saved for the group must not take the table's other shards for lost.
func TestUntil_groupDroppedAfterATableLeftTheNamespace(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	now := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	s := start(t, t.TempDir(), engine.Options{Now: now, Shards: 4})
	s.run(root, "CREATE NAMESPACE a; CREATE NAMESPACE b; CREATE GROUP 'room'")
	s.job("BACKUP NAMESPACE a TO STORAGE 'safe'")
	s.run(root, "CREATE USER TABLE a.t (id INT PRIMARY KEY)")
	member := root
	member.Group = "room"
	s.run(member, "INSERT INTO a.t VALUES (1)")
	s.run(user("alice"), "INSERT INTO a.t VALUES (2)")
	ahead.Add(int64(time.Second))
	moment := now().UTC().Format("2006-01-02 15:04:05.000")
	ahead.Add(int64(time.Second))
	s.run(root, "ALTER TABLE a.t RENAME TO b.t")
	s.run(root, "DROP GROUP 'room'")
	s.awaitCleanup()
	s.job("BACKUP NAMESPACE a TO STORAGE 'safe' INCREMENTAL")

	s.job("RESTORE NAMESPACE a AS then FROM STORAGE 'safe' UNTIL '" + moment + "'")
	s.wantRows(user("alice"), "SELECT id FROM then.t", "2")
}
