// Package s3test starts a real S3 server over a folder, for tests. The server is
// a program of its own, which `make s3-server` builds; where that was not
// done, or can't be, tests that need it are skipped by name.
package s3test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// envBinary names the server's binary, instead of the one in .cache.
const envBinary = "KALAM_TEST_S3"

// Server is an S3 server. It stops with its test.
type Server struct {
	Endpoint  string // "http://127.0.0.1:port"
	Bucket    string // an empty bucket
	AccessKey string
	Secret    string
	Folder    string // where the objects of Bucket lie as files

	binary, root, address string
	cmd                   *exec.Cmd
	out                   safeBuffer
}

// Binary returns the path of the server's program, and skips the test where
// there is none.
func Binary(t testing.TB) string {
	t.Helper()
	path := os.Getenv(envBinary)
	if path == "" {
		root, err := testkit.Root()
		if err != nil {
			t.Fatal(err)
		}
		path = filepath.Join(root, ".cache", "versitygw", "versitygw")
	}
	if _, err := os.Stat(path); err != nil {
		t.Skipf("no S3 server at %s; `make s3-server` builds it", path)
	}
	return path
}

// Start starts a server whose files lie below root, which is made.
func Start(t testing.TB, root string) *Server {
	t.Helper()
	s, err := Launch(Binary(t), root)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop(t) })
	return s
}

// Launch is Start outside a test. The caller must call Kill.
func Launch(binary, root string) (*Server, error) {
	s := &Server{
		Bucket: "bucket", AccessKey: "test-access-key", Secret: "test-secret-key-0123456789",
		binary: binary, root: root, Folder: filepath.Join(root, "files", "bucket"),
	}
	for _, dir := range []string{s.Folder, filepath.Join(root, "meta")} {
		if err := os.MkdirAll(dir, 0o750); err != nil {
			return nil, err
		}
	}
	port, err := blackbox.FreePort()
	if err != nil {
		return nil, err
	}
	s.address = fmt.Sprint("127.0.0.1:", port)
	s.Endpoint = "http://" + s.address
	return s, s.run()
}

// URI returns the uri of the server's bucket, reached at endpoint, "" for the
// server's own.
func (s *Server) URI(prefix, endpoint string) string {
	if endpoint == "" {
		endpoint = s.Endpoint
	}
	return fmt.Sprintf("s3://%s/%s?region=us-east-1&endpoint=%s", s.Bucket, prefix, endpoint)
}

// Credentials returns the credentials of the server as JSON.
func (s *Server) Credentials() string {
	return fmt.Sprintf(`{"access_key_id": %q, "secret_access_key": %q}`, s.AccessKey, s.Secret)
}

// Resume starts the server, also again after Stop, at the same address.
func (s *Server) Resume(t testing.TB) {
	t.Helper()
	if err := s.run(); err != nil {
		t.Fatal(err)
	}
}

// run starts the process and waits until it answers.
func (s *Server) run() error {
	s.cmd = exec.Command(s.binary, "--port", s.address, "--access", s.AccessKey,
		"--secret", s.Secret, "--quiet", "--keep-alive", "posix",
		"--sidecar", filepath.Join(s.root, "meta"), filepath.Join(s.root, "files"))
	s.cmd.Stdout, s.cmd.Stderr = &s.out, &s.out
	if err := s.cmd.Start(); err != nil {
		return err
	}
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for began := time.Now(); time.Since(began) < timelimit.Patience; {
		if answer, err := client.Get(s.Endpoint); err == nil {
			return answer.Body.Close()
		}
		time.Sleep(10 * time.Millisecond)
	}
	return errors.Join(fmt.Errorf("the S3 server does not answer: %s", s.out.String()), s.Kill())
}

// Kill is Stop outside a test. The server must be running.
func (s *Server) Kill() error {
	err := s.cmd.Process.Kill()
	_ = s.cmd.Wait() // it reports the kill
	s.cmd = nil
	return err
}

// Stop kills the server. What it has stored stays.
func (s *Server) Stop(t testing.TB) {
	t.Helper()
	if s.cmd == nil {
		return
	}
	if err := s.Kill(); err != nil {
		t.Error(err)
	}
	if t.Failed() {
		t.Logf("the S3 server said: %s", s.out.String())
	}
}

// safeBuffer is a buffer for several goroutines.
type safeBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// Write implements io.Writer.
func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

// String returns what was written.
func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
