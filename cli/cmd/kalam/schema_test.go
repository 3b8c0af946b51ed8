package main_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/schema"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestKalam_schema_ts asks a real server; that its types fit the values of every column type
// is tested in sdk/typescript.
func TestKalam_schema_ts(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Process(t)
	for _, sql := range []string{
		"CREATE NAMESPACE chat",
		"CREATE NAMESPACE empty",
		"CREATE USER TABLE chat.messages (id BIGINT AUTO_INCREMENT PRIMARY KEY, text TEXT)",
		"CREATE SHARED TABLE chat.albums (id BIGINT PRIMARY KEY)",
	} {
		testkit.Must(t, s.Root(), sql)
	}
	k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword)
	ts := func(args ...string) []string {
		return append([]string{"schema", "ts", "--url", s.URL}, args...)
	}
	k.want(0, "export interface ChatMessages {\n  /** BIGINT */\n  id: string;\n", "", "", ts()...)
	k.want(0, "export interface Tables {", "", "", ts("--namespace", "system")...)
	k.want(0, `"chat/groups.messages": {`, "", "", "schema", "ts", "--url", withoutOwners(t, s.URL))

	k.want(0, "final class ChatMessagesRow extends _Row {", "", "", "schema", "dart", "--url", s.URL)

	file := filepath.Join(t.TempDir(), "chat.ts")
	k.want(0, "", "", "", ts("--namespace", "Chat", "--out", file)...)
	written := read(t, file)
	if a, m := strings.Index(written, " Albums {"), strings.Index(written, " Messages {"); a < 0 || m < a {
		t.Errorf("not each table in the order of names:\n%s", written)
	}
	// Programs get the same text from the package cli/schema.
	c, err := client.New(client.Options{URL: s.URL, User: blackbox.RootUser,
		Password: blackbox.RootPassword})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	module, err := schema.TypeScriptModule(t.Context(), c, "chat")
	if err != nil || module != written {
		t.Errorf("TypeScriptModule: %v\n%s", err, module)
	}
	tables, err := schema.Read(t.Context(), c, "chat")
	if err != nil || len(tables) != 2 || !strings.HasPrefix(written, schema.TypeScript(tables, false)) {
		t.Errorf("Read: %v, %v", tables, err)
	}
	k.want(1, "", `no tables in namespace "empty"`, "", ts("--namespace", "empty", "--out", file)...)
	if read(t, file) != written {
		t.Error("a failure changed the file")
	}
	k.want(1, "", "not a directory", "", ts("--out", filepath.Join(file, "x"))...)
	k.want(2, "", "unknown flag", "", ts("--nonsense")...)
	k.want(3, "", "start a server", "", "schema", "ts", "--url", "http://127.0.0.1:1")
}

// withoutOwners returns a proxy behind which system.tables has no column owners, as in release 0.3.
func withoutOwners(t *testing.T, server string) string {
	t.Helper()
	target, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	forward := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte("t.owners"), []byte("t.absent"))))
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
