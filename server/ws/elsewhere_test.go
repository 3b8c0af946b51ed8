package ws_test

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/servertest"
	"github.com/kalamdb/kalamdb-go/server/ws"
)

// withoutAccounts checks tokens on a node that has lost the system shard.
type withoutAccounts struct{ caller.Auth }

func (withoutAccounts) Verify(context.Context, string) (session.Identity, error) {
	return session.Identity{}, replica.NotHere(ident.SystemShard)
}

func TestServer_absentShardIsRetryable(t *testing.T) {
	t.Parallel()
	sockets := ws.New(t.Context(), ws.Options{
		Engine: broken{}, Callers: &caller.Resolver{Auth: withoutAccounts{}}, Logger: slog.New(slog.DiscardHandler),
	})
	defer sockets.Close(t.Context())
	listener := httptest.NewServer(sockets)
	defer listener.Close()
	s := &servertest.Server{URL: listener.URL}
	if _, err := tryDial(t, s, bearer("alice")); err == nil || !strings.Contains(err.Error(), "503") {
		t.Errorf("an upgrade with a token: %v, want status 503", err)
	}
	c := dialWithToken(t, s, "token")
	defer c.conn.Close()
	if m := c.expect(wire.TypeAuthError); m.text("code") != string(fault.ForwardFailed) {
		t.Errorf("a token in a message: %+v", m)
	}
}
