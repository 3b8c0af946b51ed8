package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestRollback moves a single server between this release and the former one.
func TestRollback(t *testing.T) {
	t.Parallel()
	former, current := os.Getenv(formerServer), testkit.Binary(t, "kalamdb-server")
	if former == "" {
		t.Skipf("run make rolling, or set %s to a kalamdb-server of the former release", formerServer)
	}
	dir := filepath.Join(t.TempDir(), "data")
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
	run(current, "ALTER TABLE app.t SET (RETAIN = '90d', RETAIN_BY = 'at')", "2")

	p, err := blackbox.Start(t.Context(), blackbox.Options{Binary: former, DataDir: dir})
	if err == nil {
		p.Kill()
		t.Fatal("the former release opens a directory with RETAIN")
	}
	if !strings.Contains(err.Error(), "command format") {
		t.Errorf("the former release fails for another reason: %v", err)
	}
	run(current, "CHECK TABLE app.t", "2")
}
