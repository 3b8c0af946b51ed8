package migrate_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// withOwners returns a project in which root and another owner have a row in the table people.
func withOwners(t *testing.T, s *testkit.Server, name, owner string) *project {
	p := newProject(t, s, name)
	testkit.Must(t, s.Root(), fmt.Sprintf(`CREATE NAMESPACE %s; USE %[1]s;
		CREATE TABLE teams (id INT PRIMARY KEY, code VARCHAR(9) UNIQUE, at DATE);
		CREATE TABLE people (id INT PRIMARY KEY, name TEXT, title TEXT, spare TEXT, price DECIMAL(8, 2), seen DATETIME);
		CREATE TABLE copy (id INT PRIMARY KEY, name TEXT);
		ALTER TABLE people ADD team INT, ADD code VARCHAR(9);
		ALTER TABLE people ADD CONSTRAINT member FOREIGN KEY (team) REFERENCES teams (id) ON DELETE CASCADE ENFORCED;
		CREATE VIEW names AS SELECT id, name AS label FROM people;
		CREATE PROCEDURE move() DO (SELECT 1; STEP s UPDATE people SET title = name);
		CREATE FLOW mover ON RUN DO (STEP call WHEN RUN.id <> '' CALL move());
		INSERT INTO people (id, name) VALUES (1, 'Root');
		INSERT INTO %[1]s."%s".people (id, name) VALUES (2, 'Other')`, name, owner))
	return p
}

func (p *project) dryRun() error {
	return p.with(nil, &p.out, func(m *migrate.Migrator, files []*migrate.File) error {
		_, err := m.DryRun(p.t.Context(), files)
		return err
	})
}

const (
	moveOwn = "UPDATE people SET title = name;\n"
	moveAll = "UPDATE {ns}.*.people SET title = name;\n"
	copyOwn = "INSERT INTO copy SELECT id, name FROM people;\n"
	addKey  = "ALTER TABLE people DROP FOREIGN KEY member; ALTER TABLE people ADD FOREIGN KEY (code) " +
		"REFERENCES teams (code) ON DELETE SET NULL ON UPDATE CASCADE ENFORCED;\n"
	dropName = "ALTER TABLE people DROP COLUMN name;\n"
)

