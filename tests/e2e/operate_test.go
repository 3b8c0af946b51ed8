package e2e_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// process starts a server of the test's own, which a bad end does not fail.
func process(t *testing.T, opts blackbox.Options) (*blackbox.Process, error) {
	t.Helper()
	if os.Getenv("KALAM_TEST_URL") != "" {
		t.Skip("needs a server process of its own")
	}
	if opts.Binary == "" {
		opts.Binary = testkit.Binary(t, "kalamdb-server")
	}
	if opts.DataDir == "" {
		opts.DataDir = filepath.Join(t.TempDir(), "data")
	}
	if opts.LogFile == "" {
		opts.LogFile = filepath.Join(t.TempDir(), "log")
	}
	p, err := blackbox.Start(t.Context(), opts)
	if err == nil {
		t.Cleanup(p.Kill)
	}
	return p, err
}

func rootOf(p *blackbox.Process) *blackbox.Client {
	return &blackbox.Client{
		URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword),
	}
}

// TestStart_besideAServiceOfKubernetes has the variables that a pod finds for a Service called
// kalamdb: https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
func TestStart_besideAServiceOfKubernetes(t *testing.T) {
	t.Parallel()
	p, err := process(t, blackbox.Options{Env: []string{
		"KALAMDB_SERVICE_HOST=10.0.0.11", "KALAMDB_SERVICE_PORT=8080", "KALAMDB_SERVICE_PORT_HTTP=8080",
		"KALAMDB_PORT=tcp://10.0.0.11:8080", "KALAMDB_PORT_8080_TCP=tcp://10.0.0.11:8080",
		"KALAMDB_PORT_8080_TCP_PROTO=tcp", "KALAMDB_PORT_8080_TCP_PORT=8080",
		"KALAMDB_PORT_8080_TCP_ADDR=10.0.0.11",
	}})
	if err != nil {
		t.Fatal(err)
	}
	testkit.WantRows(t, rootOf(p), "SELECT 1", []string{"1"})
}

// TestHangUp moves the log away as logrotate does: the server goes on in a new one.
func TestHangUp(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "server.log")
	p, err := process(t, blackbox.Options{Env: []string{"KALAMDB_LOGGING_FILE=" + log}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(log, log+".1"); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(p.PID(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "a new log, or the server's end", func() bool {
		_, err := os.Stat(log)
		return err == nil || !p.Alive()
	})
	if !p.Alive() {
		t.Fatal("SIGHUP ended the server")
	}
	testkit.WantRows(t, rootOf(p), "SELECT 1", []string{"1"})
}

// TestIdleConnections has more idle connections than the process may have files open: the
// store still gets the files that it needs.
//
// It is serial: a script cannot be run while a concurrent fork still has it open for writing.
func TestIdleConnections(t *testing.T) {
	const files = 256
	script := filepath.Join(t.TempDir(), "server")
	text := fmt.Sprintf("#!/bin/sh\nulimit -n %d\nexec '%s' \"$@\"\n", files,
		testkit.Binary(t, "kalamdb-server"))
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	p, err := process(t, blackbox.Options{Binary: script})
	if err != nil {
		t.Fatal(err)
	}
	root := rootOf(p)
	testkit.Must(t, root, "CREATE NAMESPACE f; CREATE USER TABLE f.t (id INT PRIMARY KEY, s TEXT)")
	for range files + 50 {
		c, err := net.Dial("tcp", strings.TrimPrefix(p.URL, "http://"))
		if err != nil {
			break // refused, as it may be
		}
		defer c.Close()
	}
	for id := range 40 { // by the connection that root keeps; the store begins new files on the way
		if _, err := root.SQL(t.Context(), "INSERT INTO f.t VALUES ($1, $2)", id, noise(1_000_000)); err != nil {
			t.Fatalf("row %d: %v\n%s", id, err, p.Tail(20))
		}
	}
	testkit.Must(t, root, "FLUSH TABLE f.t")
	testkit.WantRows(t, root, "SELECT COUNT(*) FROM f.t", []string{"40"})
}

// TestOrigins_seeWhenToComeBack asks as a page of another origin does: scripts read only the
// headers that the answer exposes.
func TestOrigins_seeWhenToComeBack(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t, "KALAMDB_AUTH_ALLOWED_ORIGINS=https://app.example.com")
	s.Process(t)
	req, err := http.NewRequest(http.MethodPost, s.URL+"/v1/api/sql", strings.NewReader(`{"sql":"SELECT 1"}`))
	if err != nil {
		t.Fatal(err)
	}
	req.Header = s.Root().Header()
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Origin", "https://app.example.com")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	exposed := resp.Header.Get("Access-Control-Expose-Headers")
	if !strings.Contains(exposed, "Retry-After") || !strings.Contains(exposed, "ETag") {
		t.Errorf("%d, exposed are %q", resp.StatusCode, exposed)
	}
}
