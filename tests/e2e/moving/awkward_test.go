package moving_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/e2e/quickstart"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

func TestGuide_ownersInSeveralSpellings_system(t *testing.T) {
	s := newSite(t, t.TempDir())
	block := func(name string) string { return quickstart.Blocks(t, "docs/start/moving.md", name)[0] }
	s.run(block("tables"))
	const id = "VARCHAR(9) COLLATE utf8mb4_general_ci"
	s.sql("CREATE NAMESPACE old WITH (compatibility = 'mysql')", "CREATE TABLE old.users (id "+id+" PRIMARY KEY)",
		"CREATE TABLE old.notes (id INT PRIMARY KEY, user_id "+id+", FOREIGN KEY (user_id) REFERENCES users (id))",
		"INSERT INTO old.users VALUES ('carol')",
		"INSERT INTO old.notes VALUES (1, 'carol'), (2, 'Carol'), (3, 'carol '), (4, 'cárol')")
	if out, err := s.try(block("owners")); err == nil || !strings.Contains(out, "has 3 owners spelled almost") {
		t.Errorf("before the repair: %v\n%s", err, out)
	}
	s.run(block("spelling"))
	s.run(block("owners"))
	testkit.WantRows(t, s.root, "SELECT _owner, COUNT(*) FROM app.*.notes GROUP BY _owner", []string{"carol", "4"})
}

// createLinked creates app, whose foreign keys refer to a USER and a SHARED table of base.
func (s *site) createLinked() {
	s.sql("CREATE NAMESPACE base", "CREATE NAMESPACE app", "CREATE TABLE base.own (id INT PRIMARY KEY)",
		"CREATE TABLE base.common (id INT PRIMARY KEY) WITH (TYPE = 'SHARED')",
		"CREATE TABLE app.child (id INT PRIMARY KEY, a INT, b INT, "+
			"FOREIGN KEY (a) REFERENCES base.own (id) ON DELETE CASCADE ENFORCED, "+
			"FOREIGN KEY (b) REFERENCES base.common (id) ENFORCED)",
		"INSERT INTO base.ana.own VALUES (1)", "INSERT INTO base.common VALUES (2)", "INSERT INTO app.ana.child VALUES (1, 1, 2)")
}

// notedStatements returns the statements that a dump has in comments.
func notedStatements(dump string) (script string) {
	for _, m := range regexp.MustCompile(`(?m)^-- (ALTER TABLE .*;\n)`).FindAllStringSubmatch(dump, -1) {
		script += m[1]
	}
	return script
}

func TestDump_keysBetweenNamespaces_system(t *testing.T) {
	s := newSite(t, t.TempDir())
	s.createLinked()
	s.run("kalam dump app --out app.sql; kalam dump base --out base.sql")
	s.write("keys.sql", notedStatements(s.read("app.sql")))
	loaded := newSite(t, s.dir)
	loaded.run("kalam -f app.sql; kalam -f base.sql; kalam -f keys.sql")
	const query = "SHOW CREATE TABLE app.child"
	testkit.WantRows(t, loaded.root, query, testkit.Must(t, s.root, query).Strings()...)
}

func TestDump_awkwardKeysToMySQL_packages(t *testing.T) {
	server, err := mariadb.StartMySQL(t.Context(), []string{"--skip-log-bin", "--innodb-flush-method=nosync"}, nil)
	if errors.Is(err, mariadb.ErrNoMySQL) {
		t.Skip(err)
	}
	must(t, err)
	defer server.Close()
	db, err := server.Open("")
	must(t, err)
	defer db.Close()
	db.SetMaxOpenConns(1)

	s := newSite(t, t.TempDir())
	s.createLinked()
	const general, unicode = " COLLATE utf8mb4_general_ci ENFORCED", " COLLATE utf8mb4_unicode_ci ENFORCED"
	s.sql("CREATE TABLE app.tags (name VARCHAR(9)"+general+" PRIMARY KEY, alias VARCHAR(9)"+unicode+", "+
		"plain VARCHAR(9)"+general+", mood ENUM('😀', '😁')"+general+", UNIQUE (alias), UNIQUE (plain))",
		"CREATE TABLE app.posts (id INT PRIMARY KEY, tag VARCHAR(9)"+general+", FOREIGN KEY (tag) REFERENCES tags (name) ENFORCED)",
		"INSERT INTO app.ana.tags VALUES ('😀', 'a😀', 'x', '😀'), ('😁', 'a😁', 'y', '😁')", "INSERT INTO app.ana.posts VALUES (1, '😁')")
	notes := s.run("kalam dump app --mysql --out app.sql; kalam dump base --mysql --out base.sql")
	noted := map[string]bool{"tags.name": true, "tags.alias": true, "tags.mood": true, "posts.tag": true, "tags.plain": false}
	for column, want := range noted {
		if strings.Contains(notes, "The column "+column+" gets") != want {
			t.Errorf("a note for %s: want %v in\n%s", column, want, notes)
		}
	}
	script := s.read("app.sql") + s.read("base.sql") + notedStatements(s.read("app.sql"))
	script = regexp.MustCompile(`(?m)^-- .*\n`).ReplaceAllString(script, "")
	for statement := range strings.SplitSeq(strings.TrimSuffix(script, ";\n"), ";\n") {
		_, err := db.ExecContext(t.Context(), statement)
		must(t, err)
	}
	var got string
	must(t, db.QueryRowContext(t.Context(), "SELECT CONCAT_WS(' ', (SELECT COUNT(*) FROM app.tags), "+
		"(SELECT GROUP_CONCAT(plain, mood) FROM app.posts JOIN app.tags ON tag = name), "+
		"(SELECT COUNT(*) FROM information_schema.referential_constraints WHERE constraint_schema = 'app'))").Scan(&got))
	if want := "2 y😁 3"; got != want {
		t.Errorf("got the tags, the post's tag and the foreign keys %q; want %q", got, want)
	}
}
