package definitions_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

// asRoot returns a copy of d whose shell logs in as root.
func (d *database) asRoot() *database {
	c := *d
	c.ana = &blackbox.Client{URL: d.root.URL, Authorization: blackbox.Bearer(blackbox.RootUser, time.Now())}
	return &c
}

// changedByDump matches the parts of a definition that a dump leaves out or spells out.
var changedByDump = regexp.MustCompile("STORAGE = 'other', |,\n[^\n]*REFERENCES `outside`[^,\n]*|\\([06]\\)")

// roundTripDump loads a dump into an empty server, and compares rows and definitions.
func (d *database) roundTripDump(want state) {
	d.asRoot().kalam("dump", "app", "--out", "app.sql")
	s := testkit.Start(d, "KALAMDB_STORAGE_DURABILITY=interval", "KALAMDB_STORAGE_SHARDS=3", "KALAMDB_MYSQL_EXACT=true")
	loaded := &database{T: d.T, root: s.Root(), ana: s.User(d, "ana"), home: d.home}
	loaded.asRoot().kalam("-f", "app.sql")
	for _, f := range d.tables {
		if !f.stream() {
			loaded.tables = append(loaded.tables, f)
		}
		definition := func(db *database) string {
			return changedByDump.ReplaceAllString(fmt.Sprint(db.run(db.root, "SHOW CREATE TABLE app."+f.name)), "")
		}
		if got, want := definition(loaded), definition(d); got != want && !strings.Contains(want, " FILE") {
			d.Errorf("the loaded definition is\n%s\nwant\n%s", got, want)
		}
	}
	loaded.expect("a dump", "app", want)
}

func TestDump_strictNamespace_system(t *testing.T) {
	s := testkit.Start(t)
	s.Process(t) // the names are fixed, so the server must be the test's own
	d := &database{T: t, root: s.Root(), home: t.TempDir()}
	d.run(d.root, "CREATE NAMESPACE app; CREATE TABLE app.a (id INT PRIMARY KEY); ALTER NAMESPACE app STRICT; "+
		"CREATE TABLE app.b (id INT PRIMARY KEY REFERENCES a (id), s TEXT COLLATE utf8mb4_general_ci)")
	show := func() string {
		return fmt.Sprint(d.run(d.root, "SHOW CREATE DATABASE app"), d.run(d.root, "SHOW CREATE TABLE app.a"),
			d.run(d.root, "SHOW CREATE TABLE app.b"))
	}
	want := show()
	d.asRoot().kalam("dump", "app", "--out", "app.sql")
	d.run(d.root, "DROP NAMESPACE app CASCADE")
	d.asRoot().kalam("-f", "app.sql")
	if got := show(); got != want || !strings.Contains(got, "STRICT") {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDump_loadsIntoMySQL_packages(t *testing.T) {
	server, err := mariadb.StartMySQL(t.Context(), []string{"--skip-log-bin", "--innodb-flush-method=nosync"}, nil)
	if errors.Is(err, mariadb.ErrNoMySQL) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	db, err := server.Open("?multiStatements=true")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, options := range []string{"", "WITH (compatibility = 'mysql')"} {
		d := newDatabase(t, options)
		for n := range 3 {
			d.insert(n)
		}
		// MySQL's TIME ends before the fixture's.
		script := strings.ReplaceAll(d.asRoot().kalam("dump", "app", "--mysql"), "838:59:59.99", "838:59:58.99")
		if _, err := db.ExecContext(t.Context(), "DROP DATABASE IF EXISTS app;\n"+script); err != nil {
			t.Fatal(err)
		}
		for _, f := range d.owned() {
			name := f.name
			if options == "" { // only tables with MySQL's defaults keep their capitals
				name = strings.ToLower(name)
			}
			query := "SELECT COUNT(*) FROM app." + name + " WHERE _owner = 'ana'"
			want := 3
			if f.stream() {
				want = 0
			}
			if f.probe != "" && !strings.Contains(f.probe, "838:") {
				query, want = query+" AND "+f.probe, 1
			}
			var got int
			if err := db.QueryRowContext(t.Context(), query).Scan(&got); err != nil || got != want {
				t.Errorf("%s: got %d, %v; want %d", query, got, err, want)
			}
		}
	}
}
