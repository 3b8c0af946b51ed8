package httpapi_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/httpapi"
)

// withoutAccounts checks tokens on a node that has lost the system shard.
type withoutAccounts struct{ caller.Auth }

func (withoutAccounts) Verify(context.Context, string) (session.Identity, error) {
	return session.Identity{}, replica.NotHere(ident.SystemShard)
}

func TestAPI_absentShardIsRetryable(t *testing.T) {
	t.Parallel()
	db, err := engine.Open("", engine.Options{Storage: engine.Memory})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	api := httpapi.New(httpapi.Options{
		Logger: slog.New(slog.DiscardHandler), MaxBodyBytes: 1 << 20, MaxResultBytes: 1 << 20, RequestsInFlight: 8,
	})
	api.Ready(httpapi.Parts{
		Engine: db, Accounts: db.Auth(), Callers: &caller.Resolver{Auth: withoutAccounts{}}, Scheduler: db.Hub().Scheduler(),
	})
	for _, path := range []string{wire.PathSQL, "/v1/api/call/app.p", wire.PathConsume} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, strings.NewReader("{}"))
		r.Header.Set("Authorization", "Bearer token")
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		api.ServeHTTP(w, r)
		if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), string(fault.ForwardFailed)) {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}
