package engine_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// A script does not wait for a job before it removes the job's source.
func TestEngine_WriteAllOwnersPrecedesLaterStatements(t *testing.T) {
	t.Parallel()
	const insert = "INSERT INTO app.*.d SELECT _owner, id, n FROM app.*.c;"
	for _, script := range []string{
		insert + "DROP TABLE app.c",
		insert + "TRUNCATE app.c",
		insert + "DELETE FROM app.*.c",
		"UPDATE app.*.c SET n = 7; UPDATE app.*.c SET n = LENGTH(v); ALTER TABLE app.c DROP v;" +
			insert + "ALTER TABLE app.d ADD x INT",
		"CREATE VIEW app.w AS SELECT * FROM app.*.c; INSERT INTO app.*.d SELECT _owner, id, 1 FROM app.w;" +
			"UPDATE app.*.d SET n = (SELECT n FROM app.w WHERE w._owner = d._owner AND w.id = d.id); RENAME TABLE app.c TO e",
	} {
		b := profilesInMemory(t)
		b.withCounters(30, 20)
		b.Run(root, "CREATE TABLE app.d (id INT PRIMARY KEY, n INT)")
		b.Run(root, script)
		if got := b.Rows(root, "SELECT COUNT(*) FROM app.*.d WHERE n = 0"); got != "600" {
			t.Errorf("%s copied %s of 600 rows", script, got)
		}
	}
}

func TestEngine_WriteAllOwnersKeepsItsSourceIfItFails(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	b.withCounters(1, 3001) // the last row fails, after three steps
	b.Fails(root, fault.InUse, "UPDATE app.*.c SET n = id DIV 3000 * 100 + LENGTH(v); ALTER TABLE app.c DROP v")
	// On a busy machine, the ALTER gives up before the job has failed.
	job := b.Rows(root, "SELECT job_id FROM system.jobs WHERE kind = 'update'")
	b.Run(root, "WAIT FOR JOB '"+job+"'")
	b.Want(root, "failed", "SELECT status FROM system.jobs WHERE kind = 'update'")
	b.Fails(root, fault.InUse, "ALTER TABLE app.c DROP v")
	b.Run(root, "KILL JOB '"+job+"'")
	b.Run(root, "ALTER TABLE app.c DROP v")
}

// The INSERT waits for its job, which is queued behind clean-ups that wait for older statements.
func TestEngine_InsertAllOwnersBehindCleanups(t *testing.T) {
	t.Parallel()
	o := engine.Options{Shards: 1}
	o.Jobs.Running = 1
	b := withProfiles(t, t.TempDir(), o)
	b.Run(root, "CREATE NAMESPACE gone; CREATE TABLE app.z (id INT PRIMARY KEY)")
	for i := range 5 {
		b.Run(root, fmt.Sprintf("CREATE TABLE gone.t%d (id INT PRIMARY KEY); INSERT INTO gone.t%[1]d VALUES (1)", i))
	}
	b.Complete("BACKUP NAMESPACE gone TO STORAGE local PATH 'b'")
	b.Run(root, "DROP NAMESPACE gone CASCADE; INSERT INTO app.*.z VALUES ('bob', 1)")
	b.Want(root, "bob", "SELECT _owner FROM app.*.z")
}

func TestMySQLSession_timeZoneOfAllOwners(t *testing.T) {
	t.Parallel()
	b := withProfiles(t, t.TempDir(), engine.Options{})
	b.Run(root, "CREATE TABLE app.z (id INT PRIMARY KEY, at TIMESTAMP)")
	c := connectMySQL(t, b.DB, root)
	for _, sql := range []string{"SET time_zone = '+02:00'",
		"INSERT INTO app.*.z VALUES ('bob', 1, '2026-01-01 12:00:00')"} {
		if _, err := c.send(sql); err != nil {
			t.Fatal(err)
		}
	}
	b.Want(root, "10", "SELECT HOUR(at) FROM app.*.z")
}
