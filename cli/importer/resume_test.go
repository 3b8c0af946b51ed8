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
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// numbered returns a file of n rows with the numbers from 0.
func numbered(column string, n int) string {
	var b strings.Builder
	b.WriteString(column + "\n")
	for i := range n {
		fmt.Fprintln(&b, i)
	}
	return b.String()
}

// wantNumbers checks that a table has the numbers up to n, each once, in the order of its key.
func (p *place) wantNumbers(table, column string, n int) {
	p.t.Helper()
	var got []string
	for _, r := range testkit.Must(p.t, p.server.Root(), "SELECT "+column+" FROM "+table+" ORDER BY id").Strings() {
		got = append(got, r[0])
	}
	if len(got) != n {
		p.t.Fatalf("%d rows, want %d", len(got), n)
	}
	for i, text := range got {
		if text != fmt.Sprint(i) {
			p.t.Fatalf("row %d is %s", i, text)
		}
	}
}

// An import goes on where it was after it was called off again and again, over a connection that
// breaks in the middle of requests and answers. The server makes the keys, so that nothing but
// the ids of the requests keeps rows from being doubled.
func TestRun_goes_on_after_cuts_system(t *testing.T) {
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
	const rows = 20_000
	dir := t.TempDir()
	file := filepath.Join(dir, "n.csv")
	if err := os.WriteFile(file, []byte(numbered("n", rows)), 0o600); err != nil {
		t.Fatal(err)
	}
	o := importer.Options{Client: c, Table: p.table("numbers", "(id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT)"),
		File: file, State: filepath.Join(dir, "state")}
	runs := 0
	for done := false; !done; runs++ {
		ctx, cancel := context.WithCancel(t.Context())
		o.Progress = func(s importer.Stage) {
			if !s.Sending {
				return
			}
			proxy.CutAfter(100)
			if s.Rows >= s.Begun+3000 && s.Rows < s.Total {
				cancel()
			}
		}
		r, err := importer.Run(ctx, o)
		done = err == nil
		if err != nil && ctx.Err() == nil {
			t.Fatal(err)
		}
		if done && (r.Rows != rows || r.Earlier == 0) {
			t.Errorf("report %+v", r)
		}
		cancel()
	}
	if runs < 3 || proxy.Cuts() == 0 {
		t.Errorf("%d runs, %d cuts", runs, proxy.Cuts())
	}
	p.wantNumbers(o.Table, "n", rows)
	if _, err := os.Stat(o.State); !os.IsNotExist(err) {
		t.Errorf("the state file is left: %v", err)
	}
}

func TestRun_goes_on_behind_a_row_that_was_mended_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	const rows = 5000
	o := importer.Options{Table: p.table("numbers", "(id BIGINT PRIMARY KEY)"),
		File: filepath.Join(t.TempDir(), "n.csv"), State: filepath.Join(t.TempDir(), "state")}
	content := numbered("id", rows)
	twice := strings.Replace(content, "\n2500\n", "\n7\n", 1)
	r, _, err := p.run("", twice, o)
	if err == nil || !strings.Contains(err.Error(), "line 2502: ") || r.Rows != 2000 {
		t.Fatalf("%+v, %v", r, err)
	}
	if _, _, err = p.run("", strings.Replace(twice, "\n5\n", "\n6000\n", 1), o); err == nil ||
		!strings.Contains(err.Error(), "have since changed") {
		t.Errorf("with another beginning: %v", err)
	}
	if _, _, err = p.run("", content, o); err != nil {
		t.Fatal(err)
	}
	p.wantNumbers(o.Table, "id", rows)
}

func TestRun_leaves_rows_out_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	left := filepath.Join(t.TempDir(), "left.csv")
	o := importer.Options{Table: p.table("numbers", "(id BIGINT PRIMARY KEY)"), SkipErrors: left}
	content := strings.NewReplacer("\n7\n", "\nseven\n", "\n1500\n", "\n3\n", "\n1600\n", "\n4\n").
		Replace(numbered("id", 3000))
	r, _, err := p.run("n.csv", content, o)
	if err != nil || r.Rows != 2997 || r.Left != 3 {
		t.Fatalf("%+v, %v", r, err)
	}
	text, err := os.ReadFile(left)
	if err != nil || string(text) != "id\nseven\n3\n4\n" {
		t.Errorf("%q, %v", text, err)
	}
	if _, _, err := p.run("n.csv", content, o); err == nil || !strings.Contains(err.Error(), "left.csv already exists") {
		t.Errorf("with a file that is there: %v", err)
	}
	o.SkipErrors, o.SkipExisting = "", true
	r, _, err = p.run("n.csv", numbered("id", 3000), o)
	if err != nil || r.Rows != 3 || r.Existing != 2997 {
		t.Errorf("%+v, %v", r, err)
	}
	p.wantNumbers(o.Table, "id", 3000)
}

// The rows of a dropped table are gone, so an import into one of the same name begins anew.
func TestRun_begins_anew_in_a_new_table_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	o := importer.Options{Table: p.table("numbers", "(id BIGINT PRIMARY KEY)"),
		File: filepath.Join(t.TempDir(), "n.csv"), State: filepath.Join(t.TempDir(), "state")}
	content := numbered("id", 3000)
	r, _, err := p.run("", strings.Replace(content, "\n2500\n", "\n7\n", 1), o)
	if err == nil || r.Rows != 2000 {
		t.Fatalf("%+v, %v", r, err)
	}
	p.table("numbers", "(id BIGINT PRIMARY KEY)")
	if r, _, err = p.run("", content, o); err != nil || r.Earlier != 0 {
		t.Errorf("%+v, %v", r, err)
	}
	p.wantNumbers(o.Table, "id", 3000)
}

func TestRun_splits_what_is_too_large_for_a_request_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	table := p.table("texts", "(id BIGINT PRIMARY KEY, s TEXT)")
	large := "id,s\n1,a\n2," + strings.Repeat("\t", 9<<20) + "\n3,b\n" // a tab is two bytes in JSON
	_, _, err := p.run("n.csv", large, importer.Options{Table: table})
	if err == nil || !strings.Contains(err.Error(), "line 3: ") {
		t.Errorf("a row that no request holds: %v", err)
	}
	left := filepath.Join(t.TempDir(), "left.csv")
	r, _, err := p.run("n.csv", large, importer.Options{Table: table, SkipErrors: left, SkipExisting: true})
	if err != nil || r.Left != 1 {
		t.Errorf("%+v, %v", r, err)
	}
	testkit.WantRows(t, p.server.Root(), "SELECT id, s FROM "+table+" ORDER BY id", []string{"1", "a"}, []string{"3", "b"})
}
