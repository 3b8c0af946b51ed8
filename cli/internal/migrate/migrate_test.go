package migrate_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// project is a directory of migrations with a history and a namespace of its own, which {ns} stands for.
type project struct {
	t         *testing.T
	server    *testkit.Server
	name, dir string
	user      string
	out       bytes.Buffer
}

func newProject(t *testing.T, s *testkit.Server, name string) *project {
	return &project{t: t, server: s, name: name, dir: t.TempDir(), user: blackbox.RootUser}
}

func (p *project) write(name, text string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(strings.ReplaceAll(text, "{ns}", p.name)), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

func (p *project) remove(name string) {
	p.t.Helper()
	if err := os.Remove(filepath.Join(p.dir, name)); err != nil {
		p.t.Fatal(err)
	}
}

// with calls do with a new Migrator. If it has a connection that dies, it does not retry.
func (p *project) with(conn *dyingConn, out io.Writer, do func(*migrate.Migrator, []*migrate.File) error) error {
	o := client.Options{URL: p.server.URL, User: p.user, Password: blackbox.RootPassword, Basic: true}
	if conn != nil {
		o.HTTPClient, o.MaxAttempts = &http.Client{Transport: conn}, 1
		defer conn.transport.CloseIdleConnections()
	}
	c, err := client.New(o)
	if err != nil {
		return err
	}
	defer c.Close()
	files, err := migrate.Load(p.dir)
	if err != nil {
		return err
	}
	m, err := migrate.New(p.t.Context(), migrate.Options{Client: c, Project: p.name, Out: out, Warnings: out})
	if err != nil {
		return err
	}
	return do(m, files)
}

func (p *project) apply(conn *dyingConn, out io.Writer, assume migrate.Assumption) error {
	return p.with(conn, out, func(m *migrate.Migrator, files []*migrate.File) error {
		_, err := m.Apply(p.t.Context(), files, assume)
		return err
	})
}

// want applies the files, and expects an error that contains says, or none if that is "".
func (p *project) want(assume migrate.Assumption, says string) {
	p.t.Helper()
	if err := p.apply(nil, &p.out, assume); (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
		p.t.Fatalf("%s: got %v, want %q", p.name, err, says)
	}
}

func (p *project) wantStatus(want string) {
	p.t.Helper()
	var got []string
	err := p.with(nil, io.Discard, func(m *migrate.Migrator, files []*migrate.File) error {
		entries, err := m.Status(p.t.Context(), files)
		for _, e := range entries {
			got = append(got, e.Status)
		}
		return err
	})
	if err != nil || strings.Join(got, ", ") != want {
		p.t.Errorf("status %q, %v, want %s", got, err, want)
	}
}

func (p *project) wantValue(sql, want string) {
	p.t.Helper()
	testkit.WantRows(p.t, p.server.Root(), strings.ReplaceAll(sql, "{ns}", p.name), []string{want})
}

// dyingConn loses a request, or only its response, and all later requests. To the server that looks like a killed client.
type dyingConn struct {
	transport http.Transport
	diesAt    func(body string) bool
	delivers  bool
	dead      bool
}

func (c *dyingConn) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil || c.dead {
		return nil, errors.New("the process is gone")
	}
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	if c.dead = c.diesAt(string(body)); !c.dead {
		return c.transport.RoundTrip(r)
	}
	if c.delivers {
		if resp, err := c.transport.RoundTrip(r); err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			_ = resp.Body.Close()
		}
	}
	return nil, errors.New("the process is gone")
}

// writeUnrepeatable writes files in which a repeated or skipped statement causes an error or a wrong result.
func (p *project) writeUnrepeatable() {
	p.write("1_a.sql", `CREATE NAMESPACE {ns}; USE {ns};
		CREATE SHARED TABLE t (id INT PRIMARY KEY, log TEXT); INSERT INTO t VALUES (1, 'a') -- the first
		; CREATE TABLE u (id BIGINT AUTO_INCREMENT PRIMARY KEY)`)
	p.write("2_b.sql", `BEGIN; USE {ns}; UPDATE t SET log = CONCAT(log, 'b'); INSERT INTO "{ns}"."ana".u VALUES (DEFAULT); COMMIT;
		ALTER TABLE t ADD COLUMN c TEXT DEFAULT 'c'; UPDATE t SET log = CONCAT(log, c);
		EXECUTE AS USER 'ana' (INSERT INTO u VALUES (DEFAULT)); ALTER TABLE t DROP COLUMN c;`)
}

func (p *project) wantUnrepeated() {
	p.t.Helper()
	p.wantValue("SELECT * FROM (SELECT log FROM {ns}.t) x", "abc")
	p.wantValue(`SELECT COUNT(*) FROM {ns}."ana".u`, "2")
	p.wantStatus("applied, applied")
}

