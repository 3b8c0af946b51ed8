package e2e_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestMCP_overStandardInputAndOutput(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	namespace := s.Namespace(t)
	table, bot := namespace+".notes", namespace+"-bot"
	testkit.Must(t, s.Root(), "CREATE USER TABLE "+table+" (id BIGINT PRIMARY KEY)")
	testkit.Must(t, s.Root(), "CREATE USER '"+bot+"' WITH PASSWORD 'plum-Kettle-47'")
	testkit.Must(t, s.Root(), "INSERT INTO "+table+" VALUES (1)")
	testkit.Must(t, s.Root(), "EXECUTE AS USER '"+bot+"' (INSERT INTO "+table+" VALUES (9007199254740993))")
	for _, revision := range []string{"2026-07-28", "2025-11-25"} {
		cmd := exec.Command(testkit.Binary(t, "kalam"), "mcp", "--url", s.Root().URL, "--user", bot)
		home := t.TempDir()
		cmd.Env = append(os.Environ(), "KALAM_PASSWORD=plum-Kettle-47", "HOME="+home)
		session, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).Connect(t.Context(),
			&mcp.CommandTransport{Command: cmd, TerminateDuration: time.Minute}, &mcp.ClientSessionOptions{ProtocolVersion: revision})
		if err != nil {
			t.Fatal(err)
		}
		if got := session.InitializeResult().ProtocolVersion; got != revision {
			t.Errorf("revision %s, want %s", got, revision)
		}
		for sql, want := range map[string]string{
			"SELECT id FROM " + table: `"rows":[["9007199254740993"]]`, "DELETE FROM " + table: "PERMISSION_DENIED",
		} {
			res, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: "query", Arguments: map[string]any{"sql": sql}})
			if err != nil {
				t.Errorf("%s: %v", sql, err)
			} else if text := res.Content[0].(*mcp.TextContent).Text; !strings.Contains(text, want) {
				t.Errorf("%s: %s", sql, text)
			}
		}
		if _, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: "nothing"}); err == nil {
			t.Error("an unknown tool did not fail")
		}
		if err := session.Close(); err != nil {
			t.Errorf("kalam mcp ended with %v", err)
		}
	}
}
