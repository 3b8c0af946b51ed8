package crash_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestRestoreUser kills the server when a restore that needs several commands has written its
// first. The next process writes the rest.
func TestRestoreUser(t *testing.T) {
	t.Parallel()
	const rows, size = 100, 500_000
	s := testkit.Start(t)
	root := s.Root()
	testkit.Must(t, root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	testkit.Must(t, root, "CREATE NAMESPACE a")
	testkit.Must(t, root, "CREATE TABLE a.t (id INT PRIMARY KEY, body TEXT, n INT, UNIQUE INDEX one (n))")
	for i := range rows {
		testkit.Must(t, root, fmt.Sprintf("INSERT INTO a.ann.t VALUES (%d, REPEAT('x', %d), %[1]d)", i, size))
	}
	waitFor(t, root, "BACKUP DATABASE TO STORAGE safe")
	for i := range rows {
		testkit.Must(t, root, fmt.Sprintf("UPDATE a.ann.t SET body = '', n = -1 - n WHERE id = %d", i))
	}
	one := func(sql string) string { return testkit.Must(t, root, sql).Strings()[0][0] }
	testkit.Must(t, root, "RESTORE USER 'ann' FROM STORAGE safe")
	testkit.Eventually(t, "the restore to write", func() bool {
		return one("SELECT COUNT(*) FROM a.ann.t WHERE n = -1") == "0"
	})
	s.CrashAndRestart(t)
	root = s.Root()
	testkit.Eventually(t, "the restore to complete", func() bool {
		return one("SELECT status FROM system.jobs WHERE kind = 'restore'") == "completed"
	})
	got := one(fmt.Sprintf("SELECT COUNT(*) FROM a.ann.t WHERE n = id AND LENGTH(body) = %d", size))
	if got != fmt.Sprint(rows) {
		t.Errorf("%s of %d rows are restored", got, rows)
	}
}
