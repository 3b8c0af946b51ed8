package ws_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	gobwas "github.com/gobwas/ws"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/servertest"
	"github.com/kalamdb/kalamdb-go/server/ws"
)

const traceID = "4bf92f3577b34da6a3ce929d0e0e4736"

func traced(user string) http.Header {
	h := bearer(user)
	h.Set(wire.HeaderRequestID, "r/42")
	h.Set(wire.HeaderTraceparent, "00-"+traceID+"-00f067aa0ba902b7-01")
	return h
}

func TestServer_namesRequests(t *testing.T) {
	t.Parallel()
	s := servertest.WithMessages(t, "KALAMDB_LOGGING_SLOW_STATEMENTS=1ns")
	answer := http.Header{}
	d := gobwas.Dialer{
		Header: gobwas.HandshakeHeaderHTTP(traced("alice")),
		OnHeader: func(key, value []byte) error {
			answer.Add(string(key), string(value))
			return nil
		},
	}
	conn, _, _, err := d.Dial(t.Context(), "ws"+strings.TrimPrefix(s.URL, "http")+wire.PathWS)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	if answer.Get(wire.HeaderRequestID) != "r/42" ||
		!strings.Contains(answer.Get(wire.HeaderTraceparent), traceID) {
		t.Errorf("the upgrade is answered with %v", answer)
	}

	c := dial(t, s, traced("alice"))
	c.expect(wire.TypeAuthSuccess)
	c.send(`{"type":"query","id":"1","sql":"SELECT 1"}`)
	c.expect(wire.TypeResult)
	if want := "request_id=r/42 trace_id=" + traceID; !strings.Contains(s.Log.String(), want) {
		t.Errorf("%s is not in the log", want)
	}
}

// broken accepts every token, and fails every request with an internal error.
type broken struct{ caller.Auth }

func (broken) Verify(context.Context, string) (session.Identity, error) {
	return session.Identity{Caller: "alice", Role: ident.RoleUser}, nil
}

func (broken) Current(session.Identity) error { return nil }

func (broken) NewSession() *engine.Session { return nil }

func (broken) Execute(_ context.Context, _ session.Identity, r engine.Request, _ engine.Sink) error {
	if r.SQL == "SELECT 2" {
		panic("a fault of the engine")
	}
	return errors.New("cause 1")
}

func (broken) Subscribe(context.Context, session.Identity, engine.Subscription) (
	*live.Subscription, error,
) {
	return nil, errors.New("cause 2")
}

func TestServer_logsInternalErrors(t *testing.T) {
	t.Parallel()
	var log servertest.Log
	sockets := ws.New(t.Context(), ws.Options{
		Engine: broken{}, Callers: &caller.Resolver{Auth: broken{}},
		Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	defer sockets.Close(t.Context())
	s := httptest.NewServer(sockets)
	defer s.Close()
	c := dial(t, &servertest.Server{URL: s.URL}, traced("alice"))
	defer c.conn.Close()
	c.expect(wire.TypeAuthSuccess)
	c.send(`{"type":"query","id":"1","sql":"SELECT 1"}`)
	c.expect(wire.TypeResult)
	c.send(`{"type":"query","id":"2","sql":"SELECT 2"}`)
	c.expect(wire.TypeResult)
	c.send(`{"type":"subscribe","subscription":{"id":"1","sql":"SELECT * FROM a.b"}}`)
	c.expectError("INTERNAL")
	for _, cause := range []string{"cause 1", "cause 2"} {
		if want := "trace_id=" + traceID + ` error="` + cause; !strings.Contains(log.String(), want) {
			t.Errorf("%s is not in the log:\n%s", want, log.String())
		}
	}
}
