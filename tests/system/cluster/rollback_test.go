package cluster_test

import (
	"path/filepath"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestRollback moves a single server between this release and the former one.
func TestRollback(t *testing.T) {
	t.Parallel()
	former, current := releases(t)
	dir := filepath.Join(t.TempDir(), "data")
	run := upgradeAndRollBack(t, dir)
	run(current, "ALTER TABLE app.t SET (RETAIN = '90d', RETAIN_BY = 'at'); ALTER TABLE app.t SET (HISTORY = '1d')", "2")
	run(former, "INSERT INTO app.t VALUES (3, 3, NOW())", "3")
	run(current, "CHECK TABLE app.t; CLUSTER UPGRADE", "3")

	p, err := blackbox.Start(t.Context(), blackbox.Options{Binary: former, DataDir: dir})
	if err == nil {
		p.Kill()
	}
	wantRefusal(t, err, "command format")
	run(current, "CHECK TABLE app.t", "3")
}

// TestUpgrade_storedExpressions needs 0.4 as the former release, which let conversions guess.
func TestUpgrade_storedExpressions(t *testing.T) {
	t.Parallel()
	former, current := releases(t)
	dir := filepath.Join(t.TempDir(), "data")
	start := func(binary string) (*blackbox.Client, func()) {
		p, err := blackbox.Start(t.Context(), blackbox.Options{Binary: binary, DataDir: dir})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		return &blackbox.Client{URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}, p.Kill
	}
	root, stop := start(former)
	testkit.Must(t, root, `CREATE NAMESPACE app; CREATE USER 'ann';
		CREATE TABLE app.t (id INT PRIMARY KEY, s TEXT, n INT AS (CAST(s AS SIGNED)), a TEXT AS (CONVERT(s USING ascii)), sound INT AS (id + 1),
			INDEX by_day ((CAST(s AS DATE))), CONSTRAINT piped CHECK (s LIKE '%' || 'x'), CONSTRAINT sound CHECK (id > 0));
		CREATE POLICY own ON app.t CHECK (s LIKE '%' || CURRENT_USER()); INSERT INTO app.t (id, s) VALUES (1, '7é');
		CREATE VIEW app.v AS SELECT s || 'x' AS s FROM app.t; CREATE PROCEDURE app.p() DO (SELECT s || 'x' FROM t);
		CREATE FLOW app.f ON RUN DO (UPDATE t SET s = s || 'x'); CREATE FLOW app.g ON DELETE OF app.t WHEN OLD.s || 'x' DO (SELECT 1)`)
	stop()

	root, _ = start(current)
	testkit.Must(t, root, "ALTER TABLE app.t MODIFY n INT AS (CAST(s AS SIGNED)) COMMENT 'same'; INSERT INTO app.t (id, s) VALUES (2, '7é')")
	testkit.WantRows(t, root, "SELECT GROUP_CONCAT(n, ' ', a) FROM app.t WHERE CAST(s AS DATE) IS NULL", []string{"7 7é,7 7é"})
	testkit.WantRows(t, root, "SELECT GROUP_CONCAT(kind, ' ', name, IF(fails, '!', '') ORDER BY kind, name) FROM system.upgrade_warnings",
		[]string{"check app.t.piped,column app.t.a,column app.t.n,flow app.f!,flow app.g!,index app.t.by_day," +
			"policy app.t.own!,procedure app.p!,view app.v"})
	testkit.WantCode(t, root, "DELETE FROM app.t WHERE CAST(s AS DATE) IS NULL", "TYPE_MISMATCH")
	testkit.WantCode(t, root, "EXECUTE AS USER 'ann' (INSERT INTO app.t (id, s) VALUES (1, 'bob'))", "TYPE_MISMATCH")
}

// upgradeAndRollBack writes two rows with the two releases in turn. It returns a function that
// starts a server on dir, runs SQL, and compares the number of rows.
func upgradeAndRollBack(t *testing.T, dir string) func(binary, sql, wantRows string) {
	former, current := releases(t)
	run := func(binary, sql, wantRows string) {
		t.Helper()
		p, err := blackbox.Start(t.Context(), blackbox.Options{Binary: binary, DataDir: dir})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Kill()
		root := &blackbox.Client{URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)}
		testkit.Must(t, root, sql)
		testkit.WantRows(t, root, "SELECT COUNT(*) FROM app.t WHERE n > 0", []string{wantRows})
	}
	run(former, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, n INT, at TIMESTAMP, CHECK (n > 0))", "0")
	run(current, "CREATE UNIQUE INDEX x ON app.t (n); INSERT INTO app.t VALUES (1, 1, NOW())", "1")
	run(former, "INSERT INTO app.t VALUES (2, 2, NOW())", "2")
	return run
}
