package importer_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// wantOwned checks the result of a query, in which @ stands for all owners' rows of a table.
func (p *place) wantOwned(table, query, want string) {
	p.t.Helper()
	query = strings.ReplaceAll(query, "@", strings.Replace(table, ".", ".*.", 1))
	if got := fmt.Sprint(testkit.Must(p.t, p.server.Root(), query).Strings()); got != want {
		p.t.Errorf("%s:\n got %s\nwant %s", query, got, want)
	}
}

func TestRun_ownerColumn_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	root := p.server.Root()
	for _, sql := range []string{"CREATE GROUP 'room'", "CREATE USER 'gone'", "DROP USER 'gone'"} {
		testkit.Must(t, root, sql)
	}
	const columns = "(id INT AUTO_INCREMENT PRIMARY KEY, b BYTES, at TIMESTAMP)"
	const all = "SELECT _owner, id FROM @ ORDER BY _owner, id"
	o := importer.Options{Table: p.table("t", columns), OwnerColumn: "user_id"}

	const file = "id,user_id,b,at\n7,Ana,\\x00ff,2026-04-13 08:30:00.5+02\n7,room,,\n1,,,\n2, x,,\n0,bob,,\n" +
		"3,gone,,\n8,a`b.c,,\n7,Ana,,\n4,system,,\n9,Ana,,\n5,groups,,\n"
	_, notes, err := p.run("t.csv", file, o)
	if err == nil || !strings.Contains(notes, `line 4, column user_id: "" is empty`) ||
		!strings.Contains(notes, "line 5, column user_id") || !strings.Contains(notes, "line 6, column id") {
		t.Errorf("got %v with the notes\n%s", err, notes)
	}
	p.wantOwned(o.Table, all, "[]")

	o.SkipErrors = filepath.Join(t.TempDir(), "left.csv")
	if r, _, err := p.run("t.csv", file, o); err != nil || r.Rows != 5 || r.Left != 6 {
		t.Errorf("got %+v, %v", r, err)
	}
	testkit.Must(t, root, "INSERT INTO "+p.ns+".`Ana`.t () VALUES ()")
	p.wantOwned(o.Table, all, "[[Ana 7] [Ana 9] [Ana 10] [a`b.c 8] [groups 5] [room 7]]")
	p.wantOwned(o.Table, "SELECT HEX(b), at FROM @ WHERE b IS NOT NULL", "[[00FF 2026-04-13T06:30:00.500000Z]]")
	testkit.WantRows(t, root, "EXECUTE IN GROUP 'room' (SELECT id FROM "+o.Table+")", []string{"7"})

	o.SkipErrors, o.SkipExisting = "", true
	if r, _, err := p.run("t.json", `[{"id":7,"user_id":"Ana"},{"id":7,"user_id":42}]`, o); err != nil || r.Rows != 1 || r.Existing != 1 {
		t.Errorf("got %+v, %v", r, err)
	}
	p.wantOwned(o.Table, "SELECT id FROM @ WHERE _owner = '42'", "[[7]]")
	if _, notes, err := p.run("t.ndjson", `{"id":20}`+"\n"+`{"id":21,"user_id":"x"}`, o); err == nil || !strings.Contains(notes, "line 1") {
		t.Errorf("an object without an owner: %v\n%s", err, notes)
	}
	if _, _, err := p.run("t.csv", "id\n30\n", o); !fault.Is(err, fault.ColumnNotFound) {
		t.Errorf("a file without owners: %v", err)
	}

	o.Table = p.table("stored", "(id INT PRIMARY KEY, user_id INT)")
	if _, _, err := p.run("t.csv", "id,user_id\n1,5\n", o); err != nil {
		t.Error(err)
	}
	p.wantOwned(o.Table, "SELECT * FROM @", "[[5 1 5]]")
	o.Table = p.table("authored", "(id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who')")
	if _, _, err := p.run("t.csv", "id,user_id\n1,5\n", o); !fault.Is(err, fault.Unsupported) {
		t.Errorf("a table with AUTHOR: %v", err)
	}
}

