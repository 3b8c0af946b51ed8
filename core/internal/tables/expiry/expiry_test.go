package expiry_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

var root, alice, bob = enginetest.Root, enginetest.Alice, enginetest.Bob

const retain = " (RETAIN = '30d', RETAIN_BY = 'at')"

// server is a database in which rows expire only when a test asks for it.
type server struct {
	*enginetest.Fixture
	move func(time.Duration)
}

// start opens a server whose rows from before noon on June 1 are older than 30 days.
func start(t *testing.T) *server {
	t.Helper()
	t.Parallel()
	now, move := enginetest.Clock(time.Date(2030, 7, 1, 12, 0, 0, 0, time.UTC))
	s := &server{enginetest.New(t, t.TempDir(), engine.Options{Shards: 2, Now: now,
		MemoryLimits: engine.MemoryLimits{Total: 64 << 20}}), move}
	s.Run(root, "CREATE NAMESPACE app; ALTER FLOW system.delete_old_rows PAUSE")
	return s
}

// expire starts the jobs that are due, and waits until there are so many in all, and all have ended.
func (s *server) expire(jobs int) {
	s.T.Helper()
	s.Run(root, "RUN FLOW system.delete_old_rows")
	testkit.Eventually(s.T, "the jobs to end", func() bool {
		return s.Rows(root, "SELECT COUNT(*), COUNT(finished_at) FROM system.jobs WHERE kind = 'expire'") ==
			fmt.Sprint(jobs, jobs)
	})
}

func (s *server) failures() string {
	return s.Rows(root, "SELECT error FROM system.jobs WHERE kind = 'expire' AND status <> 'completed'")
}

func TestRetain_definition(t *testing.T) {
	s := start(t)
	const columns = " TABLE app.t (id INT PRIMARY KEY, at DATETIME, day DATE) WITH "
	for _, options := range []string{"RETAIN = '1d'", "RETAIN_BY = 'at'", "RETAIN = 90, RETAIN_BY = 'at'",
		"RETAIN = '6M', RETAIN_BY = 'at'", "RETAIN = '0s', RETAIN_BY = 'at'", "RETAIN = '1d', RETAIN_BY = 'id'",
		"RETAIN = '1d', RETAIN_BY = 'at', TYPE = 'STREAM', TTL = '1h'"} {
		s.Fails(root, fault.InvalidParameter, "CREATE"+columns+"("+options+")")
	}
	s.Fails(root, fault.ColumnNotFound, "CREATE"+columns+"(RETAIN = '1d', RETAIN_BY = 'other')")
	s.Run(root, "CREATE"+columns+retain)
	s.Fails(root, fault.Unsupported, "ALTER TABLE app.t DROP COLUMN at")
	s.Fails(root, fault.InvalidParameter, "ALTER TABLE app.t MODIFY at TEXT")
	shown := s.Run(root, "SHOW CREATE TABLE app.t").Rows[0]
	for _, step := range [][2]string{
		{"DROP TABLE app.t; " + shown[len(shown)-1].Str(), "30d at"},
		{"CREATE TABLE app.u LIKE app.t; DROP TABLE app.t; RENAME TABLE app.u TO app.t", "30d at"},
		{"TRUNCATE app.t; ALTER TABLE app.t MODIFY at DATE", "30d at"},
		{"ALTER TABLE app.t RENAME COLUMN at TO sent", "30d sent"},
		{"ALTER TABLE app.t SET (RETAIN = '12h')", "12h sent"},
		{"ALTER TABLE app.t SET (RETAIN_BY = 'day'), DROP COLUMN sent", "12h day"},
		{"ALTER TABLE app.t SET (RETAIN = 'none')", ""},
	} {
		s.Run(root, step[0])
		s.Want(root, step[1], "SELECT CONCAT_WS(' ', retain, retain_by) FROM system.tables WHERE name = 't'")
	}
}

func TestRetain_allOwnersHotAndCold(t *testing.T) {
	s := start(t)
	s.Run(root, "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'bob'")
	s.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, at TIMESTAMP, who TEXT, INDEX (at)) AUTHOR 'who' WITH"+retain)
	s.Run(root, "CREATE SHARED TABLE app.s (id INT, at DATE) WITH"+retain)
	s.Run(root, "REVOKE DELETE ON app.t FROM user")
	for _, first := range []int{0, 1000} {
		rows := fmt.Sprintf(" (id, at) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 600) "+
			"SELECT i + %d, CASE i WHEN 1 THEN NULL WHEN 300 THEN '2030-06-01 12:00:00' ELSE '2030-05-31' END FROM n", first)
		s.Run(alice, "INSERT INTO app.t"+rows)
		s.Run(bob, "INSERT INTO app.room.t"+rows)
		s.Run(root, "INSERT INTO app.t"+rows+"; INSERT INTO app.s"+
			strings.NewReplacer("06-01 12:00:00", "05-31", "05-31", "05-30").Replace(rows)) // for the zone margin
		if first == 0 {
			s.Complete("FLUSH TABLE app.t")
			s.Complete("FLUSH TABLE app.s")
		}
	}
	const left = "SELECT (SELECT COUNT(*) FROM app.*.t), (SELECT COUNT(*) FROM app.s)"
	s.expire(2)
	s.Want(root, "12 4", left)
	s.move(24 * time.Hour)
	s.expire(4)
	s.Want(root, "6 2", left)
	s.Sound("app.t")

	s.Close() // the next run is not due after a restart, but after a change of the option
	s.Open()
	s.Run(root, "ALTER TABLE app.t SET (RETAIN = '29d')")
	s.expire(5)
	s.Run(root, "ALTER TABLE app.t SET (RETAIN = 'none'); INSERT INTO app.t (id, at) VALUES (5000, '2020-01-01')")
	s.Run(root, "ALTER TABLE app.t SET (RETAIN = '29d', RETAIN_BY = 'at')")
	s.expire(6)
	s.Want(root, "6 2", left)
	if failed := s.failures(); failed != "" {
		t.Error(failed)
	}
}

