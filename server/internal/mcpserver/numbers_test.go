package mcpserver_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestServer_longIDs(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, withWrites)
	s.MustSQL(t, servertest.Root(), "CREATE TABLE chat.t (id BIGINT PRIMARY KEY, n BIGINT, d DECIMAL(20, 0))")
	c := connect(t, s, user("alice"), "")
	const id, rounded = "926698508755402753", "926698508755402800"
	c.want("[]", "execute", args{"sql": "INSERT INTO chat.t VALUES ($1, $1, $1), ($2, $2, $2)", "params": []any{id, rounded}})
	for _, column := range []string{"id", "n", "d"} {
		for _, test := range []string{" = $1", " IN ($1, '7')", " BETWEEN $1 AND $1"} {
			c.want("[["+id+"]]", "query", args{"sql": "SELECT d FROM chat.t WHERE " + column + test, "params": []any{id}})
		}
	}
	for _, param := range []any{926698508755402753.0, []any{926698508755402753.0}} {
		c.fails("INVALID_PARAMETER", "execute", args{"sql": "DELETE FROM chat.t WHERE id = ?", "params": []any{param}})
	}
	c.want("[[2]]", "query", args{"sql": "SELECT COUNT(*) FROM chat.t WHERE ? < ?", "params": []any{1.0 / 3, 6.02e23}})
	if out := c.call("query", args{"sql": "SELECT JSON_ARRAY(id) FROM chat.t"}); strings.Count(out.text, "above 2^53") != 1 {
		t.Errorf("ids inside JSON: %s", out.text)
	}
}
