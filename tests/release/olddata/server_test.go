package olddata_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// server is a running server of the current release.
type server struct {
	t    *testing.T
	dir  string // contains the data directory, "data"
	root *blackbox.Client

	onlyCodes bool // shell leaves out warnings, and the messages of errors
}

// start starts a server on dir/data, and stops it when the test ends. In env, @PORT@ stands for its
// port.
func start(t *testing.T, dir string, env ...string) *server {
	t.Helper()
	port := testkit.FreePort(t)
	for i := range env {
		env[i] = strings.ReplaceAll(env[i], "@PORT@", strconv.Itoa(port))
	}
	p, err := blackbox.Start(t.Context(), blackbox.Options{
		Binary: testkit.Binary(t, "kalamdb-server"), DataDir: filepath.Join(dir, "data"), Env: env, Port: port,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Stop(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("the server's last lines:\n%s", p.Tail(20))
		}
	})
	return &server{t: t, dir: dir, root: &blackbox.Client{
		URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword),
	}}
}

// shell runs kalam and returns its output, which includes the errors of statements.
func (s *server) shell(password string, args ...string) string {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), testkit.Binary(s.t, "kalam"),
		append([]string{"--url", s.root.URL, "--format", "ndjson"}, args...)...)
	cmd.Env = append(os.Environ(), "HOME="+s.dir, "KALAM_PASSWORD="+password)
	var output, messages strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	if s.onlyCodes {
		cmd.Stderr = &messages
	}
	err := cmd.Run()
	var failed *exec.ExitError
	if err != nil && !errors.As(err, &failed) {
		s.t.Fatal(err)
	}
	if failed != nil {
		output.WriteString(match("(?m)^ERROR [A-Z_]*", messages.String()))
	}
	return output.String()
}

// ask runs SQL in the shell as root, with further flags.
func (s *server) ask(sql string, flags ...string) string {
	s.t.Helper()
	return s.shell(blackbox.RootPassword, append(flags, "-c", sql)...)
}

// askIfYounger is ask for rows that expire. It returns the recorded line instead once the data
// directory is that many days old.
func (s *server) askIfYounger(days int, recorded, sql string) string {
	s.t.Helper()
	var label struct{ Created time.Time }
	s.check(json.Unmarshal([]byte(s.saved("KALAMDB")), &label))
	if time.Now().After(label.Created.AddDate(0, 0, days)) {
		s.t.Logf("skipped, because its rows have expired: %s", sql)
		return recorded + "\n"
	}
	return s.ask(sql)
}

// get returns the body of a GET request. group may be "".
func (s *server) get(path, authorization, group string) string {
	s.t.Helper()
	return s.request(http.MethodGet, path, authorization, group, nil)
}

// request returns the body of the response, and fails the test unless that is a success.
func (s *server) request(method, path, authorization, group string, content []byte) string {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.root.URL+path, bytes.NewReader(content))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("Authorization", authorization)
	if group != "" {
		req.Header.Set("X-Group-ID", group)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode/100 != 2 {
		s.t.Fatalf("%s %s: %s %s, %v", method, path, resp.Status, body, err)
	}
	return string(body)
}

// complete runs a statement that starts a job, and fails the test unless the job completes. It
// returns the job's row.
func (s *server) complete(sql string, flags ...string) string {
	s.t.Helper()
	var job struct {
		ID     string `json:"job_id"`
		Status string `json:"status"`
	}
	row := s.ask(sql, flags...)
	if json.Unmarshal([]byte(row), &job) != nil || job.ID == "" {
		s.t.Fatalf("%s: %s", sql, row)
	}
	row = s.ask("WAIT FOR JOB '" + job.ID + "'")
	if json.Unmarshal([]byte(row), &job) != nil || job.Status != "completed" {
		s.t.Fatalf("%s: %s", sql, row)
	}
	return row
}

// addStorage creates the storage safe on a folder.
func (s *server) addStorage(folder string) {
	s.t.Helper()
	testkit.Must(s.t, s.root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+folder+"')")
}
