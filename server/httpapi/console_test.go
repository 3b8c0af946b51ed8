package httpapi_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestConsole(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	for _, path := range []string{"/", "/console", "/console/"} {
		res, body := s.Do(t, http.MethodGet, path, nil)
		if res.StatusCode != http.StatusOK || res.Request.URL.Path != "/console" || !bytes.Contains(body, []byte("console/app.js")) {
			t.Errorf("GET %s ends at %s with %d: %s", path, res.Request.URL, res.StatusCode, body)
		}
		if policy := res.Header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") {
			t.Errorf("GET %s has the policy %q", path, policy)
		}
	}

	res, plain := s.Do(t, http.MethodGet, "/console/app.js", nil, servertest.With("Accept-Encoding", "br, gzip;q=0"))
	_, compressed := s.Do(t, http.MethodGet, "/console/app.js", nil, servertest.With("Accept-Encoding", "br, gzip"))
	r, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, plain) {
		t.Errorf("the compressed script differs from the plain one: %v", err)
	}
	res, _ = s.Do(t, http.MethodGet, "/console/app.js", nil, servertest.With("If-None-Match", res.Header.Get("ETag")))
	if res.StatusCode != http.StatusNotModified {
		t.Errorf("a cached script gets %d", res.StatusCode)
	}
	if res, _ := s.Do(t, http.MethodGet, "/console/missing.js", nil); res.StatusCode != http.StatusNotFound {
		t.Errorf("a missing file gets %d", res.StatusCode)
	}
}

func TestConsole_disabled(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_CONSOLE_ENABLED=false")
	for _, path := range []string{"/", "/console", "/console/app.js"} {
		if res, _ := s.Do(t, http.MethodGet, path, nil); res.StatusCode != http.StatusNotFound {
			t.Errorf("GET %s gets %d", path, res.StatusCode)
		}
	}
}

func TestDoctor(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t)
	monitor := servertest.Bearer(newKey(t, s, "CREATE USER 'watcher' WITH API KEY ROLE monitor"))
	for _, c := range []struct {
		name    string
		headers []servertest.Header
		status  int
		problem string
	}{
		{"a dba gets all findings", []servertest.Header{servertest.Root()}, 200, "There is no backup of this database."},
		{"a monitor is told what was left out", []servertest.Header{monitor}, 200, "Not checked, because your role doesn't have access."},
		{"a user is refused", []servertest.Header{servertest.Bearer(servertest.Token("alice", time.Hour))}, 403, ""},
		{"a local caller needs credentials", nil, 401, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			res, body := s.Do(t, http.MethodGet, "/v1/api/doctor", nil, c.headers...)
			var report struct {
				Findings []struct{ Problem string }
				Fine     []string
			}
			if err := json.Unmarshal(body, &report); err != nil || res.StatusCode != c.status {
				t.Fatalf("status %d, %v: %s", res.StatusCode, err, body)
			}
			found := slices.Contains(report.Findings, struct{ Problem string }{c.problem})
			if c.problem != "" && (!found || !slices.Contains(report.Fine, "logins")) {
				t.Errorf("got %s", body)
			}
		})
	}
}
