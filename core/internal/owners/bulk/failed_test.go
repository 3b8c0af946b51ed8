package bulk_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func TestJobs_failureProtectsSources(t *testing.T) {
	root, f := enginetest.Root, enginetest.New(t, t.TempDir(), engine.Options{Shards: 2})
	f.Run(root, `CREATE NAMESPACE app; USE app; CREATE TABLE parent (id INT PRIMARY KEY, at DATE);
		CREATE TABLE a (id INT PRIMARY KEY, n INT, m INT, spare INT, CONSTRAINT small CHECK (m < 5),
			FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE ENFORCED);
		CREATE TABLE b (id INT PRIMARY KEY, n TINYINT)`)
	f.Run(enginetest.Alice, "INSERT INTO app.parent (id) VALUES (1); INSERT INTO app.a (id, n) VALUES (1, 900)")
	fail := func(sql string) string {
		t.Helper()
		id := f.Run(root, sql).Rows[0][0].Str()
		f.Run(root, "WAIT FOR JOB '"+id+"'")
		f.Want(root, "failed", "SELECT status FROM system.jobs WHERE job_id = '"+id+"'")
		return id
	}
	refused := func(statements string) {
		t.Helper()
		for sql := range strings.SplitSeq(statements, ";") {
			f.Fails(root, fault.InUse, sql)
		}
	}

	afterCondition := fail("INSERT INTO app.*.b SELECT _owner, (SELECT 1 FROM DUAL WHERE TRUE), n FROM app.*.a")
	refused("UPDATE app.*.a SET n = 0")
	f.Run(root, "KILL JOB '"+afterCondition+"'")

	const insert = "INSERT INTO app.*.b SELECT _owner, id, n FROM app.*.a"
	fail(insert)
	refused(`DROP TABLE app.a; TRUNCATE app.a; ALTER TABLE app.a DROP n; DELETE FROM app.*.a;
		UPDATE app.*.a SET n = 0; REPLACE INTO app.*.a (_owner, id) VALUES ('alice', 1);
		DELETE FROM app.*.parent; ALTER TABLE app.parent SET (RETAIN = '1d', RETAIN_BY = 'at')`)
	f.Complete("UPDATE app.*.a SET spare = n")
	f.Run(root, "ALTER TABLE app.a DROP spare; ALTER TABLE app.b MODIFY n TEXT; ALTER TABLE app.a MODIFY n DECIMAL(9)")
	f.Complete(insert + " WHERE id > 1")
	f.Close()
	f.Open()
	f.Run(root, "RENAME TABLE app.a TO app.old; ALTER TABLE app.old RENAME COLUMN n TO k")
	refused("DROP TABLE app.old; ALTER TABLE app.old DROP k")
	f.Complete("INSERT INTO app.*.b SELECT _owner, id, k FROM app.*.old")
	f.Complete("UPDATE app.*.old SET k = 7")

	id := fail("UPDATE app.*.old SET m = k")
	f.Complete("UPDATE app.*.old SET m = 0")
	refused("ALTER TABLE app.old DROP k; UPDATE app.*.old SET k = NULL")
	f.Run(root, "KILL JOB '"+id+"'; ALTER TABLE app.old DROP k")

	fail("UPDATE app.*.old SET m = m + 9 WHERE m = 0") // it moves nothing
	f.Run(root, "ALTER TABLE app.old DROP CHECK small; ALTER TABLE app.old DROP m")
	fail("INSERT INTO app.*.b SELECT _owner, id, 1 FROM app.*.old")
	f.Run(root, "DROP NAMESPACE app CASCADE")
}

func TestJobs_failureStopsQueuedOverwrite(t *testing.T) {
	root, f := enginetest.Root, enginetest.New(t, t.TempDir(), engine.Options{Shards: 2})
	f.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.a (id INT PRIMARY KEY, n INT, m TINYINT)")
	f.Run(enginetest.Alice, "INSERT INTO app.a (id, n) WITH RECURSIVE s (i) AS "+
		"(SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 900) SELECT i, i DIV 900 * 900 FROM s")
	f.Run(root, "UPDATE app.*.a SET m = n + LENGTH(MD5(REPEAT(id, 20000)))") // slow, and fails last
	res, err := f.DB.Query(t.Context(), root, "UPDATE app.*.a SET n = NULL")
	if err == nil {
		f.Run(root, "WAIT FOR JOB '"+res.Rows[0][0].Str()+"'")
	} else if !fault.Is(err, fault.InUse) { // the first job may have ended already
		t.Fatal(err)
	}
	f.Want(enginetest.Alice, "900", "SELECT COUNT(n) FROM app.a")
}

// failedCopy returns a database in which a job has failed to copy from app.a and app.shared.
func failedCopy(t *testing.T, o engine.Options) *enginetest.Fixture {
	o.Storage = engine.Memory
	f := enginetest.New(t, "", o)
	f.Run(enginetest.Root, `CREATE NAMESPACE app; USE app; CREATE TABLE parent (id INT PRIMARY KEY, code INT UNIQUE);
		CREATE TABLE a (id INT PRIMARY KEY, n DECIMAL(9,2), at DATETIME, code INT,
			FOREIGN KEY (code) REFERENCES parent (code) ON UPDATE SET NULL ENFORCED);
		CREATE TABLE b (id INT PRIMARY KEY, n TINYINT, at DATETIME, code INT);
		CREATE SHARED TABLE shared (k INT PRIMARY KEY); INSERT INTO shared VALUES (1), (2)`)
	f.Run(enginetest.Alice, "INSERT INTO app.a (id, n) VALUES (1, 900.25)")
	f.RunJob(copyRows, "failed")
	return f
}

const copyRows = "INSERT INTO app.*.b SELECT _owner, k, n, at, code FROM app.*.a JOIN app.shared ON k = id"

func TestJobs_failureStopsIndirectLosses(t *testing.T) {
	for _, sql := range []string{
		"ALTER TABLE app.a MODIFY n INT", "ALTER TABLE app.a CHANGE n m DECIMAL(9,1)",
		"ALTER TABLE app.a MODIFY at DATETIME(0)", "UPDATE app.*.parent SET code = 1", "DELETE FROM app.shared",
	} {
		t.Run(sql, func(t *testing.T) {
			f := failedCopy(t, engine.Options{})
			f.Run(enginetest.Root, "ALTER TABLE app.a MODIFY n DECIMAL(12,3); DELETE FROM app.shared WHERE k = 2")
			f.Fails(enginetest.Root, fault.InUse, sql)
			f.Run(enginetest.Root, "DROP TABLE app.b; "+sql)
		})
	}
}

func TestJobs_failureOutlastsRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o engine.Options
		o.Jobs.Retention = time.Minute
		root, f := enginetest.Root, failedCopy(t, o)
		f.RunJob(copyRows, "failed")
		const count = "SELECT COUNT(*) FROM system.jobs WHERE status = 'failed'"
		<-time.After(25 * time.Minute)
		f.Want(root, "1", count)
		f.Fails(root, fault.InUse, "DROP TABLE app.a")
		f.Run(root, "ALTER TABLE app.b MODIFY n INT")
		f.Complete(copyRows)
		<-time.After(25 * time.Minute)
		f.Want(root, "0", count)
	})
}