func TestMigrator_system(t *testing.T) {
	s := testkit.Start(t, "KALAMDB_LIMITS_TRANSACTION_ROWS=10")
	s.Process(t)
	for name, test := range map[string]func(*testing.T, *testkit.Server){
		"a run dies at each request":         testDiesAtEachRequest,
		"it stops before a loss":             testStopsBeforeLoss,
		"its advice is followed":             testFollowsAdvice,
		"runs at once":                       testRunsAtOnce,
		"a failed statement is fixed":        testFailedStatement,
		"files disagree with the history":    testDisagreement,
		"an outcome is unknown":              testUnknownOutcome,
		"large writes, jobs, keys and roles": testOtherStatements,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, s)
		})
	}
}

func TestMigrator_refuses_uploads_to_its_namespace_system(t *testing.T) {
	s := testkit.Start(t)
	s.Process(t)
	p := newProject(t, s, "uploads")
	p.write("1_a.sql", "CREATE NAMESPACE {ns}")
	testkit.Must(t, s.Root(), "CREATE USER 'ana' WITH PASSWORD $1", blackbox.RootPassword)
	ana, err := client.New(client.Options{URL: s.URL, User: "ana", Password: blackbox.RootPassword})
	if err != nil {
		t.Fatal(err)
	}
	defer ana.Close()
	files := ana.Files(client.FilesOptions{Namespace: "kalam_migrate"})
	for _, history := range []string{"new", "existing"} {
		p.want("", "")
		_, err := files.Put(t.Context(), history, strings.NewReader("x"), client.PutOptions{})
		if !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("%s history: an upload returned %v", history, err)
		}
		testkit.Must(t, s.Root(), "GRANT ALL ON kalam_migrate.user_files TO user")
	}
}

func testDiesAtEachRequest(t *testing.T, s *testkit.Server) {
	for _, delivers := range []bool{false, true} {
		for lives, died := 0, true; died; lives++ {
			p := newProject(t, s, fmt.Sprintf("dies_%v_%d", delivers, lives))
			p.writeUnrepeatable()
			left := lives
			conn := &dyingConn{delivers: delivers, diesAt: func(string) bool { left--; return left < 0 }}
			err := p.apply(conn, io.Discard, "")
			if died = conn.dead; died != (err != nil) || !died && lives < 20 {
				t.Fatalf("%s: %v", p.name, err)
			}
			p.want("", "")
			p.wantUnrepeated()
		}
	}
}

