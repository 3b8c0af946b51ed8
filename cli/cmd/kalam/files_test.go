package main_test

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// withFiles returns the shell with a server that has the namespace chat, and a folder to work in.
func withFiles(t *testing.T) (s *testkit.Server, files func(args ...string) []string, dir string) {
	s = testkit.Start(t)
	s.Process(t)
	testkit.Must(t, s.Root(), "CREATE NAMESPACE chat")
	return s, func(args ...string) []string {
		return append(append([]string{"files"}, args...), "--url", s.URL)
	}, t.TempDir()
}

func write(t *testing.T, text string, path ...string) string {
	t.Helper()
	file := filepath.Join(path...)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestKalam_files(t *testing.T) {
	t.Parallel()
	_, files, dir := withFiles(t)
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword)
	at := func(path string) string { return filepath.Join(dir, path) }
	hello := write(t, "hello", dir, "in", "hello.txt")

	k.want(0, "", "", "", files("put", hello, "chat/notes/")...)
	k.want(0, "", "", "from a pipe", files("put", "-", "chat/notes/piped")...)
	k.want(0, "hello", "", "", files("get", "chat/notes/hello.txt", "-")...)
	k.want(0, "notes/hello.txt,5,text/plain", "", "", files("ls", "chat/notes", "--format", "csv")...)
	k.want(0, "", "", "", files("get", "chat/notes/hello.txt", dir)...)
	k.want(0, "", "", "", files("get", "chat/notes/hello.txt", dir)...) // it is there as it is
	write(t, "mine", dir, "hello.txt")
	k.want(1, "", "hello.txt already exists; use --force to overwrite it", "", files("get", "chat/notes/hello.txt", dir)...)
	if got := read(t, at("hello.txt")); got != "mine" {
		t.Errorf("a file was replaced by %q", got)
	}
	k.want(0, "", "", "", files("get", "--force", "chat/notes/hello.txt", at("hello.txt"))...)
	if got := read(t, at("hello.txt")); got != "hello" {
		t.Errorf("it has %q", got)
	}

	write(t, "deep", dir, "in", "a", "b", "c.txt")
	k.want(0, "", "", "", files("put", "-r", at("in"), "chat/all")...)
	k.want(0, "", "", "", files("put", "-r", at("in"), "chat/all")...)
	k.want(0, "", "", "", files("get", "-r", "chat", at("out"))...)
	if got := read(t, at("out/all/a/b/c.txt")) + read(t, at("out/notes/piped")); got != "deepfrom a pipe" {
		t.Errorf("the folder has %q", got)
	}
	write(t, "other", dir, "out", "notes", "piped")
	if err := os.Remove(at("out/all/hello.txt")); err != nil {
		t.Fatal(err)
	}
	k.want(1, "", "notes/piped: ERROR", "", files("get", "-r", "chat", at("out"))...)
	if got := read(t, at("out/all/hello.txt")) + read(t, at("out/notes/piped")); got != "helloother" {
		t.Errorf("then it has %q", got)
	}

	k.want(0, "", "", "", files("rm", "chat/notes/piped", "chat/notes/hello.txt")...)
	k.want(1, "", "FILE_NOT_FOUND", "", files("rm", "chat/notes/piped")...)
	k.want(0, "", "", "", files("rm", "-r", "chat/all")...)
	k.want(0, "", "", "", files("ls", "chat", "--format", "ndjson")...)
	k.want(1, "", "FILE_NOT_FOUND", "", files("get", "chat/notes/piped", at("gone"))...)
	if _, err := os.Stat(at("gone")); err == nil {
		t.Error("a file that is not there was written")
	}
	k.want(2, "", "use the form NAMESPACE/PATH", "", files("rm", "chat")...)
	k.want(2, "", "use -r", "", files("get", "chat/notes/", at("x"))...)
	k.want(1, "", "is a directory", "", files("put", at("in"), "chat/in")...)
	k.want(0, "", "", `\files chat`, "--url", files()[2])
}

// What a server calls its files leads out of no folder.
func TestKalam_files_of_a_bad_server(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	secret := write(t, "secret", dir, "secret")
	if err := os.MkdirAll(filepath.Join(dir, "out"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(dir, filepath.Join(dir, "out", "link")); err != nil {
		t.Fatal(err)
	}
	s := server(t)
	mux := http.NewServeMux()
	mux.Handle("/", s.Config.Handler)
	mux.HandleFunc("GET /v1/files/chat", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"files": [{"path": "../secret", "size": 1}, {"path": "a/../../secret", "size": 1},
			{"path": "/` + strings.TrimPrefix(secret, "/") + `", "size": 1}, {"path": "", "size": 1},
			{"path": "link/secret", "size": 1}, {"path": "link/new", "size": 1}, {"path": "good", "size": 1}]}`))
	})
	mux.HandleFunc("GET /v1/files/chat/", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Header().Set("X-File-ID", "1")
		_, _ = w.Write([]byte("x"))
	})
	front := httptest.NewServer(mux)
	t.Cleanup(front.Close)
	newKalam(t, "KALAM_PASSWORD=secret").want(1, "", "link/new", "", "files", "get", "-r", "--force",
		"chat", filepath.Join(dir, "out"), "--url", front.URL)
	if got := read(t, secret); got != "secret" {
		t.Errorf("a file outside has %q", got)
	}
	if got := read(t, filepath.Join(dir, "out", "good")); got != "x" {
		t.Errorf("a good file has %q", got)
	}
	list, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(list) != 2 {
		t.Errorf("outside there are %q", list)
	}
}

// A put that was killed goes on when it is repeated.
func TestKalam_files_put_goes_on(t *testing.T) {
	t.Parallel()
	s, files, dir := withFiles(t)
	p, err := blackbox.NewProxy(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword)
	large := write(t, strings.Repeat("0123456789", 3_000_000), dir, "large")
	args := append(files("put", large, "chat/large"), "--url", p.URL)
	p.Slow(10_000_000)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := exec.CommandContext(ctx, testkit.Binary(t, "kalam"), args...)
	cmd.Env = append([]string{"HOME=" + k.home}, k.env...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	uploads := func(column string) string {
		rows := testkit.Must(t, s.Root(), "SELECT "+column+" FROM chat.user_files WHERE uploaded > 5000000").Strings()
		if len(rows) != 1 {
			return ""
		}
		return rows[0][0]
	}
	testkit.Eventually(t, "a part has come", func() bool { return uploads("id") != "" })
	cancel()
	if err := cmd.Wait(); err == nil {
		t.Fatal("it ended before it was killed")
	}
	id := uploads("id")
	p.Slow(0)
	k.want(0, "", "", "", args...)
	if got := uploads("id"); got != id {
		t.Errorf("it began anew: %s behind %s", got, id)
	}
	out, _, _ := k.run("", files("get", "chat/large", "-")...)
	if !bytes.Equal([]byte(out), []byte(read(t, large))) {
		t.Errorf("the file has %d bytes", len(out))
	}
}
