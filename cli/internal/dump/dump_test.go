package dump_test

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/dump"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestMain(m *testing.M) { testkit.Main(m) }

type server struct {
	*testing.T
	root   *blackbox.Client
	client *client.Client
}

func start(t *testing.T, env ...string) *server {
	s := testkit.Start(t, env...)
	s.Process(t) // the names are fixed, so the server must be the test's own
	c, err := client.New(client.Options{URL: s.URL, User: blackbox.RootUser, Password: blackbox.RootPassword})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &server{t, s.Root(), c}
}

func (s *server) sql(statements ...string) {
	s.Helper()
	for _, statement := range statements {
		testkit.Must(s, s.root, statement)
	}
}

func (s *server) rows(query string) [][]string { return testkit.Must(s, s.root, query).Strings() }

// onFirstWrite discards text, and calls a function for the first.
type onFirstWrite func()

func (f onFirstWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// dump dumps app. It calls meanwhile after the dump has taken its snapshot, and before it reads rows.
func (s *server) dump(meanwhile func()) (script string, err error) {
	var out strings.Builder
	o := dump.Options{Client: s.client, Namespace: "app", Out: &out, Notes: io.Discard}
	if meanwhile != nil {
		o.Notes = onFirstWrite(sync.OnceFunc(meanwhile))
	}
	_, err = dump.Write(s.Context(), o)
	return out.String(), err
}

// dumpTo replaces app on another server with a dump, and returns the script.
func (s *server) dumpTo(target *server, meanwhile func()) string {
	s.Helper()
	script, err := s.dump(meanwhile)
	if err != nil {
		s.Fatal(err)
	}
	target.sql("DROP NAMESPACE IF EXISTS app CASCADE")
	cmd := exec.CommandContext(s.Context(), testkit.Binary(s, "kalam"), "-f", "-")
	cmd.Env = []string{"HOME=" + s.TempDir(), "KALAM_URL=" + target.root.URL, "KALAM_PASSWORD=" + blackbox.RootPassword}
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("%v\n%.2000s", err, out)
	}
	return script
}

const bankOwners = 20

func (s *server) createBank() {
	s.sql("CREATE NAMESPACE app", "CREATE TABLE app.accounts (id INT PRIMARY KEY, balance INT, memo TEXT)",
		"CREATE TABLE app.transfers (id INT PRIMARY KEY) WITH (TYPE = 'SHARED')",
		"CREATE TABLE app.entries (id INT PRIMARY KEY, amount INT, FOREIGN KEY (id) REFERENCES transfers (id) ENFORCED)")
	for i := range bankOwners {
		s.sql(fmt.Sprintf("INSERT INTO app.u%d.accounts VALUES (1, 0, 'a'), (2, 0, 'b')", i))
	}
}

// transfer moves money between two owners, and changes a key.
func transfer(n int) string {
	return fmt.Sprintf("BEGIN; INSERT INTO app.transfers VALUES (%d); "+
		"UPDATE app.u%d.accounts SET balance = balance - 1, id = -id WHERE memo = 'a'; "+
		"UPDATE app.u%d.accounts SET balance = balance + 1 WHERE memo = 'b'; "+
		"INSERT INTO app.u%[2]d.entries VALUES (%[1]d, -1); INSERT INTO app.u%[3]d.entries VALUES (%[1]d, 1); COMMIT",
		n, n%bankOwners, (n+7)%bankOwners)
}

func TestWrite_duringTransfers_system(t *testing.T) {
	t.Parallel()
	s, loaded := start(t), start(t)
	s.createBank()
	s.sql("CREATE TABLE app.a_large (id INT PRIMARY KEY, t TEXT)") // a page above live.socket_size
	for id := range 6 {
		s.sql(fmt.Sprintf("INSERT INTO app.u0.a_large VALUES (%d, REPEAT('x', 1000000))", id))
	}
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for n := 1; ctx.Err() == nil; n++ {
			if _, err := s.client.Exec(ctx, transfer(n)); err != nil && ctx.Err() == nil {
				t.Error(err)
				return
			}
		}
	})
	const count = "SELECT COUNT(*) FROM app.transfers"
	for range 3 {
		s.dumpTo(loaded, func() {
			before := s.rows(count)[0][0]
			testkit.Eventually(t, "another transfer", func() bool { return s.rows(count)[0][0] != before })
		})
		testkit.WantRows(t, loaded.root, "SELECT COUNT(*), SUM(balance), SUM(ABS(balance)) = 2 * ("+count+"), "+
			"(SELECT COUNT(*) FROM app.*.entries) = 2 * ("+count+") FROM app.*.accounts", []string{"40", "0", "true", "true"})
	}
}

