package main_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/internal/dump"
)

func TestKalam_runs_repeated_scripts_in_order(t *testing.T) {
	t.Parallel()
	s := server(t)
	s.Rows("BEGIN;\nSELECT 1;\nCOMMIT", []string{"n:Int"}, []any{3})
	s.Rows("SELECT 'a\nb'", []string{"n:Int"}, []any{4})
	k := newKalam(t, "KALAM_PASSWORD=secret", "KALAM_URL="+s.URL)
	dir := t.TempDir()
	file := func(name, text string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	one, bad := file("one.sql", "\ufeff\n\nSELECT 1"), file("bad.sql", "\ufeff\nBAD;")
	const cut, end = dump.Header + "\r\nSELECT 1;\r\n", dump.Trailer + "\r\n"
	for _, c := range []struct {
		args       []string
		code       int
		rows, errs string
	}{
		{[]string{"-c", "SELECT 2", "-c", "", "-c", "SELECT 1; -- a, b", "-c", "SELECT 2"}, 0, "212", ""},
		{[]string{"-c", "BEGIN", "-c", "SELECT 1", "-c", "COMMIT"}, 0, "3", ""},
		{[]string{"-c", "SELECT 1", "-c", `\q`, "-c", "SELECT 2"}, 0, "1", ""},
		{[]string{"-c", "SELECT 1", "-c", "BAD", "-c", "SELECT 2"}, 1, "1", "stopped in -c number 2"},
		{[]string{"-f", one, "-f", "-", "-f", one}, 0, "121", ""},
		{[]string{"-f", one, "-f", bad, "-f", one}, 1, "1", "line 2"},
		{[]string{"-f", one, "-f", bad}, 1, "1", "stopped in " + bad},
		{[]string{"-f", one, "-f", filepath.Join(dir, "missing.sql")}, 2, "", "no such file"},
		{[]string{"-f", file("two.sql", cut+end+cut+end+"SELECT 2")}, 0, "112", ""},
		{[]string{"-f", one, "-f", file("cut.sql", "\ufeff"+cut)}, 1, "", "nothing was loaded"},
		{[]string{"-f", file("first.sql", cut+"SEL"+cut+end)}, 1, "", "cut short"},
		{[]string{"-f", file("letter.sql", cut+"SELECT '\xc3")}, 1, "", "cut short"},
		{[]string{"-f", file("header.sql", cut[:30])}, 1, "", "cut short"},
		{[]string{"-f", file("empty.sql", ""), "-f", file("title.sql", "-- KalamDB\nSELECT 1")}, 0, "1", ""},
		{[]string{"-f", dir}, 2, "", dir + " is a directory"},
		{[]string{"-f", "", "-c", "SELECT 1"}, 0, "1", ""},
		{[]string{"-f", file("crlf.sql", "SELECT 'a\r\nb';\r\n")}, 0, "4", ""},
	} {
		out, errs, code := k.run("SELECT 2", append(c.args, "--format", "ndjson")...)
		rows := strings.NewReplacer(`{"n":`, "", "}\n", "").Replace(out)
		if code != c.code || rows != c.rows || !strings.Contains(errs, c.errs) {
			t.Errorf("kalam %q: exit %d\nstdout %s\nstderr %s", c.args, code, out, errs)
		}
	}
	for _, args := range [][]string{nil, {"-f", "-"}} { // a pipe; the cut statement must not run
		out, errs, code := k.run(cut+"SELECT 2", append(args, "--format", "ndjson")...)
		if code != 1 || out != `{"n":1}`+"\n" || !strings.Contains(errs, "a part of it was loaded") {
			t.Errorf("kalam %q: exit %d\nstdout %s\nstderr %s", args, code, out, errs)
		}
	}
}

func TestKalam_explains_wrong_arguments(t *testing.T) {
	t.Parallel()
	k := newKalam(t)
	for args, want := range map[string]string{
		"restore":           "missing argument STORAGE; see kalam restore --help",
		"backup":            "missing argument STORAGE;",
		"open":              "missing argument FILE.zip;",
		"receipt":           "missing argument FILE;",
		"import":            "missing arguments TABLE and FILE;",
		"files put a":       "missing argument NAMESPACE/PATH;",
		"files get":         "missing argument NAMESPACE/PATH;",
		"files rm":          "missing argument NAMESPACE/PATH;",
		"cluster replace":   "missing arguments NUMBER and NODE;",
		"files get a b c":   `unexpected argument "c"`,
		"export a b":        `unexpected argument "b"`,
		"--password-file -": "--password-file cannot read standard input",
	} {
		k.want(2, "", want, "", strings.Fields(args)...)
	}
}

func TestKalam_explains_a_wrong_url(t *testing.T) {
	t.Parallel()
	s := server(t)
	ours := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"status":"error","error":{"code":"NOT_FOUND","message":"no endpoint"}}`, http.StatusNotFound)
	}))
	defer ours.Close()
	remote := strings.Replace(s.URL, "127.0.0.1", "LOCALHOST", 1) // kalam treats this spelling as another machine
	for _, url := range []string{s.URL + "/foo", remote + "/foo", ours.URL} {
		for _, login := range []string{"--user=root", "--user=alice", "--token=t"} {
			newKalam(t).want(3, "", "no KalamDB API at "+url+" (HTTP status 404); check --url", "", "--url", url, login, "-c", "SELECT 1")
		}
		newKalam(t, "KALAM_PASSWORD=secret").want(3, "", "check --url", "", "--url", url, "-c", "SELECT 1")
	}
	newKalam(t).want(3, "", "cannot log in as", "", "--url", remote, "-c", "SELECT 1")
	_, errs, code := newKalam(t).run("", "--url", "https"+strings.TrimPrefix(s.URL, "http"), "-c", "SELECT 1")
	if code != 3 || !strings.Contains(errs, "use http://") || strings.Contains(errs, "start a server") {
		t.Errorf("exit %d: %s", code, errs)
	}
}
