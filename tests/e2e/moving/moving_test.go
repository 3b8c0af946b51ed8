package moving_test

import (
	"cmp"
	"crypto/sha256"
	"database/sql"
	"encoding/csv"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/server/servertest"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

var (
	rowCount   = flag.Int("rows", 5000, "rows to move")
	ownerCount = flag.Int("owners", 100, "owners of those rows")
)

func TestMain(m *testing.M) { testkit.Main(m) }

// site is a server, and a folder in which root runs commands for it.
type site struct {
	*testing.T
	root *blackbox.Client
	dir  string
}

func newSite(t *testing.T, dir string, env ...string) *site {
	s := testkit.Start(t, env...)
	s.Process(t) // the names are fixed, so the server must be the test's own
	return &site{t, s.Root(), dir}
}

// try runs a shell script. Programs in the site's folder come before the installed ones.
func (s *site) try(script string) (output string, err error) {
	cmd := exec.CommandContext(s.Context(), "sh", "-e", "-c", script)
	cmd.Dir = s.dir
	cmd.Env = []string{"HOME=" + s.dir, "KALAM_URL=" + s.root.URL, "KALAM_PASSWORD=" + blackbox.RootPassword,
		"PATH=" + s.dir + ":" + filepath.Dir(testkit.Binary(s, "kalam")) + ":" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *site) run(script string) string {
	s.Helper()
	began := time.Now()
	out, err := s.try(script)
	if err != nil {
		s.Fatalf("%s\n%v\n%s", script, err, out[max(len(out)-2000, 0):])
	}
	s.Logf("%.1f s: %.80s", time.Since(began).Seconds(), script)
	return out
}

func (s *site) sql(statements ...string) {
	s.Helper()
	for _, statement := range statements {
		testkit.Must(s, s.root, statement)
	}
}

func (s *site) write(name, content string) {
	must(s.T, os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o700))
}

func (s *site) read(name string) string {
	content, err := os.ReadFile(filepath.Join(s.dir, name))
	must(s.T, err)
	return string(content)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// summary identifies a set of rows, in any order.
type summary struct {
	rows int
	sum  [sha256.Size]byte
}

func (s *summary) add(row []string) {
	s.rows++
	for i, b := range sha256.Sum256(fmt.Appendf(nil, "%q", row)) {
		s.sum[i] += b
	}
}

const (
	noteColumns = "id INT AUTO_INCREMENT PRIMARY KEY, body TEXT, big BIGINT, price DECIMAL(20, 4), data BLOB, at DATETIME(6)"
	// asText gives the same text in KalamDB and in MySQL as writeNotes adds to its summary.
	asText = "SELECT _owner, CONCAT(id), COALESCE(body, '(none)'), CONCAT(big), CONCAT(price), LOWER(HEX(data)), " +
		"DATE_FORMAT(at, '%Y-%m-%d %H:%i:%s.%f') FROM "
)

// writeNotes writes notes.csv as PostgreSQL would, with the owners in random order.
func (s *site) writeNotes() (all summary) {
	random := rand.New(rand.NewPCG(testkit.Seed(s), 0))
	words := []string{"it's", `"so"`, `\`, `\n`, ",", ";\n", "a\rb", "-- ", "🙂", "Zoë", "NULL", "\x1a", "?", "$1", "%s"}
	var file strings.Builder
	w := csv.NewWriter(&file)
	must(s.T, w.Write([]string{"user_id", "id", "body", "big", "price", "data", "at"}))
	for id := 1; id <= *rowCount; id++ {
		body, data := "", make([]byte, random.IntN(9))
		for range random.IntN(8) {
			body += words[random.IntN(len(words))]
		}
		for i := range data {
			data[i] = byte(random.Uint32())
		}
		row := []string{fmt.Sprint(random.IntN(*ownerCount)), fmt.Sprint(id), body, fmt.Sprint(int64(random.Uint64())),
			fmt.Sprintf("%d.%04d", random.Int64N(1e16), random.IntN(1e4)), `\x` + hex.EncodeToString(data),
			time.UnixMicro(random.Int64N(4e15)).UTC().Format("2006-01-02 15:04:05.000000")}
		must(s.T, w.Write(row))
		row[2], row[5] = cmp.Or(body, "(none)"), row[5][2:]
		all.add(row)
	}
	w.Flush()
	s.write("notes.csv", file.String())
	return all
}

// wantNotes compares all owners' rows of a table with a summary.
func (s *site) wantNotes(table string, want summary) {
	s.Helper()
	var got summary
	for owner := range *ownerCount {
		for _, row := range testkit.Must(s, s.root, asText+table+" WHERE _owner = ?", fmt.Sprint(owner)).Strings() {
			got.add(row)
		}
	}
	if got != want {
		s.Errorf("the %d rows of %s differ from the %d of the file", got.rows, table, want.rows)
	}
	testkit.WantRows(s, s.root, "SELECT COUNT(*) FROM "+table, []string{fmt.Sprint(want.rows)})
}

// moveIn imports the seeded rows into app.notes.
func moveIn(t *testing.T) (*site, summary) {
	s := newSite(t, t.TempDir())
	want := s.writeNotes()
	s.sql("CREATE NAMESPACE app WITH (compatibility = 'mysql')", "CREATE TABLE app.notes ("+noteColumns+")")
	s.run("kalam import app.notes notes.csv --owner-column user_id --null ''")
	return s, want
}

func TestInAndOut_system(t *testing.T) {
	s, want := moveIn(t)
	s.wantNotes("app.*.notes", want)

	s.sql("CREATE NAMESPACE old", "CREATE TABLE old.notes (user_id INT, "+noteColumns+")",
		"CREATE TABLE old.moved ("+noteColumns+")")
	s.run("kalam import old.notes notes.csv --null ''")
	s.run("kalam import old.moved --from-table old.notes --owner-column user_id")
	s.wantNotes("old.*.moved", want)

	s.run("kalam dump app --out app.sql")
	loaded := newSite(t, s.dir)
	loaded.run("kalam -f app.sql")
	loaded.wantNotes("app.*.notes", want)
	for _, s := range []*site{s, loaded} {
		next := testkit.Must(t, s.root, "SELECT MAX(id) + 1 FROM app.`0`.notes").Strings()
		testkit.WantRows(t, s.root, "INSERT INTO app.`0`.notes (body) VALUES ('new') RETURNING id", next...)
	}
}

// In a cluster, the transactions of an import span shards with different leaders.
func TestInAndOut_inACluster_system(t *testing.T) {
	node := servertest.StartNodes(t, 4)[3]
	s := &site{t, &blackbox.Client{URL: node.URL, Authorization: blackbox.Basic("root", servertest.RootPassword)}, t.TempDir()}
	want := s.writeNotes()
	s.sql("CREATE NAMESPACE app", "CREATE TABLE app.notes ("+noteColumns+")")
	login := "KALAM_PASSWORD='" + servertest.RootPassword + "' "
	s.run(login + "kalam import app.notes notes.csv --owner-column user_id --null ''")
	s.run(login + "kalam dump app --out app.sql")
	loaded := newSite(t, s.dir)
	loaded.run("kalam -f app.sql")
	loaded.wantNotes("app.*.notes", want)
}

func TestInAndOut_toMySQL_packages(t *testing.T) {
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
	s, want := moveIn(t)
	s.run("kalam dump app --mysql --out mysql.sql")
	for statement := range strings.SplitSeq(s.read("mysql.sql"), ";\n") {
		_, err := db.ExecContext(t.Context(), statement)
		must(t, err)
	}
	if got := summarize(t, db); got != want {
		t.Errorf("MySQL's %d rows differ from the %d of the file", got.rows, want.rows)
	}
}

func summarize(t *testing.T, db *sql.DB) (all summary) {
	rows, err := db.QueryContext(t.Context(), asText+"app.notes")
	must(t, err)
	defer rows.Close()
	for row := make([]string, 7); rows.Next(); all.add(row) {
		must(t, rows.Scan(&row[0], &row[1], &row[2], &row[3], &row[4], &row[5], &row[6]))
	}
	must(t, rows.Err())
	return all
}

func TestDump_awkwardSchema_system(t *testing.T) {
	s := newSite(t, t.TempDir())
	s.sql("CREATE NAMESPACE app WITH (team = 'it''s')",
		"CREATE TABLE app.a (id INT PRIMARY KEY, b INT, note TEXT DEFAULT 'x;\r\n),' COMMENT 'CONSTRAINT `k`, (')",
		"CREATE TABLE app.b (id INT PRIMARY KEY, a INT, FOREIGN KEY (a) REFERENCES a (id) ENFORCED)",
		"ALTER TABLE app.a ADD FOREIGN KEY (b) REFERENCES b (id) ENFORCED",
		"INSERT INTO app.ana.a (id) VALUES (1)", "INSERT INTO app.ana.b VALUES (2, 1)", "UPDATE app.ana.a SET b = 2",
		"CREATE TABLE app.large (id INT PRIMARY KEY, t TEXT, b BYTES, j JSON)",
		"INSERT INTO app.ana.large VALUES (1, '', '', NULL), (3, NULL, NULL, 'null'), "+
			"(2, REPEAT('<é\n', 500000), REPEAT(X'00ff', 600000), JSON_ARRAY(REPEAT('x', 300000)))",
		"CREATE VIEW app.z AS SELECT id AS v FROM app.a", "CREATE VIEW app.v AS SELECT v FROM z")
	ana := &blackbox.Client{URL: s.root.URL, Authorization: blackbox.Bearer("ana", time.Now())}
	s.sql("CREATE USER 'ana'", "CREATE USER 'bob'")
	direct := testkit.Must(t, s.root.WithUser("ana"), "OPEN DIRECT GROUP WITH 'bob'").Strings()[0][0]
	s.sql("INSERT INTO app.`" + direct + "`.b VALUES (5, NULL)")

	notes := s.run("kalam dump app --out app.sql")
	for _, want := range []string{"Left out: accounts", "Direct groups"} {
		if !strings.Contains(notes, want) || !strings.Contains(s.read("app.sql"), want) {
			t.Errorf("the dump or its notes lack %q:\n%s", want, notes)
		}
	}
	loaded := newSite(t, s.dir)
	loaded.run("kalam -f app.sql")
	for _, query := range []string{"SHOW CREATE TABLE app.a", "SHOW CREATE VIEW app.v", "SELECT * FROM app.*.a",
		"SELECT options FROM system.namespaces WHERE name = 'app'",
		"SELECT id, MD5(t), MD5(b), MD5(j), j IS NULL FROM app.*.large ORDER BY id"} {
		testkit.WantRows(t, loaded.root, query, testkit.Must(t, s.root, query).Strings()...)
	}
	testkit.WantRows(t, loaded.root, "EXECUTE IN GROUP 'former-"+direct+"' (SELECT id FROM app.b)", []string{"5"})

	t.Run("a failed dump does not look complete", func(t *testing.T) {
		before := s.read("app.sql")
		s := newSite(t, s.dir, "KALAMDB_LIMITS_RESULT_SIZE=16KiB")
		s.sql("CREATE USER 'ana'", "CREATE NAMESPACE app", "CREATE TABLE app.t (id INT PRIMARY KEY, v TEXT)",
			"INSERT INTO app.t VALUES (1, REPEAT('x', 20000))", "CREATE NAMESPACE empty")
		for _, script := range []string{"kalam dump app --out app.sql", "kalam dump app > failed.sql", "kalam dump missing",
			"kalam dump empty --mysql > /dev/full", "kalam dump empty --mysql --token " + strings.TrimPrefix(ana.Authorization, "Bearer ")} {
			if out, err := s.try(script); err == nil {
				t.Errorf("%s succeeded:\n%.500s", script, out)
			}
		}
		partial, err := filepath.Glob(filepath.Join(s.dir, "*.partial"))
		if err != nil || len(partial) > 0 || s.read("app.sql") != before || !strings.HasSuffix(s.read("failed.sql"), "INCOMPLETE;\n") {
			t.Errorf("the failed dumps left wrong files: %v, %v", partial, err)
		}
	})
}