// The server makes the keys, so only the ids of the requests keep rows from being doubled.
func TestRun_ownerColumnResumes_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	proxy, err := blackbox.NewProxy(p.server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	c, err := client.New(client.Options{URL: proxy.URL, User: blackbox.RootUser, Password: blackbox.RootPassword})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const rows, refused = 3000, 2222
	dir := t.TempDir()
	o := importer.Options{Client: c, OwnerColumn: "who", File: filepath.Join(dir, "n.csv"), State: filepath.Join(dir, "state"),
		Table: p.table("t", "(id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT CHECK (n >= 0))")}
	content := "who,n\n"
	for i := range rows {
		content += fmt.Sprintf("u%d,%d\n", i%97, i)
	}
	write := func(name, content string) {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(o.File, strings.Replace(content, fmt.Sprint(",", refused), ",-1", 1))
	var stale []byte
	for mended := false; ; {
		ctx, cancel := context.WithCancel(t.Context())
		o.Progress = func(s importer.Stage) {
			if s.Sending && s.Rows >= s.Begun+600 && s.Rows < s.Total {
				proxy.CutAfter(100)
				cancel()
			}
		}
		_, err := importer.Run(ctx, o)
		interrupted := ctx.Err() != nil
		cancel()
		if err == nil {
			break
		}
		switch {
		case !interrupted && (mended || !strings.Contains(err.Error(), fmt.Sprint("line ", refused+2))):
			t.Fatal(err)
		case !interrupted:
			write(o.File, content)
			mended = true
		case stale == nil:
			if stale, err = os.ReadFile(o.State); err != nil {
				t.Fatal(err)
			}
		case len(stale) > 0: // as if the last run had been killed before it saved its progress
			write(o.State, string(stale))
			stale = stale[:0]
		}
	}
	p.wantOwned(o.Table, "SELECT COUNT(*), COUNT(DISTINCT n), SUM(_owner <> CONCAT('u', n % 97)) FROM @",
		fmt.Sprintf("[[%d %[1]d 0]]", rows))
}

func TestRun_namesThatDifferOnlyInPunctuation_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	const columns = "(_id INT, id INT, _id_ INT)"
	o := importer.Options{FromTable: p.table("source", columns), Table: p.table("target", columns)}
	testkit.Must(t, p.server.Root(), "INSERT INTO "+o.FromTable+" VALUES (1, 2, 3)")
	if _, notes, err := p.runFile(o); err != nil {
		t.Fatal(err, notes)
	}
	testkit.WantRows(t, p.server.Root(), "SELECT CONCAT(_id, id, _id_) FROM "+o.Table, []string{"123"})
}

// Each key makes the pages of the source end inside a run of equal first columns.
func TestRun_fromTable_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	root := p.server.Root()
	const rows = 2100
	for _, c := range []struct{ first, value, key string }{
		{"ENUM('z', 'a', 'm')", "ELT(n % 3 + 1, 'z', 'a', 'm')", ", PRIMARY KEY (k, n)"},
		{"VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED", "ELT(n % 3 + 1, 'a', 'B', 'A')", ", PRIMARY KEY (k, n)"},
		{"VARBINARY(2)", "UNHEX(ELT(n % 3 + 1, '00', 'ff', 'ff00'))", ", PRIMARY KEY (k, n)"},
		{"BIGINT UNSIGNED", "18446744073709551615 - n % 3", ", PRIMARY KEY (k, n)"},
		{"TIMESTAMP", "CONCAT('2026-01-01 00:00:00.00000', n % 3)", ", PRIMARY KEY (k, n)"},
		{"JSON", "ELT(n % 4, 'null', '\"null\"', '[1.5]')", ""},
	} {
		columns := "(k " + c.first + ", n INT" + c.key + ")"
		o := importer.Options{FromTable: p.table("source", columns), Table: p.table("target", columns)}
		testkit.Must(t, root, fmt.Sprintf("INSERT INTO %s WITH RECURSIVE d (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM d "+
			"WHERE i < 99) SELECT %s, n FROM (SELECT a.i * 100 + b.i AS n FROM d a, d b) x WHERE n < %d", o.FromTable, c.value, rows))
		if r, notes, err := p.runFile(o); err != nil || r.Rows != rows {
			t.Fatalf("%s: %+v, %v\n%s", c.first, r, err, notes)
		}
		testkit.WantRows(t, root, "SELECT COUNT(*) FROM "+o.FromTable+" a JOIN "+o.Table+" b ON a.n = b.n AND a.k <=> b.k",
			[]string{fmt.Sprint(rows)})
	}

	o := importer.Options{FromTable: p.ns + ".source", Table: p.table("target", "(k JSON, n INT)")}
	o.Progress = func(s importer.Stage) {
		if s.Sending {
			testkit.Must(t, root, "INSERT INTO "+o.FromTable+" VALUES (NULL, -1)")
		}
		if !s.Sending && s.Rows == 2000 { // the check has read its last page
			testkit.Must(t, root, "UPDATE "+o.FromTable+" SET n = -2 WHERE n = 2050")
		}
	}
	if _, _, err := p.runFile(o); err == nil || !strings.Contains(err.Error(), "changed during the import") {
		t.Errorf("a source that changes: %v", err)
	}
}

