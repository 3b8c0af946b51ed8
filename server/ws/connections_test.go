package ws_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func (c *client) wantOpen() {
	c.t.Helper()
	c.raw(`{"type":"ping"}`)
	c.expect(wire.TypePong)
}

func dialAsRoot(t *testing.T, s *servertest.Server) {
	t.Helper()
	header := http.Header{}
	servertest.Root()(header)
	dial(t, s, header).expect(wire.TypeAuthSuccess)
}

func TestConnections_socketsAreSharedBetweenUsers(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_LIMITS_CONNECTIONS=3")
	refused := func(user string) {
		t.Helper()
		if _, reason := dial(t, s, bearer(user)).expectClose(); reason.Code != fault.RateLimitExceeded {
			t.Errorf("the socket of %s was closed with %+v", user, reason)
		}
	}
	first, second, third := login(t, s, "eve"), login(t, s, "eve"), login(t, s, "eve")
	refused("eve")
	ana := login(t, s, "ana")
	refused("ana") // she would only change places with eve
	bob := login(t, s, "bob")
	for _, displaced := range []*client{first, second} {
		if _, err := displaced.next(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("an older socket of eve is still open: %v", err)
		}
	}
	for _, c := range []*client{third, ana, bob} { // an idle one would make room for dan
		c.mustAsk("BEGIN", false)
	}
	refused("dan")
	dialAsRoot(t, s)
	s.MustSQL(t, user("dan"), "SELECT 1")

	ana.send(`{"type":"authenticate","method":"jwt","token":%q}`, servertest.Token("ana", time.Hour))
	ana.expect(wire.TypeAuthSuccess)
	third.wantOpen()
	if err := bob.conn.Close(); err != nil {
		t.Fatal(err)
	}
	servertest.Eventually(t, "the socket of bob is free", func() bool {
		c := dial(t, s, bearer("dan"))
		defer c.conn.Close()
		f, err := c.next()
		return err == nil && !f.Header.OpCode.IsControl()
	})
}

func (c *client) mustAsk(sql string, bind bool) {
	c.t.Helper()
	if code := c.ask(sql, bind); code != "" {
		c.t.Fatalf("%s: %s", sql, code)
	}
}

func TestConnections_idleSocketsMakeRoom(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, "KALAMDB_LIMITS_CONNECTIONS=6")
	s.MustSQL(t, servertest.Root(), "CREATE STREAM TABLE chat.typing (id INT PRIMARY KEY) WITH (TTL = '1h')")
	// The sockets that are in use are the oldest.
	subscribed, writing, bound, departing := login(t, s, "a"), login(t, s, "b"), login(t, s, "c"), login(t, s, "d")
	subscribed.subscribe("s", "SELECT * FROM chat.messages")
	subscribed.ready("s")
	writing.mustAsk("BEGIN", false)
	bound.mustAsk("INSERT INTO chat.typing VALUES (1)", true)
	departing.send(`{"type":"authenticate","method":"jwt","token":%q,"on_disconnect":["DELETE FROM chat.typing"]}`,
		servertest.Token("d", time.Hour))
	departing.expect(wire.TypeAuthSuccess)
	recent, idlest := login(t, s, "e"), login(t, s, "f")
	recent.mustAsk("SELECT 1", false)
	idlest.wantOpen() // a ping is not a use

	admitted := func(user string) bool {
		c := dial(t, s, bearer(user))
		if f, err := c.next(); err == nil && !f.Header.OpCode.IsControl() {
			return true
		}
		// Refused connections that stay open would fill the listener, which closes one of the user's.
		_ = c.conn.Close()
		return false
	}
	servertest.Eventually(t, "a newcomer is admitted", func() bool {
		if admitted("a") {
			t.Fatal("a second socket has replaced another user's only one")
		}
		return admitted("newcomer")
	})
	if _, reason := idlest.expectClose(); reason.Code != fault.RateLimitExceeded || !reason.Reconnect {
		t.Errorf("the idle socket was closed with %+v", reason)
	}
	for _, c := range []*client{subscribed, writing, bound, departing, recent} {
		c.wantOpen()
	}
}

func TestConnections_heldOnesKeepNobodyOut(t *testing.T) {
	t.Parallel()
	post := "POST " + wire.PathSQL + " HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " +
		servertest.Token("eve", time.Hour) + "\r\nContent-Length: %d\r\n\r\n" + `{"sql":"SELECT 1"}`
	upgrade := "GET " + wire.PathWS + " HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
	for name, sent := range map[string]string{
		"silent":                     "",
		"idle after a request":       fmt.Sprintf(post, 18),
		"with half a body":           fmt.Sprintf(post, 4_000_000),
		"WebSockets without a login": upgrade,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := servertest.Start(t, "KALAMDB_LIMITS_CONNECTIONS=4", "KALAMDB_SERVER_IDLE_TIMEOUT=1h",
				"KALAMDB_LIVE_AUTH_TIMEOUT=1h")
			bystanders := []*client{login(t, s, "ana"), login(t, s, "ana")}
			for range 30 { // more than the limit and the spares
				conn, err := net.Dial("tcp", s.Addr)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				if _, err := io.WriteString(conn, sent); err != nil {
					t.Fatal(err)
				}
			}
			dialAsRoot(t, s)
			login(t, s, "bob").wantOpen()
			s.MustSQL(t, user("dan"), "SELECT 1")
			for _, c := range bystanders {
				c.wantOpen()
			}
		})
	}
}
