package client_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// endedLogins makes the server refuse every refresh, as it does after a logout everywhere.
type endedLogins struct{ http.Transport }

func (e *endedLogins) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != wire.PathRefresh {
		return e.Transport.RoundTrip(r)
	}
	unknown, err := http.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), strings.NewReader(`{"refresh_token": "ended"}`))
	if err != nil {
		return nil, err
	}
	return e.Transport.RoundTrip(unknown)
}

func TestOptions_ForgetPassword(t *testing.T) {
	t.Parallel()
	for _, forget := range []bool{false, true} {
		transport := new(endedLogins)
		t.Cleanup(transport.CloseIdleConnections)
		s, c := open(t, func(o *client.Options) { o.ForgetPassword, o.HTTPClient = forget, &http.Client{Transport: transport} })
		if _, err := c.Login(soon(t)); err != nil {
			t.Fatal(err)
		}
		s.ExpireTokens()
		if _, err := c.Login(soon(t)); forget {
			wantCode(t, err, fault.InvalidCredentials)
		} else if err != nil {
			t.Errorf("a client that keeps its password does not log in again: %v", err)
		}
	}
}

func TestClient_logs_in_again_after_its_login_was_revoked(t *testing.T) {
	t.Parallel()
	var logins atomic.Int32
	c := serve(t, &provider{}, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == wire.PathLogin:
			_, _ = fmt.Fprintf(w, `{"access_token":"t%d"}`, logins.Add(1))
		case userOf(r) == "t1":
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = io.WriteString(w, `{"status":"error","error":{"code":"INVALID_CREDENTIALS","retryable":false}}`)
		default:
			_, _ = io.WriteString(w, oneResult)
		}
	}, func(o *client.Options) { o.TokenSource, o.User, o.Password = nil, "ana", "secret" })
	if _, err := c.Exec(soon(t), "INSERT"); err != nil || logins.Load() != 2 {
		t.Errorf("%d logins, %v", logins.Load(), err)
	}
}
