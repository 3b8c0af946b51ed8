package mcpbridge_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/internal/mcpbridge"
)

func run(t *testing.T, input string, server http.HandlerFunc) string {
	t.Helper()
	s := httptest.NewServer(server)
	defer s.Close()
	var out strings.Builder
	err := mcpbridge.Run(t.Context(), strings.NewReader(input), &out, mcpbridge.Options{
		Endpoint: s.URL, Client: s.Client(),
		Token: func(_ context.Context, expired string) (string, error) { return expired + "t", nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

const request = `{"jsonrpc":"2.0","id":9007199254740993,"method":"tools/list"}` + "\n"

func TestRun_answersEveryRequestInOneLine(t *testing.T) {
	for _, test := range []struct {
		status           int
		kind, body, want string
	}{
		{200, "application/json", "{\n\"result\": 9007199254740993}\n", `{"result":9007199254740993}`},
		{200, "text/event-stream", "event: message\ndata: {\"result\":1}\n\n", `{"result":1}`},
		{200, "text/html", "<html>", `unexpected response`},
		{400, "application/json", `{"error":{"code":-32602,"message":"m"}}`, `{"code":-32602,"message":"m"},"id":9007199254740993`},
		{403, "application/json", `{"error":{"code":"PERMISSION_DENIED","message":"m"}}`, `PERMISSION_DENIED: m"},"id":9007199254740993`},
		{502, "text/plain", "bad\ngateway", "HTTP status 502"},
	} {
		got := run(t, request, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", test.kind)
			w.WriteHeader(test.status)
			_, _ = io.WriteString(w, test.body)
		})
		if !strings.Contains(got, test.want) || strings.Count(got, "\n") != 1 {
			t.Errorf("%d %q: %q", test.status, test.body, got)
		}
	}
}

func TestRun_renewsAnExpiredToken(t *testing.T) {
	got := run(t, "not JSON\n\n"+request, func(w http.ResponseWriter, r *http.Request) {
		body := `{"result":1}`
		if r.Header.Get("Authorization") != "Bearer tt" {
			w.WriteHeader(http.StatusUnauthorized)
			body = `{"error":{"code":"TOKEN_EXPIRED","message":"m"}}`
		}
		_, _ = io.WriteString(w, body)
	})
	if !strings.Contains(got, "-32700") || !strings.HasSuffix(got, "\n{\"result\":1}\n") {
		t.Errorf("output: %q", got)
	}
}

func TestRun_cancelsARequest(t *testing.T) {
	const cancel = `{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":9007199254740993}}`
	got := run(t, request+cancel, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	if got != "" {
		t.Errorf("output: %q", got)
	}
}
