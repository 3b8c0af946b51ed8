package cluster_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// These tests have a single server of release 0.4 make data that no later release can make.

func startServer(t *testing.T, binary, dir string) (root *blackbox.Client, kill func()) {
	t.Helper()
	p, err := blackbox.Start(t.Context(), blackbox.Options{Binary: binary, DataDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return &blackbox.Client{URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}, p.Kill
}

// completeJob runs a statement that starts a job, and waits until that has completed.
func completeJob(t *testing.T, root *blackbox.Client, sql string) {
	t.Helper()
	testkit.Must(t, root, sql)
	testkit.Eventually(t, sql+" has completed", func() bool {
		return len(testkit.Must(t, root, "SELECT job_id FROM system.jobs WHERE status <> 'completed'").Strings()) == 0
	})
}

// Release 0.4 let conversions guess.
func TestOldRelease_storedExpressions(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	root, stop := startServer(t, oldRelease(t), dir)
	testkit.Must(t, root, `CREATE NAMESPACE app; CREATE USER 'ann';
		CREATE TABLE app.t (id INT PRIMARY KEY, s TEXT, n INT AS (CAST(s AS SIGNED)), a TEXT AS (CONVERT(s USING ascii)), sound INT AS (id + 1),
			INDEX by_day ((CAST(s AS DATE))), CONSTRAINT piped CHECK (s LIKE '%' || 'x'), CONSTRAINT sound CHECK (id > 0));
		CREATE POLICY own ON app.t CHECK (s LIKE '%' || CURRENT_USER()); INSERT INTO app.t (id, s) VALUES (1, '7é');
		CREATE VIEW app.v AS SELECT s || 'x' AS s FROM app.t; CREATE PROCEDURE app.p() DO (SELECT s || 'x' FROM t);
		CREATE FLOW app.f ON RUN DO (UPDATE t SET s = s || 'x'); CREATE FLOW app.g ON DELETE OF app.t WHEN OLD.s || 'x' DO (SELECT 1)`)
	stop()

	root, _ = startServer(t, testkit.Binary(t, "kalamdb-server"), dir)
	testkit.Must(t, root, "ALTER TABLE app.t MODIFY n INT AS (CAST(s AS SIGNED)) COMMENT 'same'; INSERT INTO app.t (id, s) VALUES (2, '7é')")
	testkit.WantRows(t, root, "SELECT GROUP_CONCAT(n, ' ', a) FROM app.t WHERE CAST(s AS DATE) IS NULL", []string{"7 7é,7 7é"})
	testkit.WantRows(t, root, "SELECT GROUP_CONCAT(kind, ' ', name, IF(fails, '!', '') ORDER BY kind, name) FROM system.upgrade_warnings",
		[]string{"check app.t.piped,column app.t.a,column app.t.n,flow app.f!,flow app.g!,index app.t.by_day," +
			"policy app.t.own!,procedure app.p!,view app.v"})
	testkit.WantCode(t, root, "DELETE FROM app.t WHERE CAST(s AS DATE) IS NULL", "TYPE_MISMATCH")
	testkit.WantCode(t, root, "EXECUTE AS USER 'ann' (INSERT INTO app.t (id, s) VALUES (1, 'bob'))", "TYPE_MISMATCH")
}

// A chain of backups from release 0.4 can't hold history, so it is closed and another one begins.
func TestOldRelease_backupsStartOver(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"INCREMENTAL", "CONTINUOUS"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			safe, dir, current := t.TempDir(), filepath.Join(t.TempDir(), "data"), testkit.Binary(t, "kalamdb-server")
			storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + safe + "')"
			backUp := "BACKUP DATABASE TO STORAGE safe " + kind
			root, stop := startServer(t, oldRelease(t), dir)
			testkit.Must(t, root, storage+"; CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
			completeJob(t, root, backUp)
			testkit.Must(t, root, "INSERT INTO app.t VALUES (1)")
			before := pastMoment(t, root)
			stop()

			root, stop = startServer(t, current, dir)
			for _, id := range []string{"2", "3"} {
				testkit.Must(t, root, "INSERT INTO app.t VALUES ("+id+")")
				moment := pastMoment(t, root)
				if kind == "INCREMENTAL" {
					completeJob(t, root, backUp)
				}
				testkit.Eventually(t, "a backup has row "+id, func() bool {
					return len(testkit.Must(t, root, "SELECT id FROM system.backups WHERE reaches >= '"+moment+"'").Strings()) > 0
				})
			}
			var full []string
			testkit.Eventually(t, "there is another full backup", func() bool {
				full, _ = filepath.Glob(safe + "/backups/" + strings.Repeat("?", 26) + ".backup")
				return len(full) > 1
			})
			if stop(); len(full) != 2 {
				t.Errorf("the full backups are %v; want two", full)
			}
			for until, want := range map[string]string{"": "1,2,3", " UNTIL '" + before + "'": "1"} {
				other, _ := startServer(t, current, filepath.Join(t.TempDir(), "data"))
				testkit.Must(t, other, storage)
				completeJob(t, other, "RESTORE DATABASE FROM STORAGE safe"+until)
				testkit.WantRows(t, other, "SELECT GROUP_CONCAT(id ORDER BY id) FROM app.t", []string{want})
			}
		})
	}
}

// pastMoment returns a time after all earlier writes and before all later ones.
func pastMoment(t *testing.T, root *blackbox.Client) string {
	t.Helper()
	moment := testkit.Must(t, root, "SELECT NOW(6) + INTERVAL 2000 MICROSECOND").Strings()[0][0]
	testkit.Eventually(t, "the moment has passed", func() bool {
		return len(testkit.Must(t, root, "SELECT 1 WHERE NOW(6) - INTERVAL 2000 MICROSECOND > '"+moment+"'").Strings()) > 0
	})
	return moment
}
