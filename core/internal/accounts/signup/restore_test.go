package signup_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const restoreTable = "RESTORE TABLE app.t FROM STORAGE safe"

// openWithDroppedTable has a backup with a row of ghost, whose id is now free.
func openWithDroppedTable(t *testing.T) *world {
	w := open(t, t.TempDir(), nil)
	w.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"');"+
		"CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	w.Run(user("ghost"), "INSERT INTO app.t VALUES (1)")
	w.complete("BACKUP DATABASE TO STORAGE safe")
	w.Run(root, "DROP TABLE app.t")
	testkit.Eventually(t, "the removal of the rows", func() bool { return len(w.DB.Backups().Catalog.Snapshot().All()) == 0 })
	return w
}

func TestService_SignUpThatARestoreOvertakes(t *testing.T) {
	t.Parallel()
	w := openWithDroppedTable(t)
	w.DB.Signup().AroundNextWrite(func() { w.complete(restoreTable) }, func() {})
	w.want(fault.AlreadyExists, w.signUp("ghost", ""))
}

func TestService_SignUpWithoutAnAuditEntryStopsARestore(t *testing.T) {
	t.Parallel()
	w := openWithDroppedTable(t)
	var job string
	w.DB.Signup().AroundNextWrite(func() {}, func() {
		started := w.Run(root, restoreTable).Rows[0]
		job = w.Rows(root, "WAIT FOR JOB '"+started[len(started)-1].Str()+"'")
	})
	w.want("", w.signUp("ghost", ""))
	if !strings.Contains(job, "user ghost signed up") {
		t.Error(job)
	}
}
