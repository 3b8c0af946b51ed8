package mcpserver_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestServer_configuresNoModels(t *testing.T) {
	t.Parallel()
	root := connect(t, servertest.WithMessages(t, withWrites), servertest.Root(), "")
	for _, sql := range []string{"CREATE MODEL m WITH (api = 'openai')", "alter model m set (secret = 's')"} {
		root.fails("PERMISSION_DENIED", "execute", args{"sql": sql})
	}
	root.want("[]", "query", args{"sql": "SHOW MODELS"})
}

func TestServer_approvesNoToolCalls(t *testing.T) {
	t.Parallel()
	root := connect(t, servertest.WithMessages(t, withWrites), servertest.Root(), "")
	for _, sql := range []string{"APPROVE TOOL CALL $1", "deny /* */ tool\ncall ?", "EXECUTE IN GROUP 'g' (APPROVE TOOL CALL $1)"} {
		for _, tool := range []string{"execute", "query"} {
			root.fails("PERMISSION_DENIED", tool, args{"sql": sql, "params": []any{"1-1-1.A"}})
		}
	}
	root.fails("TABLE_NOT_FOUND", "execute", args{"sql": "INSERT INTO chat.missing VALUES ('approve tool call')"})
}