func testStopsBeforeLoss(t *testing.T, s *testkit.Server) {
	testkit.Must(t, s.Root(), "CREATE GROUP 'guarded'")
	for i, tt := range []struct {
		sql   string
		stops bool
	}{
		{moveOwn + dropName, true},
		{"BEGIN; " + moveOwn + "COMMIT; ALTER TABLE `{ns}`.People ADD x INT, DROP /* it's old */ \"Name\";", true},
		{moveOwn + "ALTER TABLE people CHANGE name old TEXT; RENAME TABLE people TO p; ALTER TABLE p DROP old;", true},
		{"ALTER TABLE people RENAME TO p; INSERT INTO copy SELECT id, name FROM p; DROP TABLE IF EXISTS q, p;", true},
		{copyOwn + "TRUNCATE people;", true},
		{copyOwn + "DELETE FROM {ns}.*.people;", true},
		{copyOwn + "DROP NAMESPACE {ns} CASCADE;", true},
		{moveOwn + "UPDATE {ns}.*.people SET name = NULL;", true},
		{moveOwn + "UPDATE {ns}.*.people SET title = '' WHERE title IS NULL;" + dropName, true},
		{moveOwn + "UPDATE {ns}.*.people SET spare = LEFT(name, 1);" + dropName, true},
		{"CREATE TABLE twin LIKE people; REPLACE twin SELECT * FROM people;" + dropName, true},
		{"INSERT INTO copy SELECT id, name FROM {ns}.*.people; DROP TABLE people;", true},
		{"INSERT INTO copy SELECT id, label FROM names;" + dropName, true},
		{"WITH p AS (SELECT id, name FROM people) UPDATE copy c JOIN p USING (id) SET c.name = p.name;" + dropName, true},
		{"CALL move();" + dropName, true},
		{"CREATE PROCEDURE m() DO (UPDATE people SET title = name); CALL m();" + dropName, true},
		{"CREATE TABLE twin LIKE people; INSERT INTO twin TABLE people; DROP TABLE people;", true},
		{moveOwn + "UPDATE {ns}.*.people SET title = '' WHERE name IS NULL;" + dropName, true},
		{moveOwn + "UPDATE {ns}.*.people SET title = name WHERE _owner IN ('bob');" + dropName, true},
		{moveOwn + "ALTER TABLE people MODIFY name TEXT AS (title);", true},
		{"UPDATE people SET price = price * 100; ALTER TABLE people RENAME price TO cents; ALTER TABLE people MODIFY cents INT;", true},
		{"UPDATE people SET spare = TIME(seen); ALTER TABLE people CHANGE seen day DATE;", true},
		{copyOwn + "ALTER TABLE people SET (RETAIN_BY = 'seen', RETAIN = '1d');", true},
		{"INSERT INTO {ns}.*.copy SELECT _owner, id, name FROM {ns}.*.people; UPDATE copy SET id = LENGTH(name); DROP TABLE copy;", true},
		{"RUN FLOW mover;" + dropName, true},
		{"CREATE FLOW f ON RUN DO (RUN FLOW mover; RUN FLOW f); RUN FLOW f;" + dropName, true},
		{"CREATE FLOW f ON RUN DO (" + moveAll + "); RUN FLOW f;" + dropName, true},
		{"CREATE FLOW f ON SCHEDULE '@yearly' FOR EACH OWNER DO (FOR EACH p IN (SELECT id, name FROM people) " +
			"DO (INSERT INTO copy VALUES (EACH.p.id, EACH.p.name))); RUN FLOW f; DROP TABLE people;", true},
		{copyOwn + "REPLACE INTO {ns}.*.people (_owner, id) VALUES ('ana', 2);", true},
		{moveOwn + "INSERT INTO {ns}.*.people (_owner, id) VALUES ('ana', 2) ON DUPLICATE KEY UPDATE name = '';", true},
		{copyOwn + "RENAME TABLE teams TO t; DELETE FROM {ns}.*.t;", true},
		{copyOwn + "ALTER TABLE teams SET (RETAIN_BY = 'at', RETAIN = '1d');", true},
		{copyOwn + "ALTER TABLE teams ADD FOREIGN KEY (id) REFERENCES copy (id) ON DELETE CASCADE ENFORCED; DELETE FROM {ns}.*.copy;", true},
		{addKey + "UPDATE people SET title = code; DELETE FROM {ns}.*.teams;", true},
		{addKey + "UPDATE people SET title = code; UPDATE {ns}.*.teams SET code = id;", true},

		{addKey + copyOwn + "DELETE FROM {ns}.*.teams;", false},
		{copyOwn + "REPLACE INTO {ns}.*.copy SELECT _owner, id, name FROM {ns}.*.people; DELETE FROM {ns}.*.teams;", false},
		{"RUN FLOW mover; ALTER TABLE people DROP spare;", false},
		{"RUN FLOW mover;" + moveAll + dropName, false},
		{"UPDATE people SET price = price + id; ALTER TABLE people MODIFY price DECIMAL(12, 2), MODIFY id BIGINT;", false},
		{copyOwn + "ALTER TABLE people SET (RETAIN = 'none');", false},
		{dropName, false},
		{moveAll + dropName, false},
		{moveOwn + moveAll + dropName, false},
		{moveOwn + "ALTER TABLE people DROP spare, DROP title, ALTER name DROP DEFAULT;", false},
		{"UPDATE people SET name = TRIM(name);" + dropName, false},
		{"INSERT INTO people (id, name) VALUES (5, 'seed'); DROP TABLE people;", false},
		{"EXECUTE AS USER 'root' (UPDATE people SET title = name);" + dropName, false},
		{"UPDATE copy SET id = LENGTH(name); DROP TABLE copy;", false},
		{"CREATE SHARED TABLE s (id INT PRIMARY KEY); INSERT INTO s SELECT id FROM {ns}.*.people; DROP TABLE people;", false},
		{"SELECT 1\n-- down\n;\n-- Down\n-- DROP TABLE people;", false},
	} {
		p := withOwners(t, s, fmt.Sprint("loss", i), []string{"ana", "guarded"}[i%2])
		p.write("1.sql", "USE {ns};\n"+tt.sql)
		dry := p.dryRun()
		p.wantStatus("pending")
		for run, err := range []error{dry, p.apply(nil, &p.out, ""), p.apply(nil, &p.out, "")} {
			if (err != nil) != tt.stops || err != nil && !strings.Contains(err.Error(), "--allow-data-loss") {
				t.Errorf("run %d of %s: %v", run, tt.sql, err)
			}
		}
	}
}