func TestRetain_continuesAfterTheClockWasAhead(t *testing.T) {
	s := start(t)
	s.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, at DATETIME) WITH"+retain)
	s.move(40 * 24 * time.Hour)
	s.expire(1)
	s.move(-40 * 24 * time.Hour)
	s.Run(alice, "INSERT INTO app.t VALUES (1, '2020-01-01'), (2, NOW())")
	s.expire(2)
	s.Want(alice, "2", "SELECT id FROM app.t")
}

func TestRetain_everyKindOfKey(t *testing.T) {
	s := start(t)
	keys := [][2]string{{"BIGINT UNSIGNED", "18446744073709551615"}, {"DECIMAL(30, 2)", "1234567890123456789012.25"},
		{"VARBINARY(9)", "x'00ff'"}, {"UUID", "UUID_V7()"}, {"ENUM('b', 'a')", "'a'"}, {"BOOLEAN", "TRUE"},
		{"TIME", "'-01:02:03'"}, {"DATETIME(3)", "'2020-01-01 00:00:00.123'"},
		{"VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED", "'Éa'"}}
	for i, key := range keys {
		s.Run(root, fmt.Sprintf("CREATE TABLE app.t%d (k %s, at DATETIME, PRIMARY KEY (k, at)) WITH"+retain, i, key[0]))
		s.Run(alice, fmt.Sprintf("INSERT INTO app.t%d VALUES (%s, '2020-01-01'), (%[2]s, '2021-01-01'), (%[2]s, NOW())", i, key[1]))
	}
	s.expire(len(keys))
	for i := range keys {
		s.Want(alice, "2030", fmt.Sprint("SELECT YEAR(at) FROM app.t", i))
	}
}

func TestRetain_foreignKeys(t *testing.T) {
	s := start(t)
	s.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, at DATE DEFAULT '2020-01-01') WITH"+retain)
	for name, action := range map[string]string{"follows": "CASCADE", "holds": "RESTRICT"} {
		s.Run(root, "CREATE TABLE app."+name+" (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES app.t (id) "+
			"ON DELETE "+action+" ENFORCED)")
	}
	for _, user := range []engine.Identity{alice, bob} {
		s.Run(user, "INSERT INTO app.t (id) VALUES (1), (2), (3); INSERT INTO app.follows VALUES (1), (2), (3)")
	}
	s.Run(alice, "INSERT INTO app.holds VALUES (2)")
	s.expire(1)
	s.Want(root, "alice 2", "SELECT _owner, id FROM app.*.t UNION SELECT _owner, id FROM app.*.follows")
	if failed := s.failures(); !strings.Contains(failed, "alice") || !strings.Contains(failed, "holds") {
		t.Errorf("the job's error is %q", failed)
	}
	s.Run(alice, "DELETE FROM app.holds")
	s.move(time.Hour)
	s.expire(2)
	s.Want(root, "0", "SELECT COUNT(*) FROM app.*.t")
}

func TestRetain_waitsForMigration(t *testing.T) {
	s := start(t)
	s.Run(root, "CREATE TABLE app.t (at DATE) WITH"+retain+"; INSERT INTO app.t VALUES ('2020-01-01')")
	s.Run(root, "ALTER NAMESPACE app SET (kalam_locked = 'other,t')")
	s.expire(1)
	s.Want(root, "1", "SELECT COUNT(*) FROM app.t")
	s.Run(root, "ALTER NAMESPACE app SET (kalam_locked = '')")
	s.move(time.Hour)
	s.expire(2)
	s.Want(root, "0", "SELECT COUNT(*) FROM app.t")
}

func TestRetain_restore(t *testing.T) {
	s := start(t)
	s.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	s.Run(root, "CREATE TABLE app.t (at DATE) WITH"+retain+"; INSERT INTO app.t VALUES ('2020-01-01')")
	s.Complete("BACKUP NAMESPACE app TO STORAGE safe")
	if message := s.Complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe"); !strings.Contains(message, "RETAIN") {
		t.Errorf("the restore does not mention RETAIN: %s", message)
	}
	s.Want(root, "1", "SELECT COUNT(*) FROM copy.t")
	s.expire(2)
	s.Want(root, "0", "SELECT COUNT(*) FROM copy.t")
}

func TestUpkeep_moreThanTheMemoryBudget_system(t *testing.T) {
	s := start(t)
	s.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, at DATE, v LONGTEXT, private TEXT) WITH"+retain)
	for i := range 300 { // 150 MB
		s.Run(alice, "INSERT INTO app.t VALUES ($1, '2020-01-01', REPEAT('x', 500000), 'private')", i)
		if i == 150 {
			s.Complete("FLUSH TABLE app.t")
		}
	}
	s.Run(root, "ALTER TABLE app.t DROP COLUMN private")
	if message := s.Complete("COMPACT TABLE app.t"); !strings.HasSuffix(message, " 300 rows written") {
		t.Errorf("the compaction reports: %s", message)
	}
	s.Fails(alice, fault.RateLimitExceeded, "DELETE FROM app.t")
	s.expire(1)
	s.Want(alice, "0", "SELECT COUNT(*) FROM app.t")
}