func TestRun_exactNamesWin_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	o := importer.Options{OwnerColumn: "user_id"}
	for _, file := range [][2]string{
		{"t.csv", "id,user_id,userid\n1,ana,\n2,ana,x\n"},
		{"t.csv", "id,userid,user_id\n1,,ana\n2,x,ana\n"},
		{"t.ndjson", `{"id":1,"user_id":"ana"}` + "\n" + `{"id":2,"user_id":"ana","userid":"x"}`},
	} {
		o.Table = p.table("t", "(id INT PRIMARY KEY, userid TEXT)")
		if _, notes, err := p.run(file[0], file[1], o); err != nil {
			t.Fatal(err, notes)
		}
		p.wantOwned(o.Table, "SELECT _owner, id, COALESCE(userid, '-') FROM @ ORDER BY id", "[[ana 1 -] [ana 2 x]]")
	}

	o.Table = p.table("t", "(id INT AUTO_INCREMENT PRIMARY KEY, a TEXT, b TEXT)")
	o.Columns = map[string]string{"X": "a", "x": "b", "USER_ID": ""}
	if _, notes, err := p.run("t.csv", "id,USER_ID,user_id,x,X\n1,bob,ana,lower,upper\n", o); err != nil {
		t.Fatal(err, notes)
	}
	p.wantOwned(o.Table, "SELECT * FROM @", "[[ana 1 upper lower]]")
	if _, notes, _ := p.run("t.csv", "id,user_id\n00,ana\n", o); !strings.Contains(notes, "would be replaced") {
		t.Errorf("the id 00 has the notes %q", notes)
	}
	if _, _, err := p.run("t.csv", "i_d,id\n5,6\n", importer.Options{Table: o.Table}); !fault.Is(err, fault.ColumnNotFound) ||
		!strings.Contains(err.Error(), "--column i_d=") {
		t.Errorf("a loose match beside an exact one: %v", err)
	}
}

// The file has the keys, so its rows are sorted by owner, and later ones arrive before a refused one.
func TestRun_sortedByOwnerResumes_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	const rows = 1000
	dir := t.TempDir()
	o := importer.Options{OwnerColumn: "who", File: filepath.Join(dir, "n.csv"), State: filepath.Join(dir, "state"),
		Table: p.table("t", "(id INT PRIMARY KEY CHECK (id >= 0))")}
	content := ""
	for i := range rows {
		content += fmt.Sprintf("u%03d,%d\n", i%200, i)
	}
	run := func(content, wantError string, wantRows int64) {
		t.Helper()
		r, _, err := p.run("", "who,id\n"+content, o)
		if (err == nil) != (wantError == "") || !strings.Contains(fmt.Sprint(err), wantError) || r.Rows != wantRows {
			t.Fatalf("got %+v, %v; want %d rows and the error %q", r, err, wantRows, wantError)
		}
	}
	run("u070,-1\nu190,-1\n"+content, "line 2:", 296)
	run("u190,-1\n"+strings.Replace(content, "u000,200\n", "", 1), "no longer has 1 row", 0)
	run("u190,-1\n"+content, "line 2:", 886)
	saved, err := os.ReadFile(o.State)
	if err != nil {
		t.Fatal(err)
	}
	run(content, "", rows)
	if err := os.WriteFile(o.State, saved, 0o600); err != nil { // as if that run had been killed at its end
		t.Fatal(err)
	}
	run(content, "", rows)
	p.wantOwned(o.Table, "SELECT COUNT(*), SUM(_owner <> CONCAT('u', LPAD(id % 200, 3, '0'))) FROM @", "[[1000 0]]")
}

// A repeated request must be refused at the same row, although its other rows have arrived since.
func TestRun_skipErrorsAfterKill_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	for _, ownerColumn := range []string{"who", ""} {
		dir := t.TempDir()
		o := importer.Options{OwnerColumn: ownerColumn, File: filepath.Join(dir, "n.csv"), State: filepath.Join(dir, "state"),
			SkipErrors: filepath.Join(dir, "left.csv"), Table: p.table("t", "(who TEXT, id INT PRIMARY KEY)")}
		var saved []byte
		o.Progress = func(s importer.Stage) {
			if s.Sending && saved == nil {
				saved, _ = os.ReadFile(o.State) // an empty state fails the second run
			}
		}
		for range 2 {
			if r, _, err := p.run("", "who,id\na,1\nb,2\nb,3\nb,2\nc,4\n", o); err != nil || r.Rows != 4 || r.Left != 1 {
				t.Fatalf("owner column %q: got %+v, %v", ownerColumn, r, err)
			}
			if err := os.WriteFile(o.State, saved, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}
