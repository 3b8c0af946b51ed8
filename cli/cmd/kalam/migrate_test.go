package main_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestKalam_init_never_overwrites(t *testing.T) {
	t.Parallel()
	k, dir := newKalam(t), t.TempDir()
	config := filepath.Join(dir, "kalamdb.toml")
	writeFile(t, config, "# mine")
	writeFile(t, filepath.Join(dir, "migrations", "1_mine.sql"), "SELECT 1")
	k.want(0, "kept     "+config, "", "", "init", dir)
	k.want(1, "", "a project already exists", "", "init", dir)
	k.want(1, "", "cannot write the project", "", "init", config)
	k.want(2, "", "unexpected argument", "", "init", dir, "b")
	if entries, err := os.ReadDir(filepath.Join(dir, "migrations")); err != nil || len(entries) != 1 || read(t, config) != "# mine" {
		t.Errorf("migrations %v, %v; config %q", entries, err, read(t, config))
	}
}

func TestKalam_init_and_migrate(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Process(t)
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
	dir := filepath.Join(t.TempDir(), "my app")
	printed, errs, code := k.run("", "init", dir)
	if code != 0 {
		t.Fatal(errs)
	}
	check := exec.CommandContext(t.Context(), testkit.Binary(t, "kalamdb-server"), "--config", filepath.Join(dir, "kalamdb.toml"),
		"config", "check")
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("the config is refused: %s", out)
	}
	k.want(0, "0001_init.sql  pending", "", "", "migrate", "status", dir)
	k.want(0, "applied 0001_init.sql\nthe database is up to date; 1 migration applied", "", "", "migrate", dir)
	k.want(0, "0 migrations applied", "", "", "migrate", filepath.Join(dir, "migrations"))
	for line := range strings.Lines(printed) {
		if user, sql, ok := strings.Cut(strings.TrimPrefix(line, "  kalam --as "), ` -c "`); ok {
			k.want(0, "", "", "", "--as", user, "-c", strings.TrimSuffix(sql, "\"\n"))
		}
	}
	testkit.WantRows(t, s.Root(), `SELECT content FROM app."ana".messages`, []string{"hello"})

	second := filepath.Join(dir, "migrations", "0002_long.sql")
	writeFile(t, second, "\nALTER TABLE app.messages ADD COLUMN pinned BOOLEAN;\nALTER TABLE app.messages ADD COLUMN pinned INT;")
	k.want(1, "", "stopped at line 3 of 0002_long.sql", "", "migrate", dir)
	k.want(0, "1 of 2 statements done; line 3: ALREADY_EXISTS", "", "", "migrate", "status", dir)
	k.want(2, "", "--assume must be", "", "migrate", dir, "--assume", "yes")
	k.want(0, "skipped line 3", "", "", "migrate", dir, "--assume", "applied")
	writeFile(t, second, "SELECT 1")
	k.want(1, "0002_long.sql  changed", "was changed after it was applied", "", "migrate", "status", dir)
	k.want(0, "0002_long.sql  pending", "", "", "migrate", "status", dir, "--project", "another")
	k.want(1, "", "kalam init", "", "migrate", filepath.Join(dir, "none"))
}
