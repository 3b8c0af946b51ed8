package definitions_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// database is a server with all fixtures in the namespace app. The user ana writes the same rows for
// herself and in the group room.
type database struct {
	*testing.T
	root, ana *blackbox.Client
	home      string // the working directory of kalam
	tables    []fixture
	erased    bool // ana is gone
}

func newDatabase(t *testing.T, namespaceOptions string) *database {
	s := testkit.Start(t, "KALAMDB_STORAGE_DURABILITY=interval", "KALAMDB_STORAGE_SHARDS=2",
		"KALAMDB_MYSQL_EXACT=true")
	s.Process(t) // the names are fixed, so the server must be the test's own
	d := &database{T: t, root: s.Root(), ana: s.User(t, "ana"), home: t.TempDir(), tables: fixtures()}
	for _, storage := range []string{"safe", "other"} {
		d.run(d.root, "CREATE STORAGE "+storage+" TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	}
	d.run(d.root, "CREATE NAMESPACE app "+namespaceOptions+"; CREATE NAMESPACE outside;"+
		"CREATE SHARED TABLE outside.t (v INT PRIMARY KEY) WITH (ACCESS = 'public');"+
		"INSERT INTO outside.t VALUES (1), (2), (3); CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'ana'")
	for _, f := range d.tables {
		d.run(d.root, f.create())
		d.alter(&f, f.setup)
	}
	d.write("a.txt", "content")
	d.kalam("files", "put", "a.txt", "app/a.txt")
	d.kalam("files", "put", "a.txt", "app/a.txt", "--group", "room")
	return d
}

// run runs statements, and returns the rows of the last one.
func (d *database) run(c *blackbox.Client, sql string) [][]string {
	d.Helper()
	answer, err := c.Do(d.Context(), blackbox.Request{SQL: sql})
	if err == nil && answer.Error != nil {
		err = answer.Error
	}
	if err != nil {
		d.Errorf("%s: %v", sql, err)
		return nil
	}
	return answer.Results[len(answer.Results)-1].Strings()
}

// await waits for the jobs that a statement has started, which must not fail.
func (d *database) await(c *blackbox.Client, sql string) [][]string {
	d.Helper()
	rows := d.run(c, sql)
	for _, job := range d.run(d.root, "SELECT job_id FROM system.jobs WHERE kind <> 'sweep' "+
		"AND status NOT IN ('completed', 'skipped')") {
		end := d.run(d.root, "WAIT FOR JOB '"+job[0]+"'")
		if len(end) != 1 || end[0][2] != "completed" && end[0][2] != "skipped" {
			d.Fatalf("%s: %v", sql, end)
		}
	}
	return rows
}

func (d *database) alter(f *fixture, sql string) {
	d.Helper()
	for statement := range strings.SplitSeq(sql, ";") {
		if statement != "" {
			d.await(d.root, strings.ReplaceAll(statement, "@", "app."+f.name))
		}
	}
}

// insert adds row n of each fixture.
func (d *database) insert(n int) {
	for _, owner := range []string{"app.", "app.room."} {
		file := testkit.Must(d, d.ana, "SELECT id FROM "+owner+"user_files").Strings()[0][0]
		for _, f := range d.tables {
			sql := fmt.Sprintf("INSERT INTO %s (n, %s) VALUES (%d, %s)", owner+f.name, f.columns, n,
				strings.ReplaceAll(f.rows[n], "$file", "'"+file+"'"))
			if f.options == usersOnly && owner != "app." {
				continue
			}
			if !f.shared() {
				d.run(d.ana, sql)
			} else if owner == "app." {
				d.run(d.root, sql)
			}
		}
	}
}

// owned returns the fixtures whose rows belong to users and groups.
func (d *database) owned() []fixture {
	return slices.DeleteFunc(slices.Clone(d.tables), func(f fixture) bool { return f.shared() })
}

// deleteRows deletes ana's own rows. With keepStreams, it leaves those that backups lack.
func (d *database) deleteRows(keepStreams bool) {
	for _, f := range slices.Backward(d.owned()) {
		if !f.stream() || !keepStreams {
			d.run(d.ana, "DELETE FROM app."+f.name)
		}
	}
}

// columns returns a select list with the invisible columns too. exact tells JSON's null from NULL.
func (d *database) columns(table string, exact bool) string {
	var list []string
	for _, c := range d.run(d.root, "DESCRIBE "+table) {
		if name := "`" + c[0] + "`"; c[5] != "SYSTEM" && c[0] != rewriteColumn {
			if list = append(list, name); exact {
				list = append(list, name+" IS NULL")
			}
		}
	}
	return strings.Join(list, ", ")
}

// state has the rows of each table as text, by owner and table.
type state map[[2]string]string

// read returns the state of a namespace, and checks its tables.
func (d *database) read(ns string) state {
	d.Helper()
	s := make(state)
	for _, f := range d.tables {
		columns := d.columns(ns+"."+f.name, true)
		for owner, table := range map[string]string{"ana": ns + "." + f.name, "room": ns + ".room." + f.name} {
			c := d.root
			if owner == "ana" {
				c = d.ana
			}
			if owner == "ana" && d.erased || owner == "room" && f.shared() || f.stream() && ns != "app" {
				continue
			}
			rows := d.run(c, "SELECT "+columns+" FROM "+table+" ORDER BY n")
			s[[2]string{owner, f.name}] = fmt.Sprintf("%q", rows)
			if f.probe != "" && len(rows) == len(f.rows) &&
				len(d.run(c, "SELECT n FROM "+table+" WHERE "+f.probe)) != 1 {
				d.Errorf("%s does not have one row with %s", table, f.probe)
			}
		}
		for _, finding := range d.run(d.root, "CHECK TABLE "+ns+"."+f.name) {
			if !slices.Contains(finding, "ok") {
				d.Errorf("CHECK TABLE %s.%s: %v", ns, f.name, finding)
			}
		}
	}
	return s
}

// expect compares a namespace with a state.
func (d *database) expect(after, ns string, want state) {
	d.Helper()
	for key, got := range d.read(ns) {
		if got != want[key] {
			d.Errorf("after %s, %v has\n     %s\nwant %s", after, key, got, want[key])
		}
	}
}

func (d *database) write(name, content string) {
	if err := os.WriteFile(filepath.Join(d.home, name), []byte(content), 0o600); err != nil {
		d.Fatal(err)
	}
}

// kalam runs the shell as ana, and returns its standard output.
func (d *database) kalam(args ...string) string {
	d.Helper()
	if args[0] != "open" {
		args = append(args, "--token", strings.TrimPrefix(d.ana.Authorization, "Bearer "))
	}
	cmd := exec.CommandContext(d.Context(), testkit.Binary(d, "kalam"), args...)
	var problems strings.Builder
	cmd.Dir, cmd.Stderr = d.home, &problems
	cmd.Env = []string{"HOME=" + d.home, "KALAM_URL=" + d.ana.URL}
	out, err := cmd.Output()
	if err != nil {
		d.Errorf("kalam %.80s: %v\n%s", args, err, &problems)
	}
	return string(out)
}
