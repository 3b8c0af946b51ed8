package moving_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/e2e/quickstart"
)

// TestGuide_packages runs the guide's commands. mysqldump and psql would need servers of their own,
// so scripts replay what those programs wrote for the same rows.
func TestGuide_packages(t *testing.T) {
	for _, program := range []string{"mariadb", "sqlite3"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(program + " is not installed")
		}
	}
	recorded, err := filepath.Abs("testdata")
	must(t, err)
	port := testkit.FreePort(t)
	s := newSite(t, t.TempDir(), "KALAMDB_MYSQL_ENABLED=true", fmt.Sprint("KALAMDB_MYSQL_PORT=", port))
	client := fmt.Sprint("mariadb --no-defaults --default-character-set=utf8mb4 -P ", port)
	s.write("mysql", "#!/bin/sh\nexec "+client+` "$@"`)
	s.write("mysqldump", "#!/bin/sh\ncat '"+recorded+"/mysqldump.sql'")
	s.write("psql", "#!/bin/sh\ncp '"+recorded+"/postgresql.csv' notes.csv")
	s.run(`sqlite3 shop.db "CREATE TABLE notes (id INTEGER PRIMARY KEY, user_id INT, body TEXT, done BOOLEAN, created TEXT);
		INSERT INTO notes VALUES (1, 7, 'NULL', 1, '2026-04-13 08:30:00.5'), (2, 8, '', 0, NULL),
		(3, 7, 'Zoë, it''s' || char(10) || 'late', NULL, NULL), (4, 8, NULL, 0, NULL)"`)
	follow := func(s *site, block string) {
		t.Helper()
		script := quickstart.Blocks(t, "docs/start/moving.md", block)[0]
		s.run(strings.ReplaceAll(script, " -p ", " -p"+blackbox.RootPassword+" "))
	}
	wantNotes := func(s *site) {
		t.Helper()
		testkit.WantRows(t, s.root, "SELECT CONCAT_WS('|', _owner, id, body, done + 0, created) FROM app.*.notes ORDER BY id",
			[]string{"7|1|NULL|1|2026-04-13 08:30:00.500000"}, []string{"8|2||0"}, []string{"7|3|Zoë, it's\nlate"},
			[]string{"8|4|0"})
	}
	for _, source := range []string{"mysql", "postgresql", "sqlite"} {
		s.sql("DROP NAMESPACE IF EXISTS app CASCADE")
		follow(s, "tables")
		if follow(s, source); source == "mysql" {
			follow(s, "spelling")
			follow(s, "owners")
		}
		wantNotes(s)
	}

	follow(s, "accounts")
	follow(s, "finish")
	overHTTP := &blackbox.Client{URL: s.root.URL, Authorization: blackbox.Basic("7", "U*U")}
	testkit.WantRows(t, overHTTP, "SELECT id FROM app.notes ORDER BY id", []string{"1"}, []string{"3"})
	for range 2 { // with the imported hash, and with the one that replaces it
		if got := s.run("mysql -h 127.0.0.1 -u 8 -ppassword -N -e 'SELECT id FROM app.notes ORDER BY id'"); got != "2\n4\n" {
			t.Errorf("user 8 reads %q", got)
		}
	}

	follow(s, "out")
	_, err = os.Stat(filepath.Join(s.dir, "mysql.sql"))
	must(t, err)
	loaded := newSite(t, s.dir)
	follow(loaded, "load")
	wantNotes(loaded)
}