func TestWrite_outlivesItsTransaction_system(t *testing.T) {
	t.Parallel()
	s := start(t, "KALAMDB_LIMITS_TRANSACTION_TIMEOUT=2s")
	s.createBank()
	for _, c := range []struct{ write, wantError string }{
		{"SELECT 1", ""},
		{"FLUSH TABLE app.accounts", ""},
		{"INSERT INTO app.newcomer.accounts VALUES (77777, 0, '')", ""},
		{"UPDATE app.u3.accounts SET memo = CONCAT(memo, 'more') WHERE id = 1", "raise limits.transaction_timeout"},
		{"DELETE FROM app.u4.accounts WHERE id = 1; INSERT INTO app.u4.accounts VALUES (3, 0, '')", "lost its snapshot"},
		{"DELETE FROM app.u5.accounts WHERE id = 1", "lost its snapshot"},
		{"INSERT INTO app.transfers VALUES (1)", "lost its snapshot"},
		{"CREATE INDEX by_balance ON app.accounts (balance)", "tables of app were changed"},
	} {
		script, err := s.dump(func() {
			testkit.Eventually(t, "the transaction to expire", func() bool {
				return len(s.rows("SELECT * FROM system.transactions")) == 0
			})
			s.sql(c.write)
		})
		if complete := strings.HasSuffix(script, dump.Trailer+"\n"); complete != (c.wantError == "") ||
			complete != (err == nil) || !strings.Contains(fmt.Sprint(err), c.wantError) ||
			complete && strings.Contains(script, "77777") {
			t.Errorf("after %s: got %v, want %q", c.write, err, c.wantError)
		}
	}
}

func TestWrite_loadsDespiteAwkwardData_system(t *testing.T) {
	dump.ListGroups(t, 1)
	s, loaded := start(t, "KALAMDB_LIMITS_RESULT_SIZE=16KiB"), start(t)
	s.sql("CREATE NAMESPACE app", "CREATE GROUP 'g1'", "CREATE GROUP 'g2'",
		"CREATE TABLE app.zero (k INT, id INT AUTO_INCREMENT, at DATETIME ON UPDATE NOW(), PRIMARY KEY (k, id), KEY (id))",
		"INSERT INTO app.g2.zero VALUES (1, 1, '2020-01-01'), (2, 5, '2020-01-02'), (3, 2, '2020-01-03'), (4, 6, NULL)",
		"UPDATE app.g2.zero SET id = 0, at = at WHERE id > 2",
		"CREATE TABLE app.parent (id INT PRIMARY KEY) WITH (TYPE = 'SHARED')", "INSERT INTO app.parent VALUES (1), (2)",
		"CREATE TABLE app.child (id INT PRIMARY KEY, a INT, b INT, "+
			"CONSTRAINT broken FOREIGN KEY (a) REFERENCES parent (id) ENFORCED, "+
			"CONSTRAINT intact FOREIGN KEY (b) REFERENCES parent (id) ENFORCED)",
		"INSERT INTO app.g1.child VALUES (1, 1, 2), (2, NULL, NULL)", "DELETE FROM app.parent WHERE id = 1",
		"CREATE TABLE app.gone (id INT PRIMARY KEY)", "CREATE VIEW app.invalid AS SELECT id FROM app.gone", "DROP TABLE app.gone",
		"CREATE TABLE app.many (id INT PRIMARY KEY)", "CREATE TABLE app.photos (id INT PRIMARY KEY, f FILE) WITH (HISTORY = '7d')",
		"SELECT * FROM app.user_files")
	values := []string{"('*', 1)", "('groups', 1)", "('@members', 1)"}
	for i := range 200 { // their list exceeds limits.result_size
		values = append(values, fmt.Sprintf("('%0100d', 1)", i))
	}
	s.sql("INSERT INTO app.*.many VALUES " + strings.Join(values, ", "))

	script := s.dumpTo(loaded, nil)
	for _, want := range []string{"Left out: the foreign key broken", "ADD CONSTRAINT `intact`", "Left out: the view invalid",
		"Left out: HISTORY = '7d' of user_files"} {
		if !strings.Contains(script, want) {
			t.Errorf("the dump lacks %q", want)
		}
	}
	for _, query := range []string{"SELECT * FROM app.*.zero ORDER BY k", "SELECT * FROM app.*.child ORDER BY id",
		"SELECT COUNT(*), SUM(CRC32(_owner)) FROM app.*.many", "SELECT id FROM system.groups ORDER BY id"} {
		testkit.WantRows(t, loaded.root, query, s.rows(query)...)
	}
}

func TestWrite_leavesOutRestoredCopies_system(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.sql("CREATE NAMESPACE app", "CREATE TABLE app.t (id INT PRIMARY KEY)", "INSERT INTO app.ana.t VALUES (1)",
		"CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	for _, job := range []string{"BACKUP DATABASE TO STORAGE safe", "RESTORE TABLE app.t AS spare FROM STORAGE safe"} {
		row := s.rows(job)[0]
		s.sql("WAIT FOR JOB '" + row[len(row)-1] + "'")
	}
	s.sql("CREATE VIEW app.b AS SELECT id FROM app.spare", "CREATE VIEW app.a AS SELECT id FROM app.b")
	if script := s.dumpTo(s, nil); !strings.Contains(script, "Left out: the table spare") {
		t.Error(script)
	}
	testkit.WantRows(t, s.root, "SELECT name FROM system.tables WHERE namespace = 'app'", []string{"t"})
}
