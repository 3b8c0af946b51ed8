package client_test

import (
	"net/http"
	"strings"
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
