package devhost_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/internal/devhost"
)

func TestGuard(t *testing.T) {
	t.Parallel()
	hosts := []string{"tunnel.example", "dotted.example.", devhost.Enable}
	for _, entry := range hosts {
		if err := devhost.Validate(entry); err != nil {
			t.Error(err)
		}
	}
	guard := devhost.Guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), hosts)
	for host, passes := range map[string]bool{
		"localhost": true, "localhost.:80": true, "App.localhost:80": true, "app.localhost.": true,
		"[::1]:80": true, "tunnel.example.:8443": true, "dotted.example": true,
		"otherlocalhost": false, "localhost.example": false, "a.tunnel.example": false,
		"loopback.": false, ".": false, "": false,
	} {
		req, res := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), httptest.NewRecorder()
		req.Host = host
		if guard.ServeHTTP(res, req); (res.Code == http.StatusOK) != passes {
			t.Errorf("host %q: status %d", host, res.Code)
		}
	}
}
