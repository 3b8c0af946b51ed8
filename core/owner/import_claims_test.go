package owner_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestImport_doesNotShedAClaim(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{Shards: 1})
	b.Run(root, `CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY);
		CREATE POLICY welcome ON a.t FOR INSERT CHECK (TOKEN_CLAIM('banned') IS NULL)`)
	ana := asUser("ana")
	b.Run(ana, "INSERT INTO a.t VALUES (1)")
	export := b.Run(ana, "EXPORT USER DATA").Rows[0]
	b.Run(root, "WAIT FOR JOB $1", export[len(export)-1].Str())
	b.Run(ana, "DELETE FROM a.t")

	ana.Claims = `{"banned":true}`
	b.Fails(ana, fault.PermissionDenied, "INSERT INTO a.t VALUES (1)")
	runImport := func() string {
		job := b.Run(ana, "IMPORT USER DATA FROM '"+export[0].Str()+"' AS 'ana'").Rows[0]
		return b.Rows(root, "WAIT FOR JOB $1", job[len(job)-1].Str())
	}
	if job := runImport(); !strings.Contains(job, "TOKEN_CLAIM needs") {
		t.Errorf("the job is %s", job)
	}
	b.Want(ana, "0", "SELECT COUNT(*) FROM a.t")
	b.Run(root, "DROP POLICY welcome ON a.t")
	runImport()
	b.Want(ana, "1", "SELECT COUNT(*) FROM a.t")
}