func testFollowsAdvice(t *testing.T, s *testkit.Server) {
	p := withOwners(t, s, "edited", "ana")
	p.write("1.sql", "USE {ns};\n"+moveOwn+dropName)
	p.want("", "Edit that write: to cover all owners, write UPDATE edited.*.people")
	p.write("1.sql", "USE {ns};\nWITH unused AS (SELECT 1) "+moveAll+dropName)
	p.want("", "")
	p.wantValue("SELECT GROUP_CONCAT(title ORDER BY id) FROM {ns}.*.people", "Root,Other")
	if out := p.out.String(); !strings.Contains(out, "warning: 1.sql:3: procedure edited.move (step s) is now invalid") {
		t.Errorf("the output names no dependant:\n%s", out)
	}

	p = withOwners(t, s, "repaired", "ana")
	p.write("1.sql", "USE {ns};\n"+moveAll+dropName+"CREATE OR REPLACE PROCEDURE move() DO (SELECT 1);")
	if p.want("", ""); strings.Contains(p.out.String(), "repaired.move (step s) is now invalid") {
		t.Errorf("a warning about what the file replaces:\n%s", p.out.String())
	}

	p = withOwners(t, s, "later", "ana")
	p.write("1.sql", "USE {ns};\n"+copyOwn+"RENAME TABLE people TO old;")
	p.want("", "")
	if out := p.out.String(); !strings.Contains(out, "warning: 1.sql:2: the statement reaches only the rows of root in later.people") {
		t.Errorf("the output has no warning:\n%s", out)
	}
	p.write("2.sql", "DROP TABLE {ns}.old;")
	p.want("", "repeat it before line 1 of 2.sql")
	const repeat = "INSERT INTO {ns}.*.copy (_owner, id, name) SELECT _owner, id, name FROM {ns}.*.old"
	p.write("2.sql", repeat+" WHERE id = 1; DROP TABLE {ns}.old;")
	p.want("", "ended with the status failed")
	p.write("2.sql", repeat+" WHERE _owner <> CURRENT_USER(); DROP TABLE {ns}.old;")
	p.want("", "")
	p.wantValue("SELECT GROUP_CONCAT(_owner, name ORDER BY id) FROM {ns}.*.copy", "rootRoot,anaOther")

	p = withOwners(t, s, "forced", "ana")
	p.write("1.sql", "USE {ns};\n"+moveOwn+dropName)
	err := p.with(nil, &p.out, func(m *migrate.Migrator, files []*migrate.File) error {
		m.AllowDataLoss = true
		_, err := m.Apply(t.Context(), files, "")
		return err
	})
	if out := p.out.String(); err != nil || !strings.Contains(out, "destroys other owners' values of column name") {
		t.Errorf("with AllowDataLoss: %v\n%s", err, out)
	}
}
