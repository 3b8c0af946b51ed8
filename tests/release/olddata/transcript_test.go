package olddata_test

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// A transcript collects a server's answers in the form in which they were recorded.
type transcript struct {
	*server
	text string
}

func (r *transcript) add(text string) { r.text += text }

func (r *transcript) section(title string) { r.add("-- " + title + "\n") }

// sql adds the answer to a statement of root.
func (r *transcript) sql(sql string, flags ...string) { r.add(r.ask(sql, flags...)) }

// awaitRows adds the answer to a query once that has rows.
func (r *transcript) awaitRows(sql string) {
	testkit.Eventually(r.t, sql+" returns rows", func() bool { return r.ask(sql) != "" })
	r.sql(sql)
}

// job adds the final status of the job that a statement starts.
func (r *transcript) job(sql string) { r.add(match(`"status":"[a-z]*"`, r.complete(sql))) }

// checkTables adds nothing unless a table is damaged.
func (r *transcript) checkTables(tables ...string) {
	for _, table := range tables {
		for line := range strings.Lines(r.ask("CHECK TABLE " + table)) {
			if !strings.Contains(line, `"status":"ok"`) {
				r.add(line)
			}
		}
	}
}

// outcome adds the part of an HTTP response that shows whether its request succeeded.
func (r *transcript) outcome(body string) {
	r.add(match(`"code":"[A-Z_]*"|access_token|"outcome":"[a-z]*"`, body))
}

// saved returns a file that was stored beside the release's data, such as a token.
func (s *server) saved(name string) string {
	text, err := os.ReadFile(filepath.Join(s.dir, "data", name))
	s.check(err)
	return strings.TrimSuffix(string(text), "\n")
}

// post returns the body of the response, whatever its status. header has names and values in turn.
func (s *server) post(path, body string, header ...string) string {
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.root.URL+path, strings.NewReader(body))
	s.check(err)
	req.Header.Set("Content-Type", "application/json")
	for ; len(header) > 0; header = header[2:] {
		req.Header.Set(header[0], header[1])
	}
	resp, err := http.DefaultClient.Do(req)
	s.check(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	s.check(err)
	return string(text)
}

// command runs a subcommand of kalam as root, in the server's folder. It must succeed.
func (s *server) command(args ...string) {
	binary, err := filepath.Abs(testkit.Binary(s.t, "kalam"))
	s.check(err)
	cmd := exec.CommandContext(s.t.Context(), binary, append(args, "--url", s.root.URL)...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), "HOME="+s.dir, "KALAM_PASSWORD="+blackbox.RootPassword)
	if output, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("kalam %v: %v\n%s", args, err, output)
	}
}

// field returns the first string in a JSON text whose name matches a pattern.
func (s *server) field(name, text string) string {
	s.t.Helper()
	found := regexp.MustCompile(`"` + name + `":"([^"]*)`).FindStringSubmatch(text)
	if found == nil {
		s.t.Fatalf("no field %s in %s", name, text)
	}
	return found[1]
}

func (s *server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
