package owner_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestErase_waitsForJobThatNamesUser(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{Shards: 1})
	b.Run(root, "CREATE NAMESPACE c; CREATE TABLE c.t (id INT PRIMARY KEY); CREATE TABLE c.u LIKE c.t")
	for i := range 300 {
		b.Run(engine.Identity{Caller: ident.UserID(fmt.Sprint("u", i)), Role: ident.RoleUser}, "INSERT INTO c.t VALUES (1)")
	}
	b.Run(root, "CREATE SHARED TABLE c.n (i INT); INSERT INTO c.n "+
		"WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 999) SELECT i FROM r")
	b.Run(root, "INSERT INTO c.*.u SELECT * FROM c.*.t WHERE _owner <> '"+leaver+"' AND "+
		"(SELECT SUM((x.i + y.i) % 7) FROM c.n x, c.n y) > 0") // slow for each owner
	begun := b.Run(root, "ERASE USER '"+leaver+"'")
	testkit.Eventually(t, "the erasure to wait or end", func() bool {
		return b.Rows(root, "SELECT COUNT(*) FROM system.jobs WHERE kind = 'erase' AND "+
			"(message LIKE 'waiting for job %' OR status = 'completed')") == "1"
	})
	// The job is running, or about to retry a step that took too long.
	b.Want(root, "1", "SELECT COUNT(*) FROM system.jobs WHERE kind = 'insert' AND finished_at IS NULL")
	b.Run(root, "KILL JOB '"+b.Rows(root, "SELECT job_id FROM system.jobs WHERE kind = 'insert'")+"'")
	b.erased(begun)
	b.Want(root, "1", "SELECT COUNT(*) FROM system.jobs WHERE kind = 'insert' AND parameters LIKE '%erased-%'")
	b.Fails(root, fault.InUse, "DROP TABLE c.t") // the job has not copied it
	b.wantNoLeaver()
}
