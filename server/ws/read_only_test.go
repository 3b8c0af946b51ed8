package ws_test

import (
	"net/http"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestReadOnly(t *testing.T) {
	t.Parallel()
	const insert = "INSERT INTO chat.messages VALUES (1, 'a')"
	s := servertest.WithMessages(t)
	c := login(t, s, "alice")
	c.send(`{"type":"query","id":"q","sql":%q,"read_only":true}`, insert)
	if e, _ := c.expect(wire.TypeResult)["error"].(map[string]any); e["code"] != "PERMISSION_DENIED" {
		t.Errorf("with read_only: %v", e)
	}
	if code := c.ask(insert, false); code != "" {
		t.Errorf("the next query: %s", code)
	}

	key := s.MustSQL(t, servertest.Root(), "CREATE TOPIC chat.news; CREATE USER 'bot' WITH API KEY READ ONLY ROLE service")[1].Rows[0][1]
	header := http.Header{"Authorization": {"Bearer " + key.(string)}}
	c = dial(t, s, header)
	c.expect(wire.TypeAuthSuccess)
	if code := c.ask(insert, false); code != "PERMISSION_DENIED" {
		t.Errorf("with a read-only key: %q", code)
	}
	c.send(`{"type":"subscribe","subscription":{"id":"t","sql":"CONSUME FROM chat.news GROUP 'g'"}}`)
	c.expectError("PERMISSION_DENIED")
	c.subscribe("s", "SELECT * FROM chat.messages")

	c = dial(t, s, nil)
	c.send(`{"type":"authenticate","method":"jwt","token":%q,"on_disconnect":[%q]}`, key, insert)
	if m := c.recv(); m.text("type") != string(wire.TypeAuthError) || m.text("code") != "PERMISSION_DENIED" {
		t.Errorf("with on_disconnect: %v", m)
	}
}
