package migrate_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const wallet = "CREATE NAMESPACE {ns}; USE {ns};\nCREATE TABLE wallet (id INT PRIMARY KEY, credits INT) WITH (OWNERS = 'users');\n"

// wantOutput expects these parts in the output so far, or without parts no warning or note.
func (p *project) wantOutput(parts ...string) {
	p.t.Helper()
	out := p.out.String()
	if p.out.Reset(); len(parts) == 0 && (strings.Contains(out, "warning:") || strings.Contains(out, "note:")) {
		p.t.Errorf("unexpected output:\n%s", out)
	}
	for _, part := range parts {
		if !strings.Contains(out, part) {
			p.t.Errorf("the output lacks %q:\n%s", part, out)
		}
	}
}

func (p *project) wantDryRun(says string) {
	p.t.Helper()
	if err := p.dryRun(); (err == nil) != (says == "") || !strings.Contains(fmt.Sprint(err), says) {
		p.t.Errorf("got %v, want %q\n%s", err, says, &p.out)
	}
}

func TestMigrator_checks_syntax_without_a_local_server_system(t *testing.T) {
	p := newProject(t, testkit.Start(t), "syntax")
	t.Setenv("PATH", "")
	for _, typo := range []string{
		"REVOKE INSERT ON wallet FORM user", "SELEC 1", "SELECT 'open", "CREATE TABLE t (id INT PRIMARY KEY",
		"INSERT INTO wallet VALUS (1, 1)", "BEGIN; UPDATE wallet SET credits = 1 WHER id = 1; COMMIT", "DELETE FROM wallet WHERE",
		"EXECUTE AS USER 'ana' (DELETE FORM wallet;)", "WITH w AS (SELECT 1) SELECT * FORM w",
		"CREATE OR REPLACE VIEW v (a) AS SELECT * FORM wallet", "ALTER TABLE wallet ADD CHECK (credits > > 0)",
		"CREATE POLICY p ON wallet CHECK (NEW.credits = 0 ANDD TRUE)", "CREATE PROCEDURE p() DOO (SELECT 1)",
		"CREATE WEBHOOK unset VERIFY stripe SECRET ? CALL p",
	} {
		t.Log(typo)
		p.write("1.sql", wallet+typo)
		p.want("", "line 3 of 1.sql")
		p.wantStatus("pending")
		p.wantValue("SELECT COUNT(*) FROM system.namespaces WHERE name = '{ns}'", "0")
	}
	p.write("1.sql", wallet+"CREATE VIEW v AS SELECT id FROM wallet; CREATE SHARED TABLE s (id INT PRIMARY KEY)")
	p.wantDryRun("")
	p.wantOutput("not rehearsed: cannot find kalamdb-server")
	p.want("", "")

	// These are valid only after the statements before them.
	t.Setenv("KALAM_WEBHOOK_PAID_SECRET", "whsec_0123456789abcdef0123456789abcdef")
	p.write("2.sql", `USE {ns}; ALTER TABLE wallet ADD note TEXT; INSERT INTO wallet VALUES (1, 2, 'x');
		DROP VIEW v; CREATE TABLE v (id INT PRIMARY KEY); INSERT INTO v VALUES (1); UPDATE v SET id = 2; DELETE FROM v AS x WHERE x.id = 2;
		DROP TABLE s; CREATE TABLE s (id INT PRIMARY KEY); INSERT INTO {ns}.*.s (_owner, id) VALUES ('root', 1);
		INSERT INTO v WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 3) SELECT i FROM n;
		CREATE PROCEDURE p(event JSON) DO (SELECT 1); CREATE WEBHOOK paid VERIFY stripe SECRET ? CALL p;
		UPDATE wallet SET credits = credits + 1`)
	p.want("", "")
	p.wantOutput("drift from the history was not checked", "inside procedures")
	p.wantValue("SELECT credits FROM {ns}.wallet", "3")

	testkit.Must(t, p.server.Root(), "DROP WEBHOOK paid; DROP NAMESPACE syntax CASCADE")
	p.want("", "")
	p.wantOutput("namespace syntax is missing")
}

func TestMigrator_rehearses_and_finds_drift_system(t *testing.T) {
	s := testkit.Start(t, "KALAMDB_MYSQL_EXACT=true", "KALAMDB_FLOWS_HOSTS=127.0.0.1:1")
	s.Process(t)
	t.Setenv("PATH", filepath.Dir(testkit.Binary(t, "kalamdb-server"))+string(os.PathListSeparator)+os.Getenv("PATH"))
	testkit.Must(t, s.Root(), "CREATE USER 'ana'; CREATE NAMESPACE other; CREATE STORAGE cold TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	p := newProject(t, s, "copy")
	p.write("1.sql", wallet+"CREATE PROCEDURE p() DO (INSERT INTO wallet VALUS (1, 1))")
	p.want("", "line 3 of 1.sql. Nothing was applied")
	p.write("1.sql", wallet+`REVOKE INSERT ON wallet FROM user; CREATE VIEW rich AS SELECT credits FROM wallet;
		CREATE TABLE old (id INT PRIMARY KEY) WITH (STORAGE = 'cold');
		CREATE FLOW f ON RUN AS USER 'ana' DO (HTTP GET 'http://127.0.0.1:1')`)
	p.want("", "")
	p.wantDryRun("")
	p.wantOutput()

	for sql, says := range map[string]string{
		"REVOKE UPDATE ON walet FROM user":                                             "TABLE_NOT_FOUND",
		"ALTER TABLE wallet ADD credits INT":                                           "ALREADY_EXISTS",
		"BEGIN; DROP VIEW rich; COMMIT":                                                "transaction",
		"ALTER TABLE wallet RENAME credits TO c; UPDATE {ns}.*.wallet SET credits = 0": "COLUMN_NOT_FOUND",
	} {
		p.write("2.sql", "USE {ns};\n"+sql)
		p.wantDryRun(says)
	}
	testkit.Must(t, s.Root(), "CREATE GROUP 'team'")
	p.write("2.sql", "USE {ns}; ALTER TABLE wallet DROP credits;\nEXECUTE IN GROUP 'team' (DELETE FROM wallet)")
	p.wantDryRun("")
	p.wantOutput("copy.rich", "line 2 of 2.sql fails on the copy", "rehearsed 2 statements")
	p.wantValue("SELECT COUNT(credits) FROM {ns}.wallet", "0")
	p.wantStatus("applied, pending")

	testkit.Must(t, s.Root(), "GRANT INSERT ON copy.wallet TO user; DROP VIEW copy.rich; CREATE TABLE copy.extra (id INT PRIMARY KEY)")
	p.write("2.sql", "DROP TABLE {ns}.extra")
	drift := []string{"table copy.wallet differs", "view copy.rich is missing", "table copy.extra was added"}
	p.wantDryRun("")
	p.wantOutput(drift...)
	p.want("", "")
	p.wantOutput(drift...)
	p.wantDryRun("")
	p.wantOutput(drift[:2]...)
}
