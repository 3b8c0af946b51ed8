package main_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestKalam_doctor_retention(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t, "KALAMDB_STORAGE_ENGINE=memory")
	k, root := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword), s.Root()
	for _, sql := range []string{
		"ALTER FLOW system.delete_old_rows PAUSE",
		"CREATE NAMESPACE app",
		"CREATE TABLE app.t (id INT PRIMARY KEY, at DATE, parent INT, FOREIGN KEY (parent) " +
			"REFERENCES app.t (id) ENFORCED) WITH (RETAIN = '1d', RETAIN_BY = 'at')",
		"INSERT INTO app.t VALUES (1, '2020-01-01', NULL), (2, NULL, 1)",
		"RUN FLOW system.delete_old_rows",
	} {
		testkit.Must(t, root, sql)
	}
	testkit.Eventually(t, "the job to fail", func() bool {
		return len(testkit.Must(t, root, "SELECT 1 FROM system.jobs WHERE status = 'failed'").Strings()) == 1
	})
	for _, want := range []string{"the deletion is paused", "1 expire job failed"} {
		k.want(0, want, "", "", "doctor", "--url", s.URL)
	}
}
