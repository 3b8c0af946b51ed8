package ws_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// A message that is far larger than its rows ends the subscription before it is encoded.
func TestLive_EncodingsAreCharged(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		list, body string
		rows       int
	}{
		"a repeated column":  {"id" + strings.Repeat(", body", 60), "REPEAT('x', 100000)", 1},
		"control characters": {"id, body", "REPEAT(CHAR(1 USING utf8mb4), 700000)", 1},
		"a long name":        {"id, '" + strings.Repeat("n", 15000) + "' IS NULL", "''", 400},
	} {
		t.Run(name, func(t *testing.T) {
			s := withMessages(t, "KALAMDB_LIMITS_USER_MEMORY=4MiB")
			sql := "SELECT " + c.list + " FROM chat.messages"
			early := login(t, s, "alice")
			early.subscribe("a", sql)
			early.ready("a")
			for i := range c.rows / 100 {
				values := ""
				for k := range 100 {
					values += fmt.Sprintf(",(%d, %s)", i*100+k, c.body)
				}
				s.MustSQL(t, user("alice"), "INSERT INTO chat.messages VALUES "+values[1:])
			}
			if c.rows == 1 {
				s.MustSQL(t, user("alice"), "INSERT INTO chat.messages VALUES (1, "+c.body+")")
				early.expectError("RATE_LIMIT_EXCEEDED")
				early.expect(wire.TypeUnsubscribed)
			}
			late := login(t, s, "alice")
			late.subscribe("a", sql)
			if m := late.expectError("RATE_LIMIT_EXCEEDED"); !strings.Contains(m.text("message"), "limits.user.memory") {
				t.Errorf("the snapshot ends with %v", m)
			}
			late.expect(wire.TypeUnsubscribed)
			late.subscribe("b", "SELECT id FROM chat.messages")
			if n := late.ready("b"); n != c.rows {
				t.Errorf("a small query then has %d rows", n)
			}
		})
	}
}

// Short parameters take far more memory than their text, at any depth.
func TestSocket_ParametersAreChargedBeforeDecoding(t *testing.T) {
	t.Parallel()
	s := withMessages(t, "KALAMDB_LIMITS_USER_MEMORY=4MiB")
	c := login(t, s, "alice")
	list := "1" + strings.Repeat(",1", 100_000)
	for _, params := range []string{list, "[" + list + "]", "[[[[" + list + "]]]]"} {
		c.send(`{"type":"subscribe","subscription":{"id":"a","sql":"SELECT $1 FROM chat.messages","params":[%s]}}`, params)
		if m := c.expectError("RATE_LIMIT_EXCEEDED"); m.text("subscription_id") != "a" {
			t.Errorf("the refusal of a subscription is %v", m)
		}
		c.send(`{"type":"query","id":"q","sql":"SELECT $1 IS NULL","params":[%s]}`, params)
		if m := c.expect(wire.TypeResult); m.text("id") != "q" || !strings.Contains(fmt.Sprint(m), "RATE_LIMIT_EXCEEDED") {
			t.Errorf("the refusal of a query is %.200v", m)
		}
	}
}

func TestSocket_OnDisconnectIsCharged(t *testing.T) {
	t.Parallel()
	s := withMessages(t, "KALAMDB_LIMITS_USER_LIVE_MEMORY=1MiB")
	long := "DELETE FROM chat.messages WHERE body = '" + strings.Repeat("x", 16_000) + "'"
	admitted := func() (*client, bool) {
		c := dial(t, s, nil)
		c.send(`{"type":"authenticate","method":"jwt","token":%q,"on_disconnect":[%q]}`, servertest.Token("alice", time.Hour), long)
		return c, c.recv().text("type") == string(wire.TypeAuthSuccess)
	}
	var open []*client
	for c, ok := admitted(); ok; c, ok = admitted() {
		if open = append(open, c); len(open) == 70 {
			t.Fatal("70 sockets hold 16 KB each")
		}
	}
	if len(open) < 30 {
		t.Fatalf("only %d sockets were admitted", len(open))
	}
	open[0].conn.Close()
	servertest.Eventually(t, "another socket is admitted", func() bool {
		_, ok := admitted()
		return ok
	})
}

func TestLive_RequestsAreCharged(t *testing.T) {
	t.Parallel()
	s := withMessages(t, "KALAMDB_LIMITS_USER_LIVE_MEMORY=1MiB")
	c := login(t, s, "alice")
	padded := "SELECT id FROM chat.messages;" + strings.Repeat(" ", 600_000)
	c.subscribe("a", padded)
	c.ready("a")
	c.send(`{"type":"subscribe","subscription":{"id":"b","sql":%q}}`, padded)
	c.expectError("SUBSCRIPTION_LIMIT")
	c.send(`{"type":"unsubscribe","subscription_id":"a"}`)
	c.expect(wire.TypeUnsubscribed)
	c.subscribe("b", padded)
}