func testRunsAtOnce(t *testing.T, s *testkit.Server) {
	testkit.Must(t, s.Root(), "CREATE USER 'second' WITH PASSWORD $1 ROLE dba", blackbox.RootPassword)
	for round := range 5 {
		p := newProject(t, s, fmt.Sprint("at_once_", round))
		p.writeUnrepeatable()
		var wg sync.WaitGroup
		for _, user := range []string{"root", "root", "root", "second"} {
			run := &project{t: t, server: s, name: p.name, dir: p.dir, user: user}
			wg.Go(func() {
				if err := run.apply(nil, io.Discard, ""); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		p.wantUnrepeated()
	}
}

func testFailedStatement(t *testing.T, s *testkit.Server) {
	p := newProject(t, s, "failed")
	const start = "CREATE NAMESPACE {ns};\nUSE {ns};\nCREATE SHARED TABLE t \n(id INT PRIMARY KEY);\n"
	p.write("1.sql", start+"BEGIN;\nINSERT INTO t VALUES (1);\nINSERT INTO t\n  VALUES (nope);\nCOMMIT;")
	p.write("2.sql", "INSERT INTO {ns}.t VALUES (9)")
	p.wantStatus("pending, pending")
	p.want("", "stopped at line 7 of 1.sql")
	p.want("", "line 8:   VALUES (nope)\n                  ^")
	p.wantStatus("failed, pending")
	p.wantValue("SELECT COUNT(*) FROM {ns}.t", "0")

	p.write("1.sql", strings.Replace(start, "INT", "BIGINT", 1)+"INSERT INTO t VALUES (1);")
	p.want("", "the part that is already applied")
	p.write("1.sql", "-- a comment\n"+strings.Replace(start, " \n", "\n", 1)+
		"INSERT INTO t VALUES (1); BEGIN; DELETE FROM t; ROLLBACK;\nALTER TABLE t ADD CHECK (id > 1)")
	p.want("", "the row with id = 1 violates it")
	p.write("1.sql", start+"INSERT INTO t VALUES (1); BEGIN; DELETE FROM t; ROLLBACK;\nUPDATE t SET id = 2; ALTER TABLE t ADD CHECK (id > 1)")
	p.want("", "")
	p.wantValue("SELECT GROUP_CONCAT(id ORDER BY id) FROM {ns}.t", "2,9")

	p.write("3.sql", "INSERT INTO t VALUES (3)") // USE ended with its file
	p.want("", "namespace")
	p.write("3.sql", "\nCREATE\u00a0NAMESPACE a")
	p.want("", "no-break space")
	p.remove("3.sql") // it had no effect
	p.wantStatus("applied, applied")
	p.write("4.sql", "INSERT INTO {ns}.t VALUES (4); CREATE NAMESPACE {ns}; SELECT nope")
	p.want("", "--assume applied")
	p.want(migrate.AssumeApplied, "COLUMN_NOT_FOUND")
	p.write("4.sql", "INSERT INTO {ns}.t VALUES (4); CREATE NAMESPACE {ns};")
	p.want("", "")
	p.want(migrate.AssumeApplied, "remove --assume")
	p.wantStatus("applied, applied, applied")
}

func testDisagreement(t *testing.T, s *testkit.Server) {
	p := newProject(t, s, "disagree")
	p.want("", "has no migrations")
	p.write("1.sql", "CREATE NAMESPACE {ns};\nCREATE SHARED TABLE {ns}.t (id INT PRIMARY KEY);\n")
	p.write("3.sql", "SELECT 3")
	p.want("", "")
	p.write("4.sql", "INSERT INTO {ns}.t VALUES (4)")
	p.write("3.sql", "SELECT 3; SELECT 4")
	p.want("", "3.sql was changed after it was applied")
	p.remove("3.sql")
	p.want("", "3.sql is missing")
	p.write("2.sql", "SELECT 2")
	p.write("5.sql", "BEGIN")
	p.wantStatus("applied, out of order, missing, pending, invalid")
	p.write("03_renamed.sql", "\ufeffSELECT 3\r\n")
	p.want("", "2.sql is out of order")
	p.remove("2.sql")
	p.want("", "has no COMMIT")
	p.wantValue("SELECT COUNT(*) FROM {ns}.t", "0")
	p.remove("5.sql")
	p.want("", "")
	p.wantValue("SELECT COUNT(*) FROM {ns}.t", "1")
}

func testUnknownOutcome(t *testing.T, s *testkit.Server) {
	for _, delivers := range []bool{false, true} {
		p := newProject(t, s, fmt.Sprint("unknown_", delivers))
		const text = "CREATE NAMESPACE {ns};\nCREATE TABLE {ns}.lost (id INT PRIMARY KEY);\nINSERT INTO {ns}.lost VALUES (1)"
		p.write("1.sql", text)
		conn := &dyingConn{delivers: delivers, diesAt: func(body string) bool {
			return strings.Contains(body, ".lost") && !strings.Contains(body, `"read_only":true`)
		}}
		if err := p.apply(conn, io.Discard, ""); !errors.Is(err, client.ErrUnreachable) {
			t.Fatal(err)
		}
		p.wantStatus("interrupted")
		p.write("1.sql", strings.Replace(text, "INT", "BIGINT", 1))
		p.want("", "has been edited")
		p.want(migrate.AssumeApplied, "has been edited")
		p.write("1.sql", text)
		testkit.Must(t, s.Root(), "UPDATE kalam_migrate.history SET updated_at = NOW() - INTERVAL 2 DAY WHERE project = $1", p.name)
		p.want("", "interrupted at line 2 of 1.sql")
		p.want(map[bool]migrate.Assumption{true: migrate.AssumeApplied, false: migrate.AssumeNotApplied}[delivers], "")
		p.wantValue("SELECT COUNT(*) FROM {ns}.lost", "1")
	}
}

func testOtherStatements(t *testing.T, s *testkit.Server) {
	p := newProject(t, s, "other")
	p.write("1.sql", `CREATE NAMESPACE {ns}; CREATE TABLE {ns}.t (id INT PRIMARY KEY) ENGINE = InnoDB;
		INSERT INTO {ns}.t WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50) SELECT i FROM n;
		FLUSH TABLE {ns}.t;
		CREATE FLOW {ns}.f ON RUN DO (DELETE FROM {ns}.t WHERE id = 1; DELETE FROM {ns}.t WHERE id = 2);
		CREATE USER 'worker' WITH API KEY ROLE service;
		CREATE USER 'backend' WITH PASSWORD '`+blackbox.RootPassword+`' ROLE service;`)
	p.want("", "")
	p.wantValue("SELECT SUM(live_rows) FROM system.manifest WHERE namespace = '{ns}'", "50")
	if out := p.out.String(); !strings.Contains(out, "warning: 1.sql:1:") || !strings.Contains(out, "1.sql:5: {") {
		t.Errorf("a warning or the key is missing from:\n%s", out)
	}
	p.user = "backend"
	p.want("", "require the role dba")
}
